"""``mockdriver pin-volume``, the controller's init container."""

from __future__ import annotations

from pathlib import Path

import click

from mockdriver.cli.options import option
from mockdriver.kube.api import KubeApi, KubeApiError
from mockdriver.kube.placement import CannotStart, Controller, pin_state_volume


@click.command(hidden=True)
@option("--claim", required=True, metavar="NAME", help="A bound claim in this pod's namespace.")
@option("--node", required=True, metavar="NAME", help="The node that runs this pod.")
@option("--pod", metavar="NAME", help="This pod. It is deleted if the state is on another node.")
@option(
    "--state-file",
    # The file may belong to another user. Only its existence matters.
    type=click.Path(path_type=Path, readable=False),
    help="The state file on the volume. With this and --pod, the node is recorded for reinstalls.",
)
@option("--driver-name", metavar="NAME", help="Warn if this driver has volumes but no state.")
def pin_volume(
    claim: str, node: str, pod: str | None, state_file: Path | None, driver_name: str | None
) -> None:
    """Pin a hostPath volume to the node that first uses it.

    The controller's init container runs this command, so that the scheduler always returns the pod
    to the node that has its state. An existing nodeAffinity is left unchanged.
    """
    if (pod is None) != (state_file is None):
        raise click.UsageError("--pod and --state-file must be used together")
    controller = None
    if pod is not None and state_file is not None:
        controller = Controller(pod, state_file, driver_name)
    try:
        pin_state_volume(KubeApi(), claim, node, controller, click.echo)
    except (KubeApiError, CannotStart) as error:
        raise click.ClickException(str(error)) from None
