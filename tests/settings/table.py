"""Every setting, with a probe that shows its effect or the reason why it has none here.

test_every_setting.py fails if a scenario key, a field of a Cloud or Fault request, a `serve` flag
or a fixture option is missing from this file.
"""

from typing import Any, NamedTuple

from tests.settings.probes import (
    GIB,
    RWX,
    codes,
    control,
    create,
    csi,
    disks,
    field,
    free_gib,
    info,
    label,
    labels,
    limit,
    mentions,
    node_limit,
    ok,
    publish,
    seconds,
    size,
    snapshot,
    take_snapshot,
    then,
    unpublish,
    volume,
    wait,
)

BASE = {
    "cloud": {
        "instance_types": {"t": {"slots": 9}, "small": {"slots": 1}},
        "disk_types": {"ssd": {}, "wide": {"replicas": 2}},
        "instances": [
            {"id": "a", "type": "t", "zone": "z1"},
            {"id": "b", "type": "t", "zone": "z2"},
        ],
        "disks": [{"id": "v"}, {"id": "w", "type": "ssd"}],
        "snapshots": [{"id": "s", "disk": "w"}],
    }
}
"""The scenario that each row changes."""


class Row(NamedTuple):
    """With `key` set to `value`, and only then, `probe` returns `expected`.

    `given` has the other scenario keys that the setting needs, by path.
    """

    key: str
    value: Any
    probe: Any
    expected: Any
    given: dict = {}  # noqa: RUF012 - never modified


FULL, INVALID, GONE, DOWN = "RESOURCE_EXHAUSTED", "INVALID_ARGUMENT", "NOT_FOUND", "UNAVAILABLE"
OFF = "UNIMPLEMENTED"

AWS = {"cloud.provider": "aws"}
NO_SLOT = {"cloud.instance_types.t.slots": 0}
SHARED = {"cloud.instance_types.t.network_interfaces_share_slots": True}
KEYS = {"driver.topology_keys": {"zone": "x.io/zone", "region": "x.io/region"}}
JOINS = {"cloud.instance_template": {"auto_join": "n*", "type": "t", "zones": ["z1"]}}
GROUP = {"cloud.instances.0": {"id": "a{n}", "count": 2}}
ATTACHED = {"cloud.attachments": [{"disk": "v", "instance": "a"}]}
DETACHING = ATTACHED | {"cloud.attachments.0.state": "detaching"}
BUCKET = {"cloud.api.attach": {"burst": 1, "per_second": 0}}
FAULT = {"faults": [{"rpc": "ControllerGetNodeInfo", "code": DOWN}]}
SLOW = {"faults": [{"rpc": "ControllerGetNodeInfo", "delay": "1s"}]}
THROTTLED = {"faults": [{"cloud_api": "attach", "error": "Throttled"}]}
RACK = {"x.io/rack": "r1"}

create_ssd = create(parameters={"type": "ssd"})
create_wide = create(parameters={"type": "wide"})
clone_in_z2 = ok(create(zone="z2", volume_content_source={"volume": {"volume_id": "v"}}))
restore = create(volume_content_source={"snapshot": {"snapshot_id": "s"}})
modify = ok(csi("ControllerModifyVolume", volume_id="v", mutable_parameters={"tag_1": "x"}))
group_snapshot = ok(csi("CreateVolumeGroupSnapshot", name="g", source_volume_ids=["v"]))
publish_two = ok(publish("v"), publish("w"))
node_is_slow = mentions(csi("NodeGetStorageHealth"), "Slow")
disk_is_slow = mentions(csi("ControllerGetVolumeHealth", volume_id="v"), "Slow")
name_finds_v = field(create(), lambda item: item.volume_id == "v")
add_c = control("Cloud.AddInstance", id="c", zone="z1")
attach_v = control("Cloud.Attach", instance="a", disk="v")
attachment = control("Cloud.GetAttachment", instance="a", disk="v")

