"""Adding a resource field takes three edits: the record, the proto and the scenario model.

The test copies the source tree and adds a `fans` field to instances. It then checks that the field
works in a scenario file, the control API, an export and a story.
"""

from __future__ import annotations

import shutil
import subprocess
import sys
from pathlib import Path

import pytest

ROOT = Path(__file__).parents[2]

EDITS = {
    "mockdriver/cloud/resources.py": (
        "    zone: str\n    type: str | None = None\n",
        "    fans: int = 0\n",
    ),
    "mockdriver/control/v1/cloud.proto": (
        "message Instance {\n  string id = 1;\n",
        "  optional int32 fans = 100;\n",
    ),
    "mockdriver/scenario/cloud_model.py": (
        'class NewInstance(Model):\n    """An instance and its devices."""\n',
        "\n    fans: int = 0\n",
    ),
}

PROGRAM = """
import subprocess, sys
from pathlib import Path
from tests.control.live_server import run_live_server

STORY = '''\\
scenario: fans
cloud: {instances: [{id: i-1, fans: 1}]}
story:
  - add_instance: {id: i-2, fans: 2}
'''
Path("story.yaml").write_text(STORY)
with run_live_server(Path(sys.argv[1])) as live:
    play = [sys.executable, "-m", "mockdriver", "play", "story.yaml"]
    subprocess.run([*play, "--endpoint", str(live.path)], check=True)
    live.call("Cloud.AddInstance", id="i-3", fans=3)
    live.call("Cloud.ChangeInstance", id="i-3", fans=0)
    exported = live.call("State.ExportScenario").yaml
    live.call("State.LoadScenario", yaml=exported)
    fans = {item.id: item.fans for item in live.call("Cloud.ListInstances").instances}
    assert fans == {"i-1": 1, "i-2": 2, "i-3": 0}, exported
"""

COMPILE = """
from pathlib import Path
from hatch_build import PROTOS

for protos in PROTOS:
    protos.compile(Path(), Path())
"""


@pytest.mark.extended
@pytest.mark.slow
def test_new_resource_field_works_in_every_interface(tmp_path: Path) -> None:
    ignored = shutil.ignore_patterns("__pycache__", "*_pb2*")
    for directory in ("csi_spec", "kubelet_spec", "mockdriver", "scenarios", "tests", "tools"):
        shutil.copytree(ROOT / directory, tmp_path / directory, ignore=ignored)
    shutil.copy(ROOT / "hatch_build.py", tmp_path)
    for name, (after, line) in EDITS.items():
        path = tmp_path / name
        text = path.read_text()
        assert after in text, name
        path.write_text(text.replace(after, after + line, 1))
    for program in (COMPILE, PROGRAM):
        sockets = tmp_path / "s"
        sockets.mkdir(exist_ok=True)
        subprocess.run([sys.executable, "-c", program, str(sockets)], cwd=tmp_path, check=True)
