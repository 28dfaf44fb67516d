"""Changeable proto fields must be `optional`, or a value of 0 or false would look omitted."""

import pytest

from mockdriver.control.services import DESCRIPTORS
from mockdriver.control.v1 import is_request_field
from mockdriver.descriptors import is_repeated
from tests.control.live_server import run_live_server

UPDATES = [
    method
    for method in DESCRIPTORS["Cloud"].methods
    # SetQuota replaces the whole quota, so an omitted field and a zero mean the same.
    if method.name.startswith(("Change", "Set")) and method.name != "SetQuota"
]


def scalars_without_presence(message):
    for field in message.fields:
        if is_repeated(field) or not is_request_field(field):
            continue
        if field.message_type is not None:
            yield from scalars_without_presence(field.message_type)
        elif field.type != field.TYPE_STRING and not field.has_presence:
            yield field.full_name


@pytest.mark.parametrize("method", UPDATES, ids=lambda method: method.name)
def test_changeable_number_and_boolean_proto_fields_are_declared_optional(method):
    assert list(scalars_without_presence(method.input_type)) == []


def test_change_request_can_set_a_boolean_field_to_false(tmp_path):
    with run_live_server(tmp_path) as live:
        live.call("Cloud.AddDisk", id="d", boot=True)
        assert live.call("Cloud.ChangeDisk", id="d", size_gib=20).boot
        assert not live.call("Cloud.ChangeDisk", id="d", boot=False).boot