SCENARIO_KEYS = {
    "driver": [
        Row("name", "x.io", mentions(csi("GetPluginInfo"), "x.io"), True),
        Row("provider_capabilities", True, ok(csi("ListVolumes")), OFF, AWS),
        Row("node_info_reply", "full", node_limit(controller_get_node_info=True), 9),
        Row("report_published_volumes", "off", limit(), 8, ATTACHED),
        Row("mutable_parameters", "tag_*", modify, "OK"),
        Row("reject_unknown_parameters", True, ok(create(parameters={"x": "y"})), INVALID),
        Row("reject_multi_node_file_systems", True, ok(create(RWX)), INVALID),
        Row("node_credentials", False, node_limit(), 8),
        Row("max_volume_id_bytes", 200, volume("x" * 200), GONE),
        Row("error_mapping", "azure", publish(), "INTERNAL", NO_SLOT),
        Row("size_unit_bytes", "1Mi", size(create(capacity_range={"required_bytes": 1})), 2**20),
    ],
    "driver.capabilities": [
        Row("plugin", {"CONTROLLER_SERVICE": "off"}, limit(), OFF),
        Row("controller", {"GET_VOLUME": 0}, volume(), OFF),
        Row("node", {"GET_STORAGE_HEALTH": False}, node_is_slow, OFF),
        Row(
            "group_controller", {"CREATE_DELETE_GET_VOLUME_GROUP_SNAPSHOT": 0}, group_snapshot, OFF
        ),
    ],
    "driver.topology_keys": [
        Row("zone", "x.io/az", label("az"), "z1"),
        Row("region", "x.io/area", label("area"), "region-1", KEYS),
        Row("zone_aliases", "x.io/az", label("az"), "z1", KEYS),
        Row("instance", "x.io/node", label("node"), "a", KEYS),
        Row("node_segments", RACK, label("rack"), "r1", KEYS),
        Row("volume_keys", ["x.io/zone"], labels(volume(), "region"), [None], KEYS),
        Row("regional_volume_keys", ["x.io/region"], labels(create_wide), [None], KEYS),
    ],
    "cloud": [
        Row("provider", "gcp", mentions(info(), "topology.gke.io"), True),
        Row("provider_rate_limits", True, seconds(*[info()] * 120), 1, AWS),
        Row("region", "north", label("region"), "north"),
        Row("zones", ["z1", "z2", "z3"], labels(create(zone="z3")), ["z3"]),
        Row(
            "zones_are_fixed",
            False,
            then(control("Cloud.AddDisk", id="x", zone="z3"), labels(volume("x"))),
            ["z3"],
            {"cloud.zones": ["z1", "z2"]},
        ),
        Row("default_zone", "z2", labels(volume()), ["z2"]),
        Row("capacity_gib", 30, free_gib(), 40),
        Row("read_lag", "1m", then(attach_v, disks()), []),
        Row("read_lag", None, then(attach_v, disks()), ["v"], {"cloud.read_lag": "1m"}),
        Row("new_instance_lag", None, then(add_c, limit("c")), 0, {"cloud.new_instance_lag": "1m"}),
        Row(
            "stuck_attach_timeout",
            None,
            publish(),
            FULL,
            NO_SLOT | {"cloud.stuck_attach_timeout": "3s"},
        ),
        Row("new_instance_lag", "1m", then(add_c, limit("c")), GONE),
        Row("stuck_attach_timeout", "3s", seconds(publish()), 3, NO_SLOT),
        Row("one_operation_per_instance", "on", publish("w"), "ABORTED", DETACHING),
        Row("clones_stay_in_zone", True, clone_in_z2, FULL),
        Row(
            "snapshots_have_dependents",
            True,
            ok(restore, csi("DeleteSnapshot", snapshot_id="s")),
            "FAILED_PRECONDITION",
        ),
        Row("disk_type_parameter", "sku", labels(create(parameters={"sku": "wide"})), ["z1", "z2"]),
        Row("default_disk_type", "wide", labels(create()), ["z1", "z2"]),
        Row(
            "default_disk_type", None, labels(create()), ["z1"], {"cloud.default_disk_type": "wide"}
        ),
        Row(
            "regional_parameters", {"ha": "1"}, labels(create(parameters={"ha": "1"})), ["z1", "z2"]
        ),
        Row(
            "regional_parameters",
            {},
            labels(create(parameters={"ha": "1"})),
            ["z1"],
            {"cloud.regional_parameters": {"ha": "1"}},
        ),
    ],
    "cloud.instance_types.t": [
        Row("slots", 5, limit(), 5),
        Row("slots", 0, publish(), FULL),
        Row("slots", None, limit(), 0),
        Row("network_interfaces_share_slots", "on", limit(), 8),
        Row("boot_disk_uses_slot", "off", disks(), [], {"cloud.instances.0.boot_disk": True}),
        Row("first_interface_uses_slot", "off", limit(), 9, SHARED),
        Row("gpus", 2, limit(), 7),
        Row("local_disks", 3, limit(), 6),
        Row("disk_types", {"wide": 1}, publish("w"), INVALID),
        Row(
            "disk_types", {}, publish("w"), "OK", {"cloud.instance_types.t.disk_types": {"ssd": 0}}
        ),
        Row("topology", RACK, label("rack"), "r1"),
        Row("topology", {}, label("rack"), None, {"cloud.instance_types.t.topology": RACK}),
    ],
    "cloud.disk_types.ssd": [
        Row("replicas", 2, labels(create_ssd), ["z1", "z2"]),
        Row("topology", RACK, labels(create_ssd, "rack"), ["r1"]),
        Row(
            "topology",
            None,
            labels(create_ssd, "rack"),
            [None],
            {"cloud.disk_types.ssd.topology": RACK},
        ),
        Row("region_quota_gib", 15, free_gib(type="ssd"), 5),
        Row(
            "region_quota_gib",
            None,
            ok(create_ssd),
            "OK",
            {"cloud.disk_types.ssd.region_quota_gib": 0},
        ),
        Row("capacity_gib", 0, ok(create_ssd), FULL),
        Row("capacity_gib", None, ok(create_ssd), "OK", {"cloud.disk_types.ssd.capacity_gib": 0}),
    ],
    "cloud.instances.0": [
        Row("id", "c", limit("c"), 9),
        Row("type", "small", limit(), 1),
        Row("type", None, limit(), 0),
        Row("zone", "z3", label("zone"), "z3"),
        Row("network_interfaces", 3, limit(), 6, SHARED),
        Row("network_interfaces", 0, limit(), 9, SHARED),
        Row("network_interfaces", [], limit(), 9, SHARED),
        Row("network_interfaces", ["eni-1", "eni-2"], limit(), 7, SHARED),
        Row("boot_disk", True, disks(), ["a-boot"]),
        Row("boot_disk", 0, disks(), [], AWS),
        Row("boot_disk", None, disks(), [], AWS),
        Row("attached", "vol-1", disks(), ["vol-1"]),
        Row("attached", 2, node_limit(), 7),
        Row("published", 2, disks(), ["a-published-1", "a-published-2"]),
        Row("health", {"Slow": "STORAGE_DEGRADED"}, node_is_slow, True),
        Row("state", "Stopped", node_limit(), DOWN),
        Row("topology", RACK, label("rack"), "r1"),
        Row("count", 3, ok(info("a3")), "OK", GROUP),
        Row("count_from", 0, ok(info("a0")), "OK", GROUP),
        Row("zones", ["z1", "z2"], label("zone", "a2"), "z2", GROUP),
    ],
    "cloud.instance_template": [
        Row("type", "small", limit("n"), 1, JOINS),
        Row("zones", "z3", label("zone", "n"), "z3", JOINS),
        Row("network_interfaces", 0, limit("n"), 9, JOINS | SHARED),
        Row("boot_disk", "{node}-os", disks("n"), ["n-os"], JOINS),
        Row("attached", 1, disks("n"), ["n-attached-1"], JOINS),
        Row("topology", RACK, label("rack", "n"), "r1", JOINS),
        Row("max_instances", 2, limit("n"), GONE, JOINS),
        Row("auto_join", "m*", limit("m"), 9, JOINS),
        Row("removed", "n1", limit("n1"), GONE, JOINS),
    ],
    "cloud.disks.0": [
        Row("id", "x", labels(volume("x")), ["z1"]),
        Row("size_gib", "2Gi", size(volume()), 2 * GIB),
        Row("size_bytes", "1Mi", size(volume()), 2**20),
        Row("type", "wide", publish(node="b"), "OK"),
        Row("zone", "z2", labels(volume()), ["z2"]),
        Row("replica_zones", "z2", labels(volume()), ["z1", "z2"]),
        Row("replica_zones", [], labels(volume()), ["z1"], {"cloud.disks.0.type": "wide"}),
        Row("max_attachments", 2, publish(mode=RWX), "OK"),
        Row("boot", "yes", volume(), GONE),
        Row("tags", {"csi-volume-name": "new"}, name_finds_v, True),
        Row("health", {"Slow": "DEGRADED"}, disk_is_slow, True),
    ],
    "cloud.attachments.0": [
        Row("disk", "w", disks(), ["w"], ATTACHED),
        Row("instance", "b", disks("b"), ["v"], ATTACHED),
        Row("state", "busy", unpublish(), "ABORTED", ATTACHED),
        Row("waits_for", "2s", then(wait("2s"), disks()), [], DETACHING),
        Row("published", True, node_limit(), 9, ATTACHED),
        Row("tags", {"owner": "me"}, mentions(attachment, "owner"), True, ATTACHED),
        Row("force", True, disks(), ["v"], ATTACHED | NO_SLOT),
    ],
    "cloud.snapshots.0": [
        Row("id", "x", ok(snapshot(id="x")), "OK"),
        Row("disk", "v", snapshot(lambda item: item.source_volume_id), "v"),
        Row("size_gib", 2, snapshot(lambda item: item.size_bytes), 2 * GIB),
        Row("size_bytes", 512, snapshot(lambda item: item.size_bytes), 512),
        Row("created", "1970-01-02", snapshot(lambda item: item.creation_time.seconds), 86_400),
        Row("zones", "z2", labels(restore), ["z2"]),
        Row("waits_for", "held", snapshot(lambda item: item.ready_to_use), False),
        Row("tags", {"owner": "me"}, mentions(control("Cloud.ListDiskSnapshots"), "owner"), True),
    ],
    "cloud.transitions": [
        Row("attach", "after 2s", seconds(publish()), 2),
        Row("detach", "after 2s", seconds(publish(), unpublish()), 2),
        Row("snapshot", "held", take_snapshot(), False),
    ],
    "cloud.api.attach": [
        Row("burst", 0, publish(), DOWN, BUCKET),
        Row("per_second", 1, publish_two, "OK", BUCKET),
        Row("delay", "2s", seconds(publish()), 2),
        Row("per_instance", True, ok(add_c, publish("v"), publish("w", "c")), "OK", BUCKET),
        Row("per_disk", True, publish_two, "OK", BUCKET),
    ],
    "faults.0": [
        Row("name", "mine", mentions(control("Faults.ListFaults"), "mine"), True, FAULT),
        Row("rpc", "Node*", node_limit(), DOWN, FAULT),
        Row("cloud_api", "create_disk", ok(create()), DOWN, THROTTLED),
        Row("error", "SlotsExhausted", publish(), FULL, THROTTLED),
        Row("node_id", "b", limit(), 9, FAULT),
        Row("request", {"node_id": "b"}, limit(), 9, FAULT),
        Row("calls", "2", codes(info(), 3), ["OK", DOWN, "OK"], FAULT),
        Row("times", 1, codes(info(), 2), [DOWN, "OK"], FAULT),
        Row("probability", 0, limit(), 9, FAULT),
        Row("seed", 1, codes(info(), 3), ["OK", DOWN, "OK"], FAULT | {"faults.0.probability": 0.5}),
        Row("when", "after", then(codes(publish(), 1), disks()), ["v"], THROTTLED),
        Row("code", "NotFound", limit(), GONE, FAULT),
        Row(
            "message",
            "oops",
            then(codes(info(), 1), mentions(control("Journal.ListCalls"), "oops")),
            True,
            FAULT,
        ),
        Row("delay", "3s", seconds(info()), 3, SLOW),
        Row("max_delay", "1h", field(seconds(info()), lambda taken: 1 < taken <= 3600), True, SLOW),
        Row("hold", "gate", seconds(info()), 5, SLOW | {"faults.0.lifetime": "5s"}),
        Row("reply", {"max_volumes_per_node": "3"}, limit(), 3, SLOW),
        Row("lifetime", "1s", then(wait("1s"), limit()), 9, FAULT),
        Row("optional", "on", mentions(control("Faults.CheckFaults"), "never"), False, FAULT),
        Row("enabled", "off", limit(), 9, FAULT),
    ],
}
"""The rows of each section. A row also runs through the control API if that has the key."""

