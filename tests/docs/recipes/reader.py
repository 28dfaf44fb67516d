"""Follows the steps of a recipe as a person would: runs commands, drives the CO, checks results."""

from __future__ import annotations

import re
import shlex
from functools import partial

from click.testing import CliRunner

from mockdriver.cli import main
from mockdriver.mounts.blocks import BLOCK_BYTES
from tests.docs.recipes.orchestrator import TIMEOUT_SECONDS, ZONE_KEY, Nodes, Volume, check_health
from tests.driver.block_images import write_image

PAUSE_SECONDS = 11
"""The pause before each step. It is long enough for a retry and a periodic refresh."""

WRITTEN_BLOCKS = range(0, 500, 100)


class CheckFailed(Exception):
    """A recipe has found a bug in the CO."""


class Reader:
    def __init__(self, client, period_seconds):
        self.client, self.server, self.tasks = client, client.server, client.tasks
        self.nodes = Nodes(client, period_seconds)
        self.volume = None

    @property
    def node(self):
        return self.server.nodes[0]

    def follow(self, step):
        self.tasks.sleep(0.01 if step.endswith(" at once") else PAUSE_SECONDS)
        self.tasks.runtime.settle()
        if command := re.search(r"`(ctl|serve)\b(.*)`", step):
            text = command[2].replace("VOLUME", self.volume.id) if self.volume else command[2]
            run = self._ctl if command[1] == "ctl" else self.server.start
            run(shlex.split(text))
        elif step.startswith("**"):
            if not _matching(self._results(), step.strip("*"))():
                raise CheckFailed(
                    f"{step}: limits {self.nodes.limits}, Events {self.client.events}"
                )
        elif wait := re.fullmatch(r"Wait (?:(\d+) seconds|for the timeout)", step):
            self.tasks.sleep(int(wait[1] or TIMEOUT_SECONDS))
        else:
            self.tasks.start(_matching(self._actions(), step.removesuffix(" at once")))

    def _ctl(self, words):
        command = ["ctl", *words, "--endpoint", str(self.server.endpoint)]
        result = CliRunner().invoke(main, command, catch_exceptions=False)
        if result.exit_code == 1 and {"expect", "verify", "leaks", "--check"} & set(words):
            raise CheckFailed(f"{shlex.join(words)}: {result.output}")
        assert result.exit_code == 0, result.output

    def _results(self):
        nodes, volume = self.nodes, self.volume
        limit, zone = nodes.limits.get(self.node), nodes.zones.get(self.node, "unset")
        return {
            r"Limit (\d+)": lambda expected: limit == int(expected),
            "Limit unset": lambda: limit is None,
            "Limit 0 or unset": lambda: not limit,
            "Limit over 2 billion or unset": lambda: limit is None or limit > 2e9,
            "Limit written only once": lambda: nodes.writes == 1,
            "Zone (.*)": lambda expected: zone == expected,
            "Not registered": lambda: not nodes.limits,
            "Only (.*) is registered": lambda node: list(nodes.limits) == [node],
            "Only (.*) is unhealthy": lambda node: self.client.events == [node],
            "Event": lambda: self.client.events,
            "No error yet": lambda: volume.attach_error is None,
            "Error (.*)": lambda code: volume.attach_error == code,
            "Detached": lambda: not nodes.records.nodes_with(volume.id),
            "Success": lambda: volume.succeeded,
            "No success": lambda: not volume.succeeded,
            "Each range arrives once": lambda: (
                volume.offsets == [block * BLOCK_BYTES for block in WRITTEN_BLOCKS]
            ),
        }

    def _actions(self):
        nodes, volume = self.nodes, self.volume
        actions = {
            "Register|Register every node|Recreate the Node": self._register,
            "Unregister": nodes.unregister,
            "Refresh": self._refresh,
            "Restart the CO, keeping its records": nodes.restart,
            r"Set the period to (\d+) seconds": lambda n: setattr(nodes, "period_seconds", int(n)),
            "Unset the period": lambda: setattr(nodes, "period_seconds", None),
            "Turn off `attachRequired`": lambda: setattr(nodes, "attach_required", False),
            f"Label the Node `{ZONE_KEY}=(.*)`": lambda zone: nodes.zones.update({self.node: zone}),
            "Remove the label": nodes.zones.clear,
            "Wait for a health check": lambda: check_health(self.client, nodes),
            "Create a volume": self._create,
            "Publish a volume": lambda: self._create().publish(),
            "Start a workload": lambda: self._create().mount(),
            "Snapshot a block volume with data in five separate ranges": self._snapshot_data,
        }
        if volume:
            actions |= {
                "Publish it": volume.publish,
                "Unpublish it": volume.unpublish,
                "Stop the workload": volume.unmount,
                "Expand it|Expand its volume": volume.expand,
                "Change its class": volume.modify,
                "Take a snapshot": volume.snapshot,
                "Take a snapshot and restore it": volume.snapshot_and_restore,
                "Delete the snapshot": volume.delete_snapshot,
                "Read the metadata with `max_results=(.*)`": lambda n: volume.read_metadata(int(n)),
            }
        return actions

    def _register(self):
        self.nodes.unregister()
        for node in self.server.nodes:
            self.nodes.register(node)

    def _refresh(self):
        """Trigger a refresh, unless a periodic one comes before the next step."""
        if (self.nodes.period_seconds or 0) > PAUSE_SECONDS:
            self.nodes.refresh(self.node)

    def _create(self):
        self.volume = Volume(self.client, self.nodes)
        return self.volume

    def _snapshot_data(self):
        self._create().snapshot()
        image = self.server.directory / self.volume.snapshot_id
        write_image(image, dict.fromkeys(WRITTEN_BLOCKS, b"x"))


def _matching(functions, step):
    """Return the function whose pattern matches the step, with the groups as its arguments."""
    for pattern, function in functions.items():
        if match := re.fullmatch(pattern, step):
            return partial(function, *match.groups())
    raise AssertionError(f"unknown step: {step}")
