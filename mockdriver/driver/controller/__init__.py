"""The CSI Controller service, with one module for each group of RPCs."""

from mockdriver.driver.controller.node_info import NodeInfoRpc
from mockdriver.driver.controller.provisioning import ProvisioningRpcs
from mockdriver.driver.controller.publishing import PublishingRpcs
from mockdriver.driver.controller.queries import QueryRpcs
from mockdriver.driver.controller.snapshotting import SnapshotRpcs


class ControllerService(NodeInfoRpc, ProvisioningRpcs, PublishingRpcs, SnapshotRpcs, QueryRpcs):
    """Methods are named after their RPCs, and receive requests that passed field validation."""
