"""A new module outside the checkout imports the Go module as docs/reference/go.md says."""

import re
import shutil
from pathlib import Path

import pytest

from tests.docs.blocks import blocks_of
from tests.go.go_client import EXAMPLE
from tests.go.go_commands import go_test, go_variables, output_of
from tests.packaging.tree import ROOT

pytestmark = [pytest.mark.go, pytest.mark.slow]


def commit(repository):
    git = ["git", "-c", "user.name=test", "-c", "user.email=test@example.com"]
    output_of(repository, *git, "add", ".")
    output_of(repository, *git, "commit", "--no-gpg-sign", "--message", "Change the module")
    return output_of(repository, *git, "rev-parse", "HEAD").strip()


def documented_commands(word):
    (text,) = [
        b.text for b in blocks_of("docs/reference/go.md") if b.language == "sh" and word in b.text
    ]
    return text


@pytest.fixture
def repository(tmp_path):
    """A git repository with the Go module of the working tree."""
    shutil.copytree(ROOT / "go", tmp_path / "origin" / "go")
    output_of(tmp_path / "origin", "git", "init")
    return tmp_path / "origin"


@pytest.fixture
def module(tmp_path):
    """A user's module, which has its own versions of the CSI stubs and grpc."""
    directory = tmp_path / "sidecar"
    directory.mkdir()
    for name in ("orchestrator.go", "publish_test.go", "full_node_test.go"):
        shutil.copy(EXAMPLE / name, directory)
    shutil.copy(EXAMPLE / "go.sum", directory)  # Go would look up a missing checksum online.
    output_of(directory, "go", "mod", "init", "example.com/sidecar")
    # The example's versions are already in the build cache.
    for path, version in re.findall(r"\t(\S+) (v\S+)", (EXAMPLE / "go.mod").read_text()):
        if path != "example.com/mockdriver":
            output_of(directory, "go", "mod", "edit", f"-require={path}@{version}")
    return directory


@pytest.mark.extended
def test_new_module_uses_a_clone(repository, module):
    commit(repository)
    output_of(module.parent, "git", "clone", repository, "mockdriver")

    output_of(module, "sh", "-ec", documented_commands("../mockdriver/go"))

    assert "--- PASS: TestPublishFailsOnFullNode" in go_test(module)


@pytest.mark.extended
def test_new_module_pins_a_commit_of_a_git_url(repository, module, tmp_path):
    pinned = commit(repository)
    (repository / "go" / "later.go").write_text("This commit does not compile.")
    commit(repository)
    commands = documented_commands("insteadOf").replace("/path/to/mockdriver", str(repository))
    # A private module cache keeps the commit out of the user's, which serves the other modules.
    settings = output_of(module, "go", "env", "GOROOT", "GOMODCACHE", "GOPROXY").splitlines()
    goroot, shared_cache, proxy = settings[-3:]
    variables = {
        "GIT_CONFIG_GLOBAL": str(tmp_path / "gitconfig"),
        "GOMODCACHE": str(tmp_path / "modules"),
        "GOPROXY": f"{Path(shared_cache, 'cache', 'download').as_uri()},{proxy}",
        "PATH": f"{goroot}/bin:{go_variables()['PATH']}",
    }

    output_of(module, "sh", "-ec", commands, COMMIT=pinned, **variables)

    assert re.search(rf"\.git/go v0\.0\.0-\d+-{pinned[:12]}\n", (module / "go.mod").read_text())
    assert "--- PASS: TestPublishFailsOnFullNode" in go_test(module, **variables)

    # A vendored copy works without the repository and the module cache.
    output_of(module, "go", "mod", "vendor", **variables)
    assert "--- PASS: TestPublishFailsOnFullNode" in go_test(module, "-mod=vendor")
