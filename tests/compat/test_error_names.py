"""Exception class names are wire format.

The control API, the journal and the agent protocol send `type(error).__name__`, and scenarios match
on it. error_names.json lists the names that release 0.1.0 (commit fbde1f3) could send.
"""

import json
from pathlib import Path

import pytest

from mockdriver.cloud.errors import CloudError
from mockdriver.control import status
from mockdriver.faults.targets import ERROR_NAMES
from mockdriver.request_errors import DriverError

RELEASED = json.loads((Path(__file__).parent / "fbde1f3" / "error_names.json").read_text())


def subclass_names(base):
    return {
        name for kind in base.__subclasses__() for name in (kind.__name__, *subclass_names(kind))
    }


def test_control_api_errors_keep_their_names_and_codes():
    current = {(kind.__name__, code.name) for kind, code in status.CODES.items()}

    assert {tuple(line.split()) for line in RELEASED["control_api"]} - current == set()


@pytest.mark.parametrize(
    ("interface", "current"),
    [
        ("journal_and_stories", subclass_names(CloudError)),
        ("agent_protocol", subclass_names(DriverError)),
        ("faults", set(ERROR_NAMES)),
    ],
)
def test_released_error_names_still_exist(interface, current):
    assert set(RELEASED[interface]) - current == set()
