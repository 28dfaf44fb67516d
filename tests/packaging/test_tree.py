"""The repository contains no generated code, registry hosts or machine-specific paths."""

from __future__ import annotations

import re

from hatch_build import GENERATED
from tests.packaging.tree import ROOT, files

# The strings are split so that this file passes its own check.
REGISTRY_HOSTS = [
    "pypi." + "org",
    "pythonhosted." + "org",
    "proxy.golang." + "org",
    "sum.golang." + "org",
    "npmjs." + "org",
    "crates." + "io",
    "maven." + "org",
    "maven.apache." + "org",
    "deb.debian." + "org",
]
MACHINE_DIRECTORIES = ["/" + "work", "/" + "root"]
# A directory matches only at the root of the file system, and only as a whole name.
FORBIDDEN = re.compile(
    "|".join(map(re.escape, REGISTRY_HOSTS))
    + "|"
    + "|".join(
        rf"(?<![\w.\-}}*>]){re.escape(directory)}(?![\w\-])" for directory in MACHINE_DIRECTORIES
    )
)


def test_no_generated_module_is_tracked() -> None:
    assert [path for path in files() if str(path) in GENERATED] == []


def test_no_file_names_a_registry_host_or_machine_path() -> None:
    found = []
    for path in files():
        text = (ROOT / path).read_text(encoding="utf-8", errors="replace")
        for number, line in enumerate(text.splitlines(), start=1):
            found += [f"{path}:{number}: {hit.group()}" for hit in FORBIDDEN.finditer(line)]

    assert found == []


def test_forbidden_host_and_path_pattern_ignores_similar_strings() -> None:
    planted = [f"see https://{REGISTRY_HOSTS[0]}/simple", f"--find={MACHINE_DIRECTORIES[0]}/wheels"]
    assert all(map(FORBIDDEN.search, planted))
    similar = ["net/workers", "a/rootfs", "frame/root", "/rooted", "a /works b"]
    assert not any(map(FORBIDDEN.search, similar))
