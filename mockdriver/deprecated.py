"""Forwards the import paths and names of earlier releases, with a DeprecationWarning.

Deprecated client methods, `ctl` commands and flags are listed in the `deprecated` module of the
package that defines them. CHANGELOG.md describes all deprecations.
"""

from __future__ import annotations

import warnings
from collections.abc import Callable, Mapping
from importlib import import_module
from importlib.machinery import ModuleSpec
from types import ModuleType
from typing import Any, NamedTuple, TypeVar

_Class = TypeVar("_Class", bound=type)

MODULES: Mapping[str, tuple[str, ...]] = {
    # Modules of the release at commit ae3c9b1
    "client.clock": ("client.control_client",),
    "client.cloud": ("client.control_client",),
    "client.connection": ("client.rpc", "client.control_client"),
    "client.csi": ("client.csi_rpcs", "client.rpc", "client.errors"),
    "client.endpoint": ("endpoint",),
    "client.state": ("client.control_client", "testing.driver"),
    "client.words": ("client.encoding",),
    "testing.calls_seen": ("client.calls",),
    "testing.faulting": ("client.faults",),
    "testing.scenario_source": ("testing.options",),
    # Modules of the release at commit fe80cd3
    "control.kept_state": ("state.persistence",),
    "control.state_file": ("state.state_file",),
    "control.world": ("state.server_state",),
    "faults.status_codes": ("validation.status_codes",),
    "scenario.composing": ("scenario.document.source", "scenario.document.writer"),
    "scenario.control_verbs": ("story.control_verbs",),
    "scenario.fault_model": ("faults.fault_model",),
    "scenario.kinds": ("validation.field_types",),
    "scenario.load": ("story.load",),
    "scenario.mistakes": ("validation.errors",),
    "scenario.models": ("validation.models",),
    "scenario.schema": ("story.schema",),
    "scenario.story_checks": ("story.reader",),
    "scenario.story_model": ("story.model",),
    "scenario.validation": ("scenario.report",),
    # Modules of release 0.1.0 (commit fbde1f3)
    "cli.ending": ("cli.shutdown",),
    "cli.first_steps": ("cli.banner",),
    "cloud.caller": ("cloud.call_context",),
    "driver.backoff": ("driver.cloud_client.backoff",),
    "driver.batcher": ("driver.cloud_client.batcher",),
    "driver.calls": ("driver.pipeline",),
    "driver.node_info": ("driver.volume_limits",),
    "driver.recent_writes": ("driver.cloud_client.recent_writes",),
    "faults.waiting": ("faults.blocked_calls",),
    "runtime.secrecy": ("runtime.tokens",),
    "server.own_files": ("server.runtime_files",),
    "state.kept_state": ("state.persistence",),
    "state.world": ("state.server_state",),
    "validation.kinds": ("validation.field_types",),
    "validation.mistakes": ("validation.errors",),
    # Modules of the release at commit cef37169
    "cli.explore_options": ("cli.options", "cli.ctl.chaos"),
    "cli.option_groups": ("cli.options",),
    "control.fault_message": ("control.messages",),
    "control.selectors": ("control.messages",),
    "driver.co_rules": ("checks",),
    **{
        f"driver.co_rules.{name}": (f"checks.{name}",)
        for name in ("checker", "fields", "history", "ordering", "retries", "steps")
    },
    "driver.co_rules.bounded": ("checks.steps",),
    "driver.co_rules.call": ("checks.steps", "journal.violations"),
    "driver.co_rules.references": ("checks.references", "checks.topologies"),
    "driver.disk_attempts": ("driver.controller.disk_attempts",),
    "driver.errors": ("request_errors",),
    "driver.mounts": ("mounts",),
    **{
        f"driver.mounts.{name}": (f"mounts.{name}",)
        for name in (
            *("bind_targets", "blocks", "contents", "copying", "directory_targets"),
            *("file_systems", "file_tree", "kubelet_directory", "loop_devices"),
            *("mount_api", "mount_options", "mount_table", "ownership", "removal"),
            *("safe_path", "targets", "volume_data", "volume_mounts", "volumes_directory"),
        )
    },
    "driver.origins": ("checks.origins",),
    "driver.placement": ("driver.controller.placement",),
    "relay.data_guard": ("state.ownership.data_guard",),
    "relay.kube_api": ("kube.api",),
    "runtime.secret_generation": ("runtime.tokens",),
    "state.agent_presence": ("state.ownership.agent_presence",),
    "state.agent_registry": ("state.ownership.agent_registry",),
    "state.owned_volumes": ("state.ownership.owned_volumes",),
    "state.ownership_ledger": ("state.ownership.ledger",),
    "state.volume_ownership": ("state.ownership.volume_claim",),
}
"""Each former module and the modules that now define its names, relative to `mockdriver`."""

