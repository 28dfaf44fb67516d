"""``mockdriver agent``."""

from __future__ import annotations

import logging
from contextlib import closing, suppress
from pathlib import Path
from typing import Any

import click

import mockdriver
from mockdriver.agent.config import AgentConfig
from mockdriver.agent.node_agent import AgentError, AgentStopped, NodeAgent
from mockdriver.cli.options import health_option, option, tcp_address, verbosity_option
from mockdriver.cli.shutdown import blocked_signals, on_signals
from mockdriver.endpoint import EndpointError, parse_endpoint
from mockdriver.journal.log_lines import LogFormat
from mockdriver.journal.log_writer import LogWriter, standard_error
from mockdriver.runtime import WallRuntime
from mockdriver.server.config import BIND, DIRECTORY, OptionError

_PATH = click.Path(path_type=Path)


@click.command()
@option(
    "--controller",
    required=True,
    read=tcp_address,
    metavar="HOST:PORT",
    help="The address that the controller serves with --agents.",
)
@option(
    "--node",
    "--nodeid",
    "--node-id",
    required=True,
    metavar="ID",
    help="The name of this node, which is also its instance ID.",
)
@option(
    "--endpoint",
    envvar="CSI_ENDPOINT",
    required=True,
    read=parse_endpoint,
    metavar="SOCKET",
    help="The Unix socket to listen on. Its directory is created if necessary.",
)
@option(
    "--token-file",
    type=_PATH,
    metavar="FILE",
    help="Authenticate with the token in this file, which is reread for each call.",
)
@option(
    "--tls-ca",
    type=_PATH,
    metavar="FILE",
    help="Connect with TLS, and verify the controller with this PEM certificate.",
)
@option(
    "--kubelet-registration-dir",
    "registration_dir",
    metavar="DIR",
    help="Register with the kubelet that watches this directory.",
)
@option(
    "--kubelet-csi-socket",
    "csi_socket",
    metavar="PATH",
    help="The path of the socket as the kubelet sees it.  [default: the --endpoint]",
)
@option(
    "--node-mounts",
    type=click.Choice([BIND, DIRECTORY, "none"]),
    default=DIRECTORY,
    help="How to publish a volume: mount its data (requires Linux and CAP_SYS_ADMIN), create an "
    "empty directory, or do nothing.",
)
@option(
    "--volumes-dir",
    type=_PATH,
    metavar="DIR",
    help="Where --node-mounts bind stores volume data.  [default: the --endpoint plus .volumes]",
)
@option(
    "--shared-volumes",
    is_flag=True,
    help="Declare that --volumes-dir is shared with the controller and all other agents.",
)
@health_option
@option(
    "--log-format",
    type=click.Choice([item.value for item in LogFormat]),
    default=LogFormat.TEXT.value,
    help="The format of the log on standard error.",
)
@verbosity_option
def agent(**options: Any) -> None:
    """Run the node plugin for a controller on another machine.

    The agent relays Identity and Node calls to `mockdriver serve --agents` and mounts the volumes.
    """
    config = AgentConfig(**options)
    if config.volumes_dir and config.node_mounts != BIND:
        raise click.UsageError("--volumes-dir requires --node-mounts bind")
    if config.shared_volumes and not config.volumes_dir:
        raise click.UsageError("--shared-volumes requires --volumes-dir")
    if config.csi_socket and not config.registration_dir:
        raise click.UsageError("--kubelet-csi-socket requires --kubelet-registration-dir")
    try:
        with blocked_signals(), suppress(AgentStopped):
            _run(config)
    except OptionError as error:
        raise click.BadParameter(str(error), param_hint=error.option) from None
    except (AgentError, EndpointError) as error:
        raise click.ClickException(str(error)) from None


def _run(config: AgentConfig) -> None:
    runtime = WallRuntime()
    log = LogWriter(runtime, standard_error(), LogFormat(config.log_format))
    logging.basicConfig(level=logging.INFO, handlers=[log])
    log.start()
    with closing(log), closing(NodeAgent(config, runtime, log)) as node_agent:

        def stop_on_signal() -> None:
            on_signals(runtime)()
            node_agent.stop()

        runtime.start(stop_on_signal, "stop")
        node_agent.start()
        click.echo(
            f"mockdriver {mockdriver.__version__} is ready: agent for node {config.node}, "
            f"controller {config.controller}, listening on unix://{config.endpoint}"
        )
        node_agent.run()
