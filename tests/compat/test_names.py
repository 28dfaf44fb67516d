"""Python names from earlier releases.

A name that has moved still works, with a deprecation warning. Importing a name that was removed
raises an error that names its replacement.
"""

import json
import re
import sys
from operator import attrgetter
from pathlib import Path
from pkgutil import resolve_name

import pytest

from csi_spec import csi_pb2
from mockdriver.deprecated import MODULES, NAMES, REMOVED
from mockdriver.driver.parameters import rejection_reason
from mockdriver.explore import saved_runs
from mockdriver.faults.comparison import is_comparison
from mockdriver.scenario.parameter_rules import Rejection

HERE = Path(__file__).parent
MOVED_NAMES = json.loads((HERE / "moved_names.json").read_text())
"""The public names that each moved module defined in its last release, and that are still kept."""


@pytest.mark.filterwarnings("ignore::DeprecationWarning")
def test_every_python_name_of_release_ae3c9b1_resolves(mockdriver):
    for name in json.loads((HERE / "ae3c9b1" / "surface.json").read_text())["names"]:
        root, _, path = name.partition(".")
        if root == "ControlClient()":
            assert callable(attrgetter(path)(mockdriver.control))
        elif path not in REMOVED:
            assert resolve_name(name) is not None


@pytest.mark.parametrize("old", sorted({*MODULES, *MOVED_NAMES}))
@pytest.mark.filterwarnings("ignore::DeprecationWarning")
def test_moved_module_forwards_its_names(old):
    sys.modules.pop(f"mockdriver.{old}", None)
    with pytest.warns(DeprecationWarning, match=f"use mockdriver.{MODULES[old][0]}") as caught:
        __import__(f"mockdriver.{old}")

    assert caught[0].filename == __file__
    module = sys.modules[f"mockdriver.{old}"]
    assert [name for name in MOVED_NAMES[old].split() if not hasattr(module, name)] == []


@pytest.mark.parametrize(("old", "new"), NAMES.items())
@pytest.mark.filterwarnings("ignore::DeprecationWarning")
def test_moved_name_is_importable_from_its_former_module(old, new):
    with pytest.warns(DeprecationWarning, match=f"{old} is deprecated; use mockdriver.{new}"):
        assert resolve_name(f"mockdriver.{old}") is resolve_name(f"mockdriver.{new}")


@pytest.mark.parametrize(("old", "replacement"), REMOVED.items())
@pytest.mark.filterwarnings("ignore::DeprecationWarning")
def test_error_for_a_removed_import_names_its_replacement(old, replacement):
    module, _, name = old.rpartition(".")

    with pytest.raises(ImportError, match=re.escape(f"was removed; use {replacement}")):
        exec(f"from mockdriver.{module} import {name}")
    assert f"`mockdriver.{old}`" in (HERE.parents[1] / "CHANGELOG.md").read_text()


@pytest.mark.filterwarnings("ignore::DeprecationWarning")
def test_saved_run_functions_of_0_3_0_keep_the_files_that_a_user_edited(tmp_path):
    directory = saved_runs.run_directory(tmp_path, None)
    saved_runs.save(directory, saved_runs.Evidence("calls", "timeline", "output", None, None, None))
    (directory / "calls.txt").write_text("edited")

    saved_runs.remove(saved_runs.existing_directories(tmp_path))

    assert [path.name for path in (tmp_path / "without-faults").iterdir()] == ["calls.txt"]


def test_rejection_reason_and_is_comparison_of_0_3_0_still_work():
    request = csi_pb2.CreateVolumeRequest(parameters={"IOPS": "1"}, volume_capabilities=[{}])
    rejections = [Rejection(when={"iops": "1", "$disk_type": "st1"}, reason="too slow")]
    fields = csi_pb2.ListVolumesRequest.DESCRIPTOR.fields_by_name

    with pytest.warns(DeprecationWarning, match="is deprecated"):
        results = [
            rejection_reason(rejections, request, "st1"),
            rejection_reason(rejections, request, "gp3"),
            is_comparison(fields["max_entries"], ">3"),
            is_comparison(fields["starting_token"], ">3"),
        ]

    assert results == ["too slow", None, True, False]


def test_deprecated_method_warning_points_at_the_caller(mockdriver):
    with pytest.warns(DeprecationWarning, match=r"Cloud.add_zone .* use AddZone\(\)") as caught:
        mockdriver.cloud.add_zone("z")

    assert caught[0].filename == __file__


def test_error_for_a_removed_attribute_names_its_replacement(mockdriver):
    with pytest.raises(AttributeError, match=r"use control\.state\.GetScenario"):
        _ = mockdriver.loaded