A, V, A_AND_V = {"id": "a"}, {"id": "v"}, {"instance": "a", "disk": "v"}
IN_RACK = {"cloud.instances.0.topology": RACK}
NAMED = {"cloud.disks.0.tags": {"csi-volume-name": "new", "old": "1"}}
HELD = {"cloud.transitions": {"attach": "held", "detach": "held"}}
TIMED = {"cloud.transitions": {"attach": "after 1s", "detach": "after 1s"}}
tag_names = field(control("Cloud.GetDisk", id="v"), lambda disk: sorted(disk.tags))
state = field(attachment, lambda item: item.state)

REQUESTS = [
    Row("AddZone", {"name": "z3"}, ok(create(zone="z3")), "OK"),
    Row("RemoveZone", {"name": "z2", "force": True}, ok(create(zone="z2")), FULL),
    Row(
        "AddInstanceType",
        {"instance_type": {"name": "u", "slots": 4}},
        then(control("Cloud.ChangeInstance", id="a", type="u"), limit()),
        4,
    ),
    Row("RemoveInstanceType", {"name": "t", "force": True}, publish(), "OK", NO_SLOT),
    Row("RemoveDiskType", {"name": "wide"}, ok(create_wide), INVALID),
    Row(
        "AddInstance",
        {"id": "n", "attached": 0},
        disks("n"),
        [],
        JOINS | {"cloud.instance_template.attached": 2},
    ),
    Row("ChangeInstance", A | {"type": None}, limit(), 0),
    Row("ChangeInstance", A | {"topology": {}}, label("rack"), None, IN_RACK),
    Row("ChangeInstance", A | {"topology": {"x.io/row": "1"}}, label("rack"), None, IN_RACK),
    Row("ChangeInstance", A | {"zone": "z2", "force": True}, label("zone"), "z2", ATTACHED),
    Row(
        "ChangeInstance",
        A | {"health": {}},
        node_is_slow,
        False,
        {"cloud.instances.0.health": {"Slow": "STORAGE_DEGRADED"}},
    ),
    Row("StopInstance", A, node_limit(), DOWN),
    Row("StartInstance", A, node_limit(), 9, {"cloud.instances.0.state": "stopped"}),
    Row("RemoveInstance", A, limit(), GONE),
    Row("FillInstance", A, publish(), FULL),
    Row("AddNetworkInterface", {"instance": "a", "count": 2}, limit(), 6, SHARED),
    Row("AddNetworkInterface", {"instance": "a", "id": "eni"}, limit(), 7, SHARED),
    Row("RemoveNetworkInterface", {"instance": "a", "count": 1}, limit(), 9, SHARED),
    Row("RemoveNetworkInterface", {"instance": "a", "id": "a-eni-1"}, limit(), 9, SHARED),
    Row("ChangeDisk", V | {"tags": {"x": "1"}}, tag_names, ["csi-volume-name", "x"], NAMED),
    Row("ChangeDisk", V | {"tags": {}}, tag_names, ["csi-volume-name"], NAMED),
    Row("ChangeDisk", V | {"set_tags": {"csi-volume-name": "new"}}, name_finds_v, True),
    Row("ChangeDisk", V | {"remove_tags": "csi-volume-name"}, name_finds_v, False, NAMED),
    Row(
        "ChangeDisk", V | {"type": "wide", "force": True}, labels(volume()), ["z1", "z2"], ATTACHED
    ),
    Row(
        "ChangeDisk",
        V | {"health": None},
        disk_is_slow,
        False,
        {"cloud.disks.0.health": {"Slow": "DEGRADED"}},
    ),
    Row("RemoveDisk", V | {"force": True}, volume(), GONE, ATTACHED),
    Row(
        "RemoveDiskSnapshot",
        {"id": "s", "force": True},
        snapshot(),
        GONE,
        {
            "cloud.snapshots_have_dependents": True,
            "cloud.disks.0.tags": {"csi-source-snapshot": "s"},
        },
    ),
    Row("Attach", A_AND_V | {"force": True}, disks(), ["v"], NO_SLOT),
    Row("Attach", A_AND_V | {"immediately": True}, state, "attached", HELD),
    Row("Attach", A_AND_V | {"wait": True}, state, "attached", TIMED),
    Row("Attach", A_AND_V | {"published": True}, mentions(attachment, "out_of_band"), False),
    Row("Detach", A_AND_V | {"immediately": True}, disks(), [], ATTACHED | HELD),
    Row("Detach", A_AND_V | {"wait": True}, disks(), [], ATTACHED | TIMED),
    Row("Detach", A_AND_V | {"force": True}, disks(), [], {"cloud.instances.0.boot_disk": "v"}),
    Row("ChangeAttachment", A_AND_V | {"state": "busy"}, unpublish(), "ABORTED", ATTACHED),
    Row(
        "ChangeAttachment",
        A_AND_V | {"set_tags": {"own": "1"}},
        mentions(attachment, "own"),
        True,
        ATTACHED,
    ),
    Row(
        "ChangeAttachment",
        A_AND_V | {"remove_tags": "own"},
        mentions(attachment, "own"),
        False,
        ATTACHED | {"cloud.attachments.0.tags": {"own": "1"}},
    ),
    Row("Release", A_AND_V, disks(), [], DETACHING),
]
"""The request fields that no scenario key matches. Here, `key` is an RPC and `value` its fields."""


