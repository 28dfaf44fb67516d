import pytest

from cluster.objects.volumes import csi_driver
from cluster.waiting import wait_until
from e2e.kep_6011.attacher.harness import SCENARIO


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


@pytest.fixture
def set_up(cluster):
    if not cluster.programs.gate:
        pytest.skip("GATE=off disables the controller-side flow")
    return Setup


@pytest.fixture
def kep(set_up, environment):
    return set_up(environment)
