"""Cloud records, scenario models and control API messages share their field names."""

from __future__ import annotations

from dataclasses import fields

import pytest
from google.protobuf.message import Message

from mockdriver.cloud import (
    Attachment,
    Disk,
    DiskSnapshot,
    Instance,
    InstanceType,
    NetworkInterface,
    Quota,
)
from mockdriver.control.messages import message, to_dict
from mockdriver.control.v1 import cloud_pb2
from mockdriver.scenario.cloud_model import (
    AttachmentModel,
    DiskModel,
    InstanceTypeModel,
    NewInstance,
    QuotaModel,
    SnapshotModel,
)
from mockdriver.scenario.codec import data, data_without_defaults, record
from mockdriver.validation.models import Model

RESOURCES: list[tuple[type, type[Model], type[Message], set[str]]] = [
    (InstanceType, InstanceTypeModel, cloud_pb2.InstanceType, {"name"}),
    (Instance, NewInstance, cloud_pb2.Instance, set()),
    (Disk, DiskModel, cloud_pb2.Disk, set()),
    (DiskSnapshot, SnapshotModel, cloud_pb2.DiskSnapshot, {"pending"}),
    (Attachment, AttachmentModel, cloud_pb2.Attachment, {"number", "pending", "boot"}),
    (Quota, QuotaModel, cloud_pb2.Quota, {"delay_seconds"}),
]
"""One row for each kind of resource.

A row has the cloud record class, the scenario model, the proto message, and the names of the record
fields that the model and the message do not need to have.
"""


@pytest.mark.parametrize(("kind", "model", "proto", "unshared"), RESOURCES)
def test_cloud_record_fields_exist_in_the_scenario_model_and_the_proto_message(
    kind: type, model: type[Model], proto: type[Message], unshared: set[str]
) -> None:
    names = {field.name for field in fields(kind)} - unshared
    assert names <= model.model_fields.keys()
    assert names <= set(proto.DESCRIPTOR.fields_by_name)


def test_disk_round_trips_through_message_and_model() -> None:
    disk = Disk("vol", "zone-a", size_gib=7, max_attachments=2, boot=True, tags={"a": "b"})
    converted = message(cloud_pb2.Disk, disk, instances=[])
    assert record(Disk, DiskModel.model_validate(to_dict(converted))) == disk
    assert record(Disk, DiskModel.model_validate(data(disk, DiskModel))) == disk
    assert record(Disk, DiskModel.model_validate(data_without_defaults(disk, DiskModel))) == disk


def test_none_leaves_a_message_field_unset() -> None:
    converted = message(cloud_pb2.InstanceType, InstanceType("t"), warnings=None)
    assert not converted.HasField("slots")
    assert converted.HasField("boot_disk_uses_slot")


def test_conversion_raises_if_the_cloud_record_lacks_a_field_of_the_proto_message() -> None:
    with pytest.raises(AttributeError):
        message(cloud_pb2.Instance, NetworkInterface("eni", "i-1"))


def test_to_dict_includes_only_fields_that_are_set() -> None:
    type_ = cloud_pb2.InstanceType(name="t", slots=0)
    request = cloud_pb2.AddInstanceTypeRequest(instance_type=type_)
    assert to_dict(request) == {"instance_type": {"name": "t", "slots": 0}}
    tagged = cloud_pb2.Disk(id="d", tags={"b": "2", "a": "1"})
    assert to_dict(tagged) == {"id": "d", "tags": {"a": "1", "b": "2"}}