def _node_info(driver, **fields):
    return driver.csi.node.NodeGetInfo(**fields)


def _new_volume(driver):
    sizes = {"required_bytes": 1}
    return driver.csi.controller.CreateVolume(
        name="v", volume_capabilities=[RWX], capacity_range=sizes
    ).volume


OPTIONS = [
    Row("attach_limit", "3", lambda d: _node_info(d).max_volumes_per_node, 3),
    Row(
        "capabilities",
        {"GET_CAPACITY": "off"},
        lambda d: "GET_CAPACITY" in str(d.csi.controller.ControllerGetCapabilities()),
        False,
    ),
    Row("driver_name", "x.io", lambda d: d.csi.identity.GetPluginInfo().name, "x.io"),
    Row("node", "joins", lambda d: _node_info(d).node_id, "joins"),
    Row("nodes", "also", lambda d: d.csi.node_of("also").NodeGetInfo().max_volumes_per_node, 3),
    Row(
        "node_info_reply",
        "misleading",
        lambda d: _node_info(d, controller_get_node_info=True).max_volumes_per_node,
        1,
    ),
    Row(
        "own_control_socket",
        "on",
        lambda d: d.control.state.GetServer().control_endpoint == d.endpoint,
        False,
    ),
    Row("seed", 0, lambda d: _new_volume(d).volume_id.removeprefix("vol-").isdecimal(), True),
    Row("serve_options", ["--size-unit-bytes", 512], lambda d: _new_volume(d).capacity_bytes, 512),
]
"""The fixture options, and through them their flags. One driver starts with all of them."""

