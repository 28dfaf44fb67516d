import pytest

from e2e.cluster.waiting import wait_until
from e2e.objects.kinds import EVENT
from e2e.objects.volumes import csi_driver

SCENARIO = """
scenario: two-zones
about: Each instance reports 4 slots and has a boot disk, so the allocatable count is 3.
cloud:
  instance_types: {t: {slots: 4}}
  instances:
    - {id: i-1, type: t, zone: a, boot_disk: boot-1}
    - {id: i-2, type: t, zone: b, boot_disk: boot-2}
  disks: [{id: vol-1, zone: a}, {id: vol-2, zone: a}]
"""


class Setup:
    """A running driver without sidecars or nodes. Each test starts what it needs."""

    def __init__(self, environment, *flags, scenario=SCENARIO):
        file = environment.directory / "scenario.yaml"
        file.write_text(scenario)
        self.environment = environment
        self.driver = environment.start_driver(file, flags, node_info=False)
        self.name = self.driver.name
        self.zone_key = f"topology.{self.name}/zone"

    @property
    def faults(self):
        return self.driver.control.faults

    @property
    def cloud(self):
        return self.driver.control.cloud

    def lookups(self, **conditions):
        return self.driver.control.calls("ControllerGetNodeInfo", **conditions)

    def enable_refresh(self, seconds=10_000_000):
        """Enable volume limit refreshes by setting the CSIDriver's update period.

        The default period is so long that only RESOURCE_EXHAUSTED causes a refresh.
        """
        spec = {"nodeAllocatableUpdatePeriodSeconds": seconds}
        self.environment.namespace.create(csi_driver(self.name, **spec))

    def start_sidecars(self, *attacher_flags):
        """Start the sidecars, and return the sidecar that calls ControllerGetNodeInfo."""
        self.environment.start_node_info()
        self.environment.start_sidecar("csi-attacher", attacher_flags)
        return self.environment.sidecars[0]

    def node(self, instance="i-1"):
        return self.environment.start_nodes([instance])[0]

    def pending_node(self, instance="i-1"):
        (node,) = self.environment.start_nodes([instance], registered=False)
        self.wait_for_flow(node, controller_side=True)
        return node

    def wait_for_flow(self, node, *, controller_side):
        wait_until(
            lambda: bool(node.registration(self.name)) == controller_side,
            f"spec.driverRegistrations lists the driver: {controller_side}",
        )

    def fill(self):
        """Fill the three free slots of instance i-1 out of band."""
        for number in range(3):
            self.cloud.attach("i-1", f"manual-{number}")

    def wait_for_event(self, node, *reasons, containing=""):
        def matching():
            return [
                event
                for event in self.environment.namespace.api.all(EVENT, "default")
                if event["involvedObject"]["kind"] == "CSINode"
                and event["involvedObject"]["name"] == node.name
                and event["reason"] in reasons
                and containing in event["message"]
            ]

        return wait_until(matching, f"an Event {reasons} that contains {containing!r}")[0]

    def wait_for_warning(self, node, containing=""):
        event = self.wait_for_event(node, "CSINodeInfoUpdateFailed", containing=containing)
        assert event["type"] == "Warning"


@pytest.fixture
def set_up(cluster):
    if not cluster.programs.gate:
        pytest.skip("GATE=off disables the controller-side flow")
    return Setup


@pytest.fixture
def kep(set_up, environment):
    return set_up(environment)
