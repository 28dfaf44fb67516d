"""Hints for the flags of hostpathplugin and of csi-test's mock driver."""

from __future__ import annotations

import shlex

import click

from mockdriver.cli.options import GroupedCommand
from mockdriver.message_text import printable

EQUIVALENTS = {
    ("attach-limit", "maxvolumespernode"): "--attach-limit N",
    ("hooks-file",): "faults, in a scenario or with mockdriver ctl fail",
    ("enable-attach", "disable-attach"): "--capability PUBLISH_UNPUBLISH_VOLUME=on|off",
    ("enable-topology",): "--capability VOLUME_ACCESSIBILITY_CONSTRAINTS=on|off",
    ("node-expand-required", "disable-node-expansion"): "--capability node.EXPAND_VOLUME=on|off",
    ("disable-controller-expansion",): "--capability controller.EXPAND_VOLUME=off",
    ("enable-volume-expansion",): "--capability to switch EXPAND_VOLUME of controller and node",
    ("disable-online-expansion",): "--capability ONLINE=off --capability OFFLINE=on",
    ("enable-controller-modify-volume",): "--capability MODIFY_VOLUME=on|off",
    ("accepted-mutable-parameter-names",): "the scenario key driver.mutable_parameters",
    ("capacity",): "the scenario key cloud.capacity_gib",
    ("max-volume-size", "max-volume-size-node"): "faults that match capacity_range.required_bytes",
    ("check-volume-lifecycle",): "mockdriver ctl verify",
    ("statedir",): "--state FILE",
    ("name",): "--driver-name NAME",
    ("proxy-endpoint",): "mockdriver csimock",
}


class CommandWithHints(GroupedCommand):
    """A command that names the equivalent of another mock's flag, or of an extra argument."""

    def parse_args(self, ctx: click.Context, args: list[str]) -> list[str]:
        flags = [word.partition("=")[0] for word in args if word.startswith("-")]
        ctx.allow_extra_args = True
        try:
            extra = super().parse_args(ctx, args)
        except click.NoSuchOption:
            if hints := [
                f"{flag} is an option of another mock driver; use {equivalent}"
                for flag in flags
                for names, equivalent in EQUIVALENTS.items()
                if flag.lstrip("-") in names and flag != "--attach-limit"
            ]:
                ctx.fail("\n".join(hints))
            raise
        if extra and not ctx.resilient_parsing:
            argument = printable(shlex.quote(extra[0]))
            ctx.fail(f"unexpected extra argument {argument}; did you mean --scenario {argument}?")
        return extra
