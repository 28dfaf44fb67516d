"""Output and exit codes of `mockdriver play`."""

from __future__ import annotations

import json
import logging
import os
import re
import signal
import subprocess
import sys
from pathlib import Path
from typing import Any
from xml.etree import ElementTree

import pytest
from click.testing import CliRunner

from mockdriver.cli import main
from tests.serving import environment, serving

STORY = """\
scenario: example
cloud:
  instance_types: {t: {slots: 4}}
  instances: [{id: i-1, type: t, boot_disk: vol-boot}]
story:
  - register: {node: i-1}
    expect: {max_volumes_per_node: 4, published_volumes: [vol-boot], effective_limit: 3}
  - advance: 1m30s
  - publish: {node: i-1, count: 4}
    expect: {OK: 3, RESOURCE_EXHAUSTED: 1, cloud_calls: {attach: "<= 4"}}
  - detach: {instance: i-1, disk: vol-boot}
    expect: {error: BootDiskInUse}
"""


@pytest.fixture
def directory(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Path:
    """The working directory, with a passing story, a failing story and an invalid file."""
    (tmp_path / "right.yaml").write_text(STORY)
    (tmp_path / "wrong.yaml").write_text(STORY.replace("effective_limit: 3", "effective_limit: 7"))
    (tmp_path / "broken.yaml").write_text("scenario: broken\nstory: [{fly: {}}]\n")
    monkeypatch.chdir(tmp_path)
    return tmp_path


def play(*arguments: str) -> tuple[int, list[str], list[str]]:
    """Run the command; return exit code, and the lines of standard output and error."""
    result = CliRunner().invoke(main, ["play", *arguments])
    return result.exit_code, result.stdout.splitlines(), result.stderr.splitlines()


def test_step_line_shows_verdict_result_expectation_and_position(
    directory: Path,
) -> None:
    code, out, err = play("right.yaml")

    assert (code, err) == (0, [])
    assert out == [
        (
            "ok    register node=i-1  -> OK: 1, max_volumes_per_node: 4, effective_limit: 3, "
            "published_volumes: 1 [vol-boot]  (expected max_volumes_per_node: 4, "
            "published_volumes: 1 [vol-boot], effective_limit: 3)  right.yaml:6"
        ),
        "ok    advance by=1m30s  -> done  right.yaml:8",
        (
            "ok    publish node=i-1 count=4  -> OK: 3, RESOURCE_EXHAUSTED: 1  "
            "(expected OK: 3, RESOURCE_EXHAUSTED: 1, attach <= 4)  right.yaml:9"
        ),
        (
            "ok    detach instance=i-1 disk=vol-boot  -> error: BootDiskInUse  "
            "(expected error: BootDiskInUse)  right.yaml:11"
        ),
        "4 steps passed, 0 failed",
    ]


def test_story_continues_after_a_mismatch(directory: Path) -> None:
    code, out, _ = play("wrong.yaml")

    assert code == 1
    assert out[0].startswith("FAIL  register node=i-1  -> OK: 1, ")
    assert "  MISMATCH: effective_limit is 3, expected 7  wrong.yaml:6" in out[0]
    assert [line[:4] for line in out[1:4]] == ["ok  "] * 3
    assert out[4] == "3 steps passed, 1 failed"


def test_each_file_runs_in_order_on_a_fresh_server(
    directory: Path,
) -> None:
    # On a shared server, the second story would find the node full.
    code, out, _ = play("right.yaml", "wrong.yaml", "right.yaml")

    assert code == 1
    positions = [re.search(r"\S+\.yaml:\d+$", line) for line in out[:-1]]
    files = [match.group().partition(":")[0] for match in positions if match]
    assert files == ["right.yaml"] * 4 + ["wrong.yaml"] * 4 + ["right.yaml"] * 4
    assert out[-1] == "11 steps passed, 1 failed"


def test_json_output_has_one_object_per_step(directory: Path) -> None:
    code, out, err = play("--output", "json", "wrong.yaml")

    assert (code, err) == (1, [])
    steps: list[dict[str, Any]] = [json.loads(line) for line in out]
    assert [step["step"] for step in steps] == ["register", "advance", "publish", "detach"]
    assert [step["verdict"] for step in steps] == ["mismatch", "ok", "ok", "ok"]
    assert steps[0] == {
        "file": "wrong.yaml",
        "line": 6,
        "step": "register",
        "name": None,
        "arguments": {"node": "i-1"},
        "answer": {
            "codes": {"OK": 1},
            "fields": {
                "node_id": "i-1",
                "max_volumes_per_node": 4,
                "effective_limit": 3,
                "accessible_topology": {
                    "topology.mock.csi.example.com/zone": "region-1a",
                    "topology.mock.csi.example.com/region": "region-1",
                },
                "published_volumes": ["vol-boot"],
            },
            "messages": [],
            "error": None,
            "cloud_calls": {"describe_instances": 1, "describe_types": 1},
        },
        "expected": {
            "max_volumes_per_node": 4,
            "published_volumes": ["vol-boot"],
            "effective_limit": 7,
        },
        "verdict": "mismatch",
        "mismatches": ["effective_limit is 3, expected 7"],
        "warnings": [],
    }
    assert steps[1]["arguments"] == {"by": "1m30s"}
    assert steps[2]["answer"]["codes"] == {"OK": 3, "RESOURCE_EXHAUSTED": 1}
    assert steps[2]["answer"]["messages"] == ["instance 'i-1' has no free slot (4 of 4 in use)"]
    assert steps[2]["expected"]["cloud_calls"] == {"attach": "<= 4"}
    assert steps[3]["answer"]["error"] == "BootDiskInUse"
    assert steps[3]["expected"] == {"error": "BootDiskInUse"}


def test_scenario_without_a_story_passes_with_a_notice(directory: Path) -> None:
    (directory / "empty.yaml").write_text("scenario: empty")

    assert play("empty.yaml") == (
        0,
        ["0 steps passed, 0 failed"],
        ["empty.yaml: the scenario has no story"],
    )


def test_step_line_escapes_control_characters(directory: Path) -> None:
    (directory / "odd.yaml").write_text(r"""
scenario: odd
cloud: {instances: [{id: i-1}]}
story:
  - publish: {node: i-1, volume: "a\nb\tc\u2028d"}
    expect: {code: NOT_FOUND}
  - refresh: {node: "x\r\ny"}
    expect: {node_id: "\e[31mred\n"}
  - create_volume: {name: "\x07 bell\n"}
""")

    _, out, _ = play("odd.yaml")

    assert len(out) == 4
    assert all(line.isprintable() for line in out)


def test_closed_stdout_causes_no_traceback(directory: Path) -> None:
    reader, writer = os.pipe()
    os.close(reader)
    with os.fdopen(writer, "wb") as closed:
        result = subprocess.run(
            [sys.executable, "-m", "mockdriver", "play", "right.yaml"],
            stdout=closed,
            stderr=subprocess.PIPE,
            env=environment(),
            check=False,
        )

    assert (result.returncode, result.stderr) == (1, b"")


def test_invalid_files_are_reported_and_valid_ones_are_played(directory: Path) -> None:
    code, out, err = play("nope.yaml", "right.yaml", "broken.yaml")

    assert (code, out[-1]) == (2, "4 steps passed, 0 failed, 2 files could not be played")
    assert [line.split(":")[0] for line in err] == ["nope.yaml", "broken.yaml"]


@pytest.mark.parametrize("number", [signal.SIGTERM, signal.SIGINT, signal.SIGHUP])
@pytest.mark.slow
def test_signal_stops_the_story_and_removes_temporary_files(
    directory: Path, number: signal.Signals
) -> None:
    (directory / "held.yaml").write_text(
        "scenario: held\n"
        "cloud: {instances: [{id: i}], disks: [{id: d}], transitions: {attach: held}}\n"
        "story:\n- advance: 1s\n- publish: {node: i, volume: d}\n"
    )
    (directory / "tmp").mkdir()
    process = subprocess.Popen(
        [sys.executable, "-m", "mockdriver", "play", "held.yaml"],
        env={**environment(), "TMPDIR": str(directory / "tmp"), "PYTHONUNBUFFERED": "1"},
        stdout=subprocess.PIPE,
    )
    try:
        assert process.stdout is not None
        assert b"advance" in process.stdout.readline()
        process.send_signal(number)
        process.communicate(timeout=60)
    finally:
        process.kill()
        process.communicate()
    assert process.returncode == 128 + number
    assert list((directory / "tmp").iterdir()) == []


def test_story_runs_against_a_remote_endpoint(directory: Path) -> None:
    with serving() as server:
        code, out, err = play("--endpoint", f"unix://{server.path}", "right.yaml")

    assert (code, err) == (0, [])
    assert out[-1] == "4 steps passed, 0 failed"


def test_unreachable_endpoint_exits_with_3(directory: Path) -> None:
    code, out, err = play("--endpoint", str(directory / "none.sock"), "right.yaml")

    assert (code, out) == (3, [])
    [line] = err
    assert line.startswith("Error: right.yaml: cannot reach unix://")


@pytest.mark.parametrize("arguments", [["--keep-state"], ["--endpoint", "tcp://x"]])
def test_invalid_endpoint_options_are_usage_errors(directory: Path, arguments: list[str]) -> None:
    code, _, err = play(*arguments, "right.yaml")

    assert code == 2
    assert any("endpoint" in line for line in err)


WARNED = """\
scenario: warned
cloud: {instances: [{id: worker-1}]}
faults: [{name: flaky, rpc: DeleteVolume, code: INTERNAL}]
story:
  - name: no lookups
    calls: {node_id: wroker-1, never: true}
  - refresh: {node: worker-1}
"""
WARNINGS = [
    ('warned.yaml:6:13: story[0].calls.node_id: unknown node "wroker-1", did you mean "worker-1"?'),
    'warned.yaml:3:10: faults[0]: fault "flaky" never fired',
]


def test_warnings_are_printed_once_and_fail_only_in_strict_mode(directory: Path) -> None:
    (directory / "warned.yaml").write_text(WARNED)
    command = [sys.executable, "-m", "mockdriver", "play", "warned.yaml"]

    result = subprocess.run(command, capture_output=True, text=True, env=environment(), check=True)
    code, out, _ = play("--strict", "--output", "json", "warned.yaml")

    assert result.stderr.splitlines() == [f"warning: {text}" for text in WARNINGS]
    assert result.stdout.startswith("ok    [no lookups] calls ")
    assert code == 1
    assert [(item["name"], item["verdict"], item["warnings"]) for item in map(json.loads, out)] == [
        ("no lookups", "mismatch", WARNINGS[:1]),
        (None, "mismatch", WARNINGS[1:]),
    ]


def test_file_without_a_story_fails_in_strict_mode(directory: Path) -> None:
    (directory / "empty.yaml").write_text("scenario: empty")

    code, [record], _ = play("--strict", "--output", "json", "empty.yaml")

    assert code == 1
    assert json.loads(record)["mismatches"] == ["empty.yaml: the scenario has no story"]


def test_play_searches_a_directory_recursively_in_path_order(directory: Path) -> None:
    for name in ("sub/more.yml", ".hidden/skipped.yaml", "sub/notes.txt"):
        (directory / name).parent.mkdir(exist_ok=True)
        (directory / name).write_text(STORY)

    code, out, _ = play("--output", "json", ".")

    invalid, *steps = map(json.loads, out)
    assert code == 2
    assert (invalid["file"], invalid["line"], invalid["verdict"]) == ("broken.yaml", 2, "invalid")
    assert invalid.keys() == steps[0].keys()
    assert [step["file"] for step in steps[::4]] == ["right.yaml", "sub/more.yml", "wrong.yaml"]


def test_directory_without_scenarios_is_invalid(directory: Path) -> None:
    (directory / "none").mkdir()

    code, _, [error] = play("none")

    assert code == 2
    assert error.endswith("the directory has no .yaml, .yml or .json file")


def test_junit_report_has_every_kind_of_result(directory: Path) -> None:
    (directory / "warned.yaml").write_text(WARNED)
    (directory / "empty.yaml").write_text("scenario: empty")

    play("--junit", "out/junit.xml", ".")

    root = ElementTree.parse("out/junit.xml").getroot()
    assert root.attrib == {"tests": "12", "failures": "1", "errors": "1"}
    assert root.findtext("*[@name='broken.yaml']/*/error").startswith("broken.yaml:2:")
    assert root.findtext("*/*[@name='1. no lookups']/system-out") == f"warning: {WARNINGS[0]}"
    assert root.find("*/*/failure").get("message") == "effective_limit is 3, expected 7"


def test_junit_report_never_overwrites_a_scenario(directory: Path) -> None:
    assert play("--junit", "right.yaml", "wrong.yaml")[0] == 2
    assert (directory / "right.yaml").read_text() == STORY


@pytest.mark.parametrize("name", ["sub/B.YAML", "link/bad.yaml"])
def test_upper_case_extensions_and_linked_directories_are_played(
    directory: Path, name: str
) -> None:
    Path("stories/sub").mkdir(parents=True)
    Path("elsewhere").mkdir()
    Path("stories/link").symlink_to("../elsewhere")
    Path("stories/sub/loop").symlink_to("..")
    Path("right.yaml").rename("stories/a.yaml")
    Path("wrong.yaml").rename(f"stories/{name}")

    code, out, err = play("--strict", "stories")

    assert (code, out[-1], err) == (1, "7 steps passed, 1 failed", [])
    assert out[4].endswith(f"stories/{name}:6")


@pytest.mark.parametrize("name", [".h.yaml", ".old/.deep/h.yaml"])
def test_hidden_scenario_is_reported_and_fails_in_strict_mode(directory: Path, name: str) -> None:
    Path("stories/.old/.deep").mkdir(parents=True)
    Path("right.yaml").rename("stories/a.yaml")
    Path("wrong.yaml").rename(f"stories/{name}")
    hidden = name.partition("/")[0]
    notice = f"stories/{hidden}: skipped because it is hidden; pass it as an argument to play it"

    assert play("stories")[::2] == (0, [notice])
    assert play("--strict", "stories")[::2] == (1, [notice])
    assert play("--strict", "stories", f"stories/{name}")[1][-1] == "7 steps passed, 1 failed"
    assert play("--strict", "stories", f"stories/{name}")[2] == []


def test_config_map_mount_plays_each_file_once(directory: Path) -> None:
    Path("mount/..2026_01_01/sub").mkdir(parents=True)
    Path("mount/..data").symlink_to("..2026_01_01")
    for name in ("a.yaml", "sub/b.yaml"):
        Path("mount/..data", name).write_text(STORY)
    for name in ("a.yaml", "sub"):
        Path("mount", name).symlink_to(f"..data/{name}")

    code, out, err = play("--strict", "mount")

    assert (code, out[-1], err) == (0, "8 steps passed, 0 failed", [])


def test_strict_variable_fails_only_the_step_and_each_message_appears_once(
    directory: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setenv("MOCKDRIVER_STRICT", "1")
    monkeypatch.setattr(logging.getLogger("mockdriver.client.warnings"), "handlers", [])
    (directory / "types.yaml").write_text(
        "cloud: {provider: aws}\n"
        "story:\n"
        "  - add_instance_type: {instance_type: {name: gpu, gpus: 1}}\n"
        "  - add_instance: {id: i-1, type: z9z.large}\n"
        "  - add_instance_type: {instance_type: {name: m5-large, slots: 3}}\n"
    )

    code, out, err = play("types.yaml")

    assert (code, out[-1]) == (1, "2 steps passed, 1 failed")
    for text in ("has no effect without slots", "no aws rule covers", "does not change"):
        assert sum(text in line for line in err) == 1, err