NAMES: Mapping[str, str] = {
    "checks.references.accessibility": "checks.topologies.accessibility",
    "checks.references.topology_requirement": "checks.topologies.topology_requirement",
    "cli.options.pattern": "cli.ctl.chaos.pattern",
    "client.Clock": "client.control_client.Clock",
    "client.Cloud": "client.control_client.Cloud",
    "client.CloudCall": "control.v1.journal_pb2.CloudCall",
    "client.DEADLINE_SECONDS": "client.control_client.DEADLINE_SECONDS",
    "client.Expectation": "client.deprecated.Expectation",
    "client.FaultConditions": "client.FaultFields",
    "client.Faults": "client.faults.Faults",
    "client.State": "client.control_client.State",
    "client.Watch": "client.deprecated.Watch",
    "client.timeline.MAX_RELEVANT": "control.diagnostics.relevance.MAX_RELEVANT",
    "cloud.errors.quoted": "message_text.single_quoted",
    "control.errors.SnapshotNotFound": "state.server_state.SnapshotNotFound",
    "control.errors.TooManySnapshots": "state.server_state.TooManySnapshots",
    "control.v1.cloud_pb2.AddDiskRequest": "control.v1.cloud_pb2.Disk",
    "control.v1.cloud_pb2.AddInstanceRequest": "control.v1.cloud_pb2.Instance",
    "control.v1.cloud_pb2.ChangeDiskRequest": "control.v1.cloud_pb2.Disk",
    "control.v1.cloud_pb2.ChangeInstanceRequest": "control.v1.cloud_pb2.Instance",
    "control.v1.cloud_pb2.ChangeInstanceTypeRequest": "control.v1.cloud_pb2.InstanceType",
    "driver.mounts.safe_path.closing": "mounts.file_descriptors.closing",
    "driver.mounts.volumes_directory.is_claimed": "mounts.claim_file.is_claimed",
    "explore.plan.displaces_own_fault": "explore.own_faults.displaces_own_fault",
    "explore.runner.MAX_SAVED_CALLS": "explore.observer.MAX_SAVED_CALLS",
    "explore.run.UsesFixtures": "explore.deprecated.UsesFixtures",
    **{
        f"explore.saved_runs.{name}": f"explore.deprecated.{name}"
        for name in ("Evidence", "existing_directories", "remove", "run_directory", "save")
    },
    "mounts.safe_path.closing": "mounts.file_descriptors.closing",
    "mounts.volumes_directory.is_claimed": "mounts.claim_file.is_claimed",
    "scenario.fault_model.message_of": "control.messages.fault_to_message",
    "scenario.mistakes.plural": "message_text.plural",
    "testing.CallsSeen": "testing.Calls",
    "testing.calls_seen.CallsSeen": "testing.Calls",
    "validation.errors.plural": "message_text.plural",
    "validation.mistakes.plural": "message_text.plural",
}
"""The new path of each name that was moved or renamed, by its former path.

The former module must call `forward_names` for its entries to take effect.
"""