WITHOUT_PROBE = {
    "It describes the file, and does not affect the driver": ["scenario", "about", "$schema"],
    "It is a test itself; see tests/play": ["story"],
    "See tests/driver/test_attach_on_stage.py": ["driver.attach_on_stage"],
    "It is output only": ["Fault.matched", "Fault.acted", "Fault.warnings", "Fault.notices"],
    "It needs concurrent calls; see tests/driver": [
        "driver.batch_lookups",
        "cloud.api.*.max_ids",
        "Quota.max_ids",
    ],
    "It needs files or mounts; see tests/mounts and tests/driver": [
        "driver.create_missing_directories",
        "driver.follow_symlinks",
        "driver.ignored_mount_options",
        "RebootInstanceRequest.id",
        "node_mounts",
        "--node-mounts",
        "--volumes-dir",
    ],
    "It needs a connection or a process; see tests/server/test_faults.py": [
        f"{prefix}.{key}"
        for prefix in ("faults.*", "Fault")
        for key in ("details", "no_answer", "exit")
    ],
    "It is the result of a path in ctl; see test_decoding.py": [
        f"{name}.merge_maps"
        for name in ("CloudSettings", "Disk", "DiskType", "Instance", "InstanceType")
    ],
    "It configures the fixture, and not the driver; see tests/testing": [
        "strict",
        "start_timeout_seconds",
        "grace_seconds",
        "dashboard",
        "--restarts",
        "--evidence-dir",
        "--remove-private-directory",
        "--until-stdin-closes",
    ],
    "Every fixture depends on it": ["--scenario", "--endpoint"],
    "It needs a restart; see tests/server/test_state.py": ["--state", "--reset-state"],
    "It selects sockets; see tests/server": [
        "--role",
        "--kubelet-registration-dir",
        "--kubelet-csi-socket",
    ],
    "It needs an agent; see tests/agent and tests/relay": [
        "--agents",
        "--agent-token-file",
        "--agent-service-account",
        "--agent-tls-cert",
        "--agent-tls-key",
    ],
    "It changes no CSI response; see tests/server, tests/metrics and tests/dashboard": [
        "--log-format",
        "--journal",
        "--journal-size",
        "--dashboard",
        "--dashboard-token",
        "--metrics",
        "--health",
        "--ready-file",
        "--grace-seconds",
    ],
    "It is documented as ignored": ["--v", "--capability-number"],
}
