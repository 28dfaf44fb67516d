"""A new field of a resource is written in three places, and everything has it.

The sources are copied, the field `fans` is added to an instance there, and a program in the copy
looks for it in a file, in the control API, in the export, and in a story.
"""

from __future__ import annotations

import shutil
import subprocess
import sys
from pathlib import Path

import pytest

ROOT = Path(__file__).parents[2]

PLACES = {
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
from tests.control.live_server import live_world

STORY = '''\\
scenario: fans
cloud: {instances: [{id: i-1, fans: 1}]}
story:
  - add_instance: {id: i-2, fans: 2}
'''
Path("story.yaml").write_text(STORY)
with live_world(Path(sys.argv[1])) as world:
    play = [sys.executable, "-m", "mockdriver", "play", "story.yaml"]
    subprocess.run([*play, "--endpoint", str(world.path)], check=True)
    world.call("Cloud.AddInstance", id="i-3", fans=3)
    world.call("Cloud.ChangeInstance", id="i-3", fans=0)
    exported = world.call("State.ExportScenario").yaml
    world.call("State.LoadScenario", yaml=exported)
    fans = {item.id: item.fans for item in world.call("Cloud.ListInstances").instances}
    assert fans == {"i-1": 1, "i-2": 2, "i-3": 0}, exported
"""

COMPILE = """
from pathlib import Path
from hatch_build import PROTOS

for protos in PROTOS:
    protos.compile(Path(), Path())
"""


@pytest.mark.slow
def test_a_new_field_is_everywhere(tmp_path: Path) -> None:
    ignored = shutil.ignore_patterns("__pycache__", "*_pb2*")
    for folder in ("csi_spec", "kubelet_spec", "mockdriver", "scenarios", "tests"):
        shutil.copytree(ROOT / folder, tmp_path / folder, ignore=ignored)
    shutil.copy(ROOT / "hatch_build.py", tmp_path)
    for name, (after, line) in PLACES.items():
        path = tmp_path / name
        text = path.read_text()
        assert after in text, name
        path.write_text(text.replace(after, after + line, 1))
    for program in (COMPILE, PROGRAM):
        sockets = tmp_path / "s"
        sockets.mkdir(exist_ok=True)
        subprocess.run([sys.executable, "-c", program, str(sockets)], cwd=tmp_path, check=True)
