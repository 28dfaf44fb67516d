"""The tests that the guides teach pass as they are, and fail on the bugs that they are for."""

from __future__ import annotations

import sys
from types import ModuleType

import pytest

from tests.conformance.stub_driver import StubDriver, check, refuse, volumes
from tests.docs.blocks import blocks_of
from tests.docs.transcripts import session_of

PAGES = "README.md", "docs/guides/test-a-python-orchestrator.md"
FILES = {
    block.attributes["file"]: block.text
    for page in PAGES
    for block in blocks_of(page)
    if "file" in block.attributes
}

# Each entry has a test, a part of the code under test, and a faulty replacement for that part.
BUGS = {
    "no lookup retry": ("test_lookup_succeeds_on_retry", "time.sleep(pause)", "break"),
    "subtracts its own volumes": ("test_volume_lifecycle", "attached - self.volumes", "attached"),
    "no delete": ("test_volume_lifecycle", "retry(self.csi.DeleteVolume, ", "("),
    "no publish retry": ("test_publish_is_retried", "time.sleep(pause)", "break"),
    "retry with a new name": (
        "test_lost_response_leaks_nothing",
        "time.sleep(pause)",
        "request.name += '-2'",
    ),
    "forgets a deleted volume": (
        "test_detach_during_lookup",
        "yield volume_id",
        "yield volume_id; self.volumes.clear()",
    ),
}


@pytest.mark.parametrize(("name", "correct", "faulty"), BUGS.values(), ids=BUGS)
def test_python_example_fails_only_with_the_bug(mockdriver, monkeypatch, name, correct, faulty):
    [source] = [text for text in FILES.values() if f"def {name}(" in text]

    def run(code):
        orchestrator, example = ModuleType("orchestrator"), {}
        monkeypatch.setitem(sys.modules, "orchestrator", orchestrator)
        exec(FILES["orchestrator.py"].replace(correct, code), vars(orchestrator))
        exec(source.replace(correct, code), example)
        mockdriver.reset()
        for mark in getattr(example[name], "pytestmark", []):
            scenario = mark.kwargs["scenario"]
            fields = {"yaml": FILES[scenario]} if scenario in FILES else {"name": scenario}
            mockdriver.control.state.LoadScenario(**fields)
        example[name](mockdriver)

    run(correct)
    with pytest.raises(AssertionError):
        run(faulty)


def list_detached_volumes_too(call):
    requests = call.driver.requests
    ever_attached = {request.volume_id for request in requests if hasattr(request, "readonly")}
    return call.normal() | {"published_volumes": volumes("boot", *ever_attached)}


# Maps each check of `conformance` to a driver that it must fail.
DRIVER_BUGS = {
    "unlisted": {"ControllerGetNodeInfo": list_detached_volumes_too},
    "exhausted-code": {
        "ControllerPublishVolume": refuse("INTERNAL", lambda call: len(call.driver.attached) == 4)
    },
}


@pytest.mark.parametrize("name", DRIVER_BUGS)
def test_conformance_command_of_the_guide_fails_a_faulty_driver(tmp_path_factory, name):
    [command] = session_of("docs/guides/implement-kep-6011.md")
    options = command.text.rpartition(".sock")[2].split()

    with StubDriver(**DRIVER_BUGS[name]).listening(tmp_path_factory.mktemp("stub") / "s") as path:
        result = check(path, *options)

    assert result.problems.get(name) == "fail", result.problems
