"""Probes: functions that make CSI calls on a SmallServer, and return what a CO would see."""

from contextlib import suppress

from csi_spec import csi_pb2
from mockdriver.faults.targets import rpcs

GIB = 2**30
RWO = {"mount": {}, "access_mode": {"mode": "SINGLE_NODE_WRITER"}}
RWX = {"mount": {}, "access_mode": {"mode": "MULTI_NODE_MULTI_WRITER"}}


class Failed(Exception):
    """A CSI call has failed. The argument is the name of its status code."""


class _Context:
    """The parts of gRPC's ServicerContext that the driver uses, for a call without a deadline."""

    def abort(self, code, message):
        raise Failed(code.name)

    def is_active(self):
        return True

    def add_callback(self, callback):
        return True

    def time_remaining(self):
        return None

    def invocation_metadata(self):
        return ()


def observe(probe, server):
    """Return a probe's result, or the status code of the call that failed."""
    try:
        return probe(server)
    except Failed as failed:
        return str(failed)


def csi(rpc, **fields):
    def probe(server):
        handler = server.server.state.driver.handlers("a")[rpcs()[rpc].containing_service.name][rpc]
        request = getattr(csi_pb2, f"{rpc}Request")(**fields).SerializeToString()
        return getattr(csi_pb2, f"{rpc}Response").FromString(handler(request, _Context()))

    return probe


def control(rpc, **fields):
    return lambda server: server.call(rpc, **fields)


def field(probe, read):
    return lambda server: read(probe(server))


def mentions(probe, text):
    return field(probe, lambda response: text in str(response))


def then(*probes):
    """Run the probes in order, and return the last result."""
    return lambda server: [probe(server) for probe in probes][-1]


def ok(*probes):
    return then(*probes, lambda _: "OK")


def codes(probe, times):
    return lambda server: [observe(ok(probe), server) for _ in range(times)]


def seconds(*probes):
    """Return how long the probes take on the virtual clock."""

    def probe(server):
        start = server.runtime.now()
        with suppress(Failed):
            then(*probes)(server)
        return round(server.runtime.now() - start)

    return probe


def wait(duration):
    return control("Clock.AdvanceClock", by=duration)


def info(node="a"):
    return csi("ControllerGetNodeInfo", node_id=node)


def limit(node="a"):
    return field(info(node), lambda response: response.max_volumes_per_node)


def node_limit(**fields):
    return field(csi("NodeGetInfo", **fields), lambda response: response.max_volumes_per_node)


def disks(node="a"):
    return field(info(node), lambda response: [v.volume_id for v in response.published_volumes])


def _segment(topology, name):
    return {key.rpartition("/")[2]: value for key, value in topology.segments.items()}.get(name)


def label(name, node="a"):
    """Return the value of a node's topology key, given without its prefix."""
    return field(info(node), lambda response: _segment(response.accessible_topology, name))


def labels(probe, name="zone"):
    """Return the values of a topology key of the volume or snapshot that a probe returns."""
    return field(probe, lambda item: [_segment(t, name) for t in item.accessible_topology])


def create(mode=RWO, zone=None, **fields):
    if zone:
        segments = {"topology.mock.csi.example.com/zone": zone}
        fields["accessibility_requirements"] = {"requisite": [{"segments": segments}]}
    request = csi("CreateVolume", name="new", volume_capabilities=[mode], **fields)
    return field(request, lambda response: response.volume)


def volume(id="v"):
    return field(csi("ControllerGetVolume", volume_id=id), lambda response: response.volume)


def size(probe):
    return field(probe, lambda item: item.capacity_bytes)


def publish(id="v", node="a", mode=RWO):
    return ok(csi("ControllerPublishVolume", volume_id=id, node_id=node, volume_capability=mode))


def unpublish(id="v"):
    return ok(csi("ControllerUnpublishVolume", volume_id=id, node_id="a"))


def snapshot(read=lambda item: item, id="s"):
    return field(csi("GetSnapshot", snapshot_id=id), lambda response: read(response.snapshot))


def take_snapshot(name="new"):
    request = csi("CreateSnapshot", name=name, source_volume_id="v")
    return field(request, lambda response: response.snapshot.ready_to_use)


def free_gib(**parameters):
    request = csi("GetCapacity", parameters=parameters)
    return field(request, lambda response: response.available_capacity // GIB)
