"""Correct and incorrect uses of the public API. mypy checks this file, and nothing runs it.

Each incorrect use has a `type: ignore`. If mypy misses the error, it reports that comment as
unused, and test_typing.py fails.
"""

from __future__ import annotations

from typing import assert_type

from csi_spec import csi_pb2
from mockdriver.client import Call
from mockdriver.control.v1 import cloud_pb2, faults_pb2
from mockdriver.testing import Driver, start


def responses_are_typed(driver: Driver) -> None:
    info = driver.csi.controller.ControllerGetNodeInfo(node_id="i")
    assert_type(info, csi_pb2.ControllerGetNodeInfoResponse)
    request = csi_pb2.NodeGetInfoRequest(controller_get_node_info=True)
    assert_type(driver.csi.node_of("i").NodeGetInfo(request), csi_pb2.NodeGetInfoResponse)
    call = driver.csi.node.NodeGetInfo.within(1).begin(request)
    assert_type(call.result(), csi_pb2.NodeGetInfoResponse)
    assert_type(driver.cloud.attach("i", "d", wait=True), cloud_pb2.Attachment)
    assert_type(driver.control.faults.GetFault(name="f"), faults_pb2.Fault)
    assert_type(driver.cloud.ListDisks.all(zone="z"), cloud_pb2.ListDisksResponse)
    assert_type(driver.calls("NodeGetInfo", code="!OK").list(), list[Call])
    assert_type(driver.calls("NodeGetInfo").count, int)


def request_fields_are_checked(driver: Driver) -> None:
    controller = driver.csi.controller
    controller.ControllerGetNodeInfo(nodeid="i")  # type: ignore[call-overload]
    controller.ControllerGetNodeInfo(node_id=1)  # type: ignore[call-overload]
    controller.ControllerGetNodeInfo(csi_pb2.NodeGetInfoRequest())  # type: ignore[call-overload]
    controller.CreateVolume.begin(names="x")  # type: ignore[call-overload]


def fault_and_filter_arguments_are_checked(driver: Driver) -> None:
    driver.fail("NodeGetInfo", code="ABORTED", timez=2)  # type: ignore[call-arg]
    driver.fail("NodeGetInfo", code="ABORTED", times="two")  # type: ignore[arg-type]
    driver.hold("NodeGetInfo", when="later")  # type: ignore[arg-type]
    driver.fail("NodeGetInf", code="ABORTED")  # type: ignore[arg-type]
    driver.fail("NodeGetInfo", code="ABORTET")  # type: ignore[arg-type]
    driver.fail("atach", error="Throttled")  # type: ignore[arg-type]
    driver.calls("NodeGetInf")  # type: ignore[arg-type]
    driver.calls("Node*", code="!OKAY")  # type: ignore[arg-type]
    driver.calls("NodeGetInfo", node="i")  # type: ignore[call-arg]
    driver.fail("NodeGetInfo", delay=[2])  # type: ignore[arg-type]
    driver.control.faults.add(rpc="NodeGetInfo", delay=0.2)
    driver.cloud.Attach(instance="i", disc="d")  # type: ignore[call-overload]


def start_options_are_checked() -> None:
    start("three-zones", nodez="*")  # type: ignore[call-arg]
    start("three-zones", node_mounts="real")  # type: ignore[arg-type]
    start(3)  # type: ignore[arg-type]
