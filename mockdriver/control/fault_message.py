"""Converts a fault to its control API message, which story steps send and responses contain."""

from __future__ import annotations

import json

from mockdriver.control.v1.faults_pb2 import Fault
from mockdriver.faults.fault_model import FaultModel, fault_to_dict


def fault_to_message(fault: FaultModel) -> Fault:
    """Return the message for a fault. Its `reply` and `details` values are JSON strings."""
    fields = Fault.DESCRIPTOR.fields_by_name
    data = {key: value for key, value in fault_to_dict(fault).items() if key in fields}
    data["reply"] = {path: json.dumps(value) for path, value in fault.reply.items()}
    data["details"] = [json.dumps(detail) for detail in fault.details]
    return Fault(**data)
