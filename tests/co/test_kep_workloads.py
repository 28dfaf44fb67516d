"""`explore` finds each bug planted in a copy of the reference CO, and passes the original."""

import json
import shutil
import subprocess
import sys
from pathlib import Path
from typing import NamedTuple

import pytest

from mockdriver import co
from tests.serving import environment

pytestmark = pytest.mark.slow

WORKLOADS = Path(__file__).parents[2] / "docs/fixtures/kep"
OPTIONS = ["--thorough", "--strict", "--check", '! grep . "$MOCKDRIVER_RUN_DIRECTORY/wrong-limits"']


class Bug(NamedTuple):
    """An edit of the CO's source, and the workload and the fault that expose it."""

    file: str
    old: str
    new: str
    workload: str
    fault: str
    symptom: str


RECORDING = """\
        recordings.append(recording)
        recording.volume_ids.update(self._known.get(node_id, ()))
        try:
            yield recording.volume_ids
        finally:
            recordings.remove(recording)
"""
READ_RECORDS = "        recording.volume_ids.update(self._known.get(node_id, ()))\n"
LOOK_UP = "        yield recording.volume_ids\n"

BUGS = {
    "subtracts-csi-volumes": Bug(
        "copied_co/registration.py",
        "set(published_volumes) - csi_managed",
        "set(published_volumes)",
        "refresh",
        "without faults",
        "after registration, the limit is 13, but should be 21",
    ),
    "ignores-uncertain-attach": Bug(
        "attacher.py",
        "self._records.remember(self._node_id, volume_id, published=False)",
        "",
        "attach",
        "ControllerPublishVolume:1:lost",
        "the limit is 20, but should be 21",
    ),
    "reads-records-only-before": Bug(
        "copied_co/volume_records.py",
        RECORDING,
        READ_RECORDS + LOOK_UP,
        "attach-during-lookup",
        "ControllerGetNodeInfo:2:slow",
        "the limit is 20, but should be 21",
    ),
    "reads-records-only-after": Bug(
        "copied_co/volume_records.py",
        RECORDING,
        LOOK_UP + READ_RECORDS,
        "detach-during-lookup",
        "ControllerGetNodeInfo:2:slow-response",
        "the limit is 20, but should be 21",
    ),
    "reads-records-before-and-after": Bug(
        "copied_co/volume_records.py",
        RECORDING,
        READ_RECORDS + LOOK_UP + READ_RECORDS,
        "attach-and-detach-during-lookup",
        "ControllerGetNodeInfo:2:slow",
        "the limit is 20, but should be 21",
    ),
    "no-retry": Bug(
        "copied_co/registration.py",
        "MAX_RETRIES = 10",
        "MAX_RETRIES = 0",
        "refresh",
        "ControllerGetNodeInfo:1:refused",
        "failure: the command exited",
    ),
    "no-refresh-on-a-full-node": Bug(
        "attacher.py",
        "            self.refresh()\n",
        "            pass\n",
        "attach",
        "ControllerPublishVolume:1:full-node",
        "the limit is 21, but should be 8",
    ),
    "loses-limit-after-error": Bug(
        "attacher.py",
        "        with self._lock:\n",
        "        self.limit = None\n        with self._lock:\n",
        "refresh",
        "ControllerGetNodeInfo:2:refused",
        "the limit is None, but should be 21",
    ),
}


def copy_co(directory, bug=None):
    """Copy the workloads and the reference CO, plant a bug, and return the workloads' script."""
    ignore = shutil.ignore_patterns("__pycache__")
    shutil.copytree(WORKLOADS, directory, ignore=ignore)
    shutil.copytree(Path(co.__file__).parent, directory / "copied_co", ignore=ignore)
    for path in directory.rglob("*.py"):
        path.write_text(path.read_text().replace("from mockdriver.co", "from copied_co"))
    if bug is not None:
        source = (directory / bug.file).read_text()
        assert source.count(bug.old) == 1
        (directory / bug.file).write_text(source.replace(bug.old, bug.new))
    return directory / "workloads.py"


def explore(script, faults, *workloads):
    selection = [f"--only={fault}" for fault in faults if fault != "without faults"]
    command = [sys.executable, "-m", "mockdriver", "explore", "-o", "json", *OPTIONS]
    result = subprocess.run(
        [*command, *(selection or ["--max-runs=0"]), "--", sys.executable, script, *workloads],
        cwd=script.parent,
        env=environment(),
        capture_output=True,
        text=True,
        check=False,
    )
    assert result.returncode in (0, 1), result.stderr
    return json.loads(result.stdout)


@pytest.mark.extended_except(every=8)
@pytest.mark.parametrize("name", BUGS)
def test_explore_finds_the_planted_bug(tmp_path, name):
    bug = BUGS[name]

    report = explore(copy_co(tmp_path / "co", bug), [bug.fault], bug.workload)

    [finding] = report["findings"]
    assert finding["faults"] == [bug.fault]
    assert bug.symptom in "\n".join(finding["details"])


@pytest.mark.extended
def test_correct_co_passes_all_workloads_under_the_same_kinds_of_fault(tmp_path):
    faults = [
        *("ControllerGetNodeInfo:1:refused", "ControllerGetNodeInfo:2:refused"),
        *("ControllerPublishVolume:1:lost", "ControllerPublishVolume:1:full-node"),
        *("ControllerGetNodeInfo:3:slow", "ControllerGetNodeInfo:4:slow-response"),
        *("ControllerGetNodeInfo:5:slow", "ControllerGetNodeInfo:1:full-node"),
    ]

    report = explore(copy_co(tmp_path / "co"), faults)

    assert [run["outcome"] for run in report["runs"]] == ["passed"] * (1 + len(faults))