REMOVED: Mapping[str, str] = {
    "cli.explore_options.duration": "mockdriver.cli.options.Duration",
    "client.Connection": "ControlClient(endpoint) and its channel attribute",
    "control.record_json": "pydantic.TypeAdapter",
    "driver.mounts.bound_files": "serve --node-mounts bind",
    "driver.mounts.files": "mockdriver.mounts.targets and .contents",
    "driver.mounts.ownership.release": "mockdriver.mounts.ownership.delete",
    "driver.notes": "mockdriver.checks",
    "scenario.sample": "mockdriver.scenario.loader",
    "server.answers": "mockdriver.server.router",
    "testing.running": "the Driver objects that start() returns",
    "validation.repeats": "mockdriver.validation.models",
}
"""Modules and names that cannot be forwarded, with their replacements."""

_PREFIX = "mockdriver."


def warn(old: str, new: str) -> None:
    """Emit a DeprecationWarning that is attributed to the caller of the deprecated function."""
    warnings.warn(f"{old} is deprecated; use {new}", DeprecationWarning, stacklevel=3)


def _reject_removed(path: str) -> None:
    # Do not raise AttributeError, because `from module import name` would discard the message.
    if replacement := REMOVED.get(path.removeprefix(_PREFIX)):
        raise ImportError(f"{path} was removed; use {replacement}")


def forward_names(namespace: dict[str, Any]) -> None:
    """Make a module resolve its entries in NAMES and REMOVED. Pass the module's `globals()`."""
    module = namespace["__name__"]

    def resolve(name: str) -> Any:
        old = f"{module}.{name}"
        _reject_removed(old)
        new = NAMES.get(old.removeprefix(_PREFIX))
        if new is None:
            raise AttributeError(f"module {module!r} has no attribute {name!r}")
        warn(old, _PREFIX + new)
        home, _, attribute = new.rpartition(".")
        return getattr(import_module(_PREFIX + home), attribute)

    namespace["__getattr__"] = resolve


class MovedModules:
    """The import hook for MODULES. Python uses it only for modules that have no source file."""

    def find_spec(self, name: str, path: object, target: object = None) -> ModuleSpec | None:
        if not name.startswith(_PREFIX):
            return None
        _reject_removed(name)
        if (old := name.removeprefix(_PREFIX)) not in MODULES:
            return None
        loader: Any = self
        is_package = any(other.startswith(f"{old}.") for other in MODULES)
        return ModuleSpec(name, loader, is_package=is_package)

    def create_module(self, spec: ModuleSpec) -> None:
        """Let Python create an empty module."""

    def exec_module(self, module: ModuleType) -> None:
        homes = [_PREFIX + home for home in MODULES[module.__name__.removeprefix(_PREFIX)]]
        warn(module.__name__, " or ".join(homes))
        for home in reversed(homes):
            names = vars(import_module(home))
            vars(module).update({name: names[name] for name in names if name[0] != "_"})
        forward_names(vars(module))


class Attribute(NamedTuple):
    """A deprecated attribute of a class. `replacement` tells the user what to use instead.

    `get` computes the value from an instance. If `get` is None, reading the attribute raises
    AttributeError.
    """

    replacement: str
    get: Callable[[Any], Any] | None = None


def with_attributes(table: Mapping[str, Attribute]) -> Callable[[_Class], _Class]:
    """Return a class decorator that adds former attributes, hidden from type checkers."""

    def forward(old: str, attribute: Attribute) -> property:
        def get(self: object) -> Any:
            if attribute.get is None:
                raise AttributeError(f"{old} was removed; use {attribute.replacement}")
            warn(old, attribute.replacement)
            return attribute.get(self)

        return property(get, doc=f"Deprecated. Use {attribute.replacement}.")

    def decorate(cls: _Class) -> _Class:
        for name, attribute in table.items():
            setattr(cls, name, forward(f"{cls.__name__}.{name}", attribute))
        return cls

    return decorate
