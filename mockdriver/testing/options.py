"""The scenario and options that a driver starts with."""

from __future__ import annotations

import json
import os
import re
from collections.abc import Iterable, Iterator, Mapping, Sequence
from contextlib import suppress
from functools import cache
from itertools import pairwise
from pathlib import Path
from typing import Any, Literal, NamedTuple, TypedDict, cast, get_type_hints

from mockdriver.client.warning_reporter import WarningReporter
from mockdriver.validation.dropped_values import ignored

START_TIMEOUT_SECONDS = 60.0
GRACE_SECONDS = 1.0

NODE_SOCKETS = "nodes"
CONTROL_SOCKET = "control.sock"
READY_FILE = "ready.json"
"""NODE_SOCKETS, CONTROL_SOCKET and READY_FILE are relative to the driver's temporary directory."""

Scenario = str | Path | Mapping[str, object]
"""The name of a built-in scenario, a path, a YAML string or a dict."""

DEFAULT_SCENARIO = "kep-6011-example"
"""The same default as in `mockdriver serve`."""


class ScenarioSource(NamedTuple):
    """A built-in scenario's name, or YAML content and the file that it came from, if any."""

    name: str = ""
    yaml: str = ""
    file: Path | None = None

    def __str__(self) -> str:
        return self.name or (str(self.file) if self.file else "inline")

    def with_path(self, message: str) -> str:
        """Name the file in a message of a server that has received only its content."""
        if self.file is None:
            return message
        return re.sub(r"(?m)(?:^|(?<=: ))scenario(?=:\d)", lambda _: str(self.file), message)


def scenario_source(scenario: Scenario, folder: Path | None = None) -> ScenarioSource:
    """Resolve a scenario argument. File paths are relative to the directory `folder`.

    A string is YAML if it has several lines or starts with `{` or a top-level key. It is a path if
    it contains a slash or ends in .yaml, .yml or .json. Any other string is a built-in name.
    Raises OSError for an unreadable file, and TypeError for a value that a scenario cannot contain.
    """
    if isinstance(scenario, Mapping):
        # JSON is valid YAML, except for the surrogate pairs that `ensure_ascii` would produce.
        return ScenarioSource(
            yaml=json.dumps(scenario, ensure_ascii=False, default=_mapping_to_dict)
        )
    if isinstance(scenario, str):
        if "\n" in scenario or scenario.lstrip().startswith(
            ("{", "scenario:", "driver:", "cloud:", "faults:")
        ):
            return ScenarioSource(yaml=scenario)
        if "/" not in scenario and not scenario.endswith((".yaml", ".yml", ".json")):
            return ScenarioSource(name=scenario)
    if not isinstance(scenario, str | Path):
        raise TypeError(f"invalid scenario {scenario!r}; expected a name, a path, YAML or a dict")
    file = ((folder or Path.cwd()) / scenario).absolute()
    return ScenarioSource(yaml=file.read_text(encoding="utf-8"), file=file)


def _mapping_to_dict(value: object) -> object:
    if isinstance(value, Mapping):
        return dict(value)
    raise TypeError(f"a scenario cannot contain {value!r}; use JSON-compatible values")


class ServeOptions(TypedDict, total=False):
    """The options of `mockdriver serve`, as keyword arguments."""

    capabilities: Mapping[str, bool]
    """Capabilities to enable or disable, for example `{"GET_NODE_INFO": False}`."""
    driver_name: str
    """The CSI plugin name. Defaults to the name in the scenario."""
    node: str
    """The instance that the Node service runs on. Defaults to the scenario's first instance."""
    nodes: str | Sequence[str]
    """The nodes to serve on separate sockets, as IDs or glob patterns such as "*"."""
    attach_limit: int
    """Give each node room for this many volumes. The scenario must set no limits of its own."""
    node_info_reply: Literal["omit", "full", "misleading"]
    """How NodeGetInfo responds when `controller_get_node_info` is set."""
    node_mounts: Literal["bind", "directory", "none"]
    """How NodePublishVolume creates the target path."""
    own_control_socket: bool
    """Serve the control API on a separate socket instead of the CSI endpoint."""
    seed: int
    """The random seed, for reproducible runs."""
    grace_seconds: float
    """The shutdown grace period for calls in flight. Defaults to 1."""
    serve_options: Sequence[str]
    """Additional command-line arguments for `mockdriver serve`."""
    start_timeout_seconds: float
    """The startup timeout. Defaults to 60."""
    dashboard: bool
    """Serve the dashboard on a free loopback port. See `Driver.dashboard_url`."""
    strict: bool | None
    """Turn warnings into failures. Defaults to the MOCKDRIVER_STRICT environment variable."""


_SWITCHES = ("dashboard", "own_control_socket", "strict")
_PASS_THROUGH = (
    "attach_limit",
    "driver_name",
    "node",
    "node_info_reply",
    "node_mounts",
    "seed",
    "grace_seconds",
)


def known_options(options: Mapping[str, object]) -> ServeOptions:
    """Return a validated copy of the options, without those that are None.

    Raises TypeError if an option is unknown or has an invalid value.
    """
    known = ServeOptions.__annotations__
    if unknown := sorted(options.keys() - known.keys()):
        raise TypeError(f"unknown option {unknown[0]}; valid options: scenario, {', '.join(known)}")
    valid = {name: _validated(name, value) for name, value in options.items() if value is not None}
    if valid.get("nodes") == []:  # Without --nodes, the server would serve all of them.
        del valid["nodes"]
    result = cast(ServeOptions, valid)
    if overridden := list(_overridden(result)):
        WarningReporter(result.get("strict")).report(overridden)
    return result


def _overridden(options: ServeOptions) -> Iterator[str]:
    """Yield a warning for each option whose flag has another value in `serve_options`."""
    for name, value in options.items():
        text = flag_value(options.get("serve_options", ()), f"--{name.replace('_', '-')}")
        with suppress(TypeError):  # The server reports an invalid flag.
            if name in _PASS_THROUGH and text and _validated(name, text) != value:
                yield ignored(name, value)


def _validated(name: str, value: object) -> object:
    if name in _SWITCHES:
        return _switch(name, value)
    if name == "capabilities" and isinstance(value, Mapping):
        # A key can be a member of an Enum.
        switches = {f"{getattr(key, 'value', key)}": item for key, item in value.items()}
        return {key: _switch(key, item) for key, item in switches.items() if item is not None}
    if name == "serve_options" and value == "":
        return []
    if name in ("nodes", "serve_options") and isinstance(value, Iterable):
        items = [value] if isinstance(value, str) else value
        value = [os.fspath(item) if isinstance(item, os.PathLike) else item for item in items]
    from pydantic import ValidationError  # noqa: PLC0415 - slow, and most tests set no option

    try:
        return _adapter(name).validate_python(value)
    except ValidationError as error:
        problem = error.errors()[0]["msg"]
    if name in _PASS_THROUGH:  # The server gets a string, so a Path or a UUID works too.
        for text in (str(value), str(value).lower()):  # A keyword can have any letter case.
            with suppress(ValidationError):
                return _adapter(name).validate_python(text)
    raise TypeError(f"invalid option {name}={value!r}: {problem}")


def _switch(name: str, value: object) -> object:
    """Convert a word such as "off" to a boolean. Any other value counts by its truth."""
    if not (value and isinstance(value, str)):
        # Of the false values, only False itself exempts a driver from --mockdriver-strict.
        return "" if name == "strict" and not value and value != 0 else bool(value)
    with suppress(ValueError):
        return _adapter("strict").validate_python(value)
    WarningReporter().notify([f"{name}={value!r} is not a boolean, so it counts as true"])
    return True


@cache
def _adapter(name: str) -> Any:
    from pydantic import TypeAdapter  # noqa: PLC0415 - see above

    return TypeAdapter(get_type_hints(ServeOptions)[name], config={"coerce_numbers_to_str": True})


def chosen_scenario(scenario: Scenario | None, options: ServeOptions) -> Scenario:
    """Return the scenario that a test names, or else the one that its options select."""
    flags = arguments(options, Path())
    in_flags = flag_value(flags, "--scenario")
    if scenario is None:
        default = "empty-nodes" if flag_value(flags, "--attach-limit") else DEFAULT_SCENARIO
        return in_flags or default
    if in_flags and Path(in_flags).absolute() != Path(str(scenario)).absolute():
        WarningReporter(options.get("strict")).report([ignored("--scenario", in_flags)])
    return scenario


def arguments(options: ServeOptions, folder: Path) -> list[str]:
    """Convert options to `mockdriver serve` flags, with sockets in the directory `folder`."""
    values: Mapping[str, object] = {"grace_seconds": GRACE_SECONDS, **options}
    flags = []
    for name in _PASS_THROUGH:
        if values.get(name) is not None:
            flags += [f"--{name.replace('_', '-')}", str(values[name])]
    for capability, enabled in options.get("capabilities", {}).items():
        flags += ["--capability", f"{capability}={'on' if enabled else 'off'}"]
    if "nodes" in options:
        nodes = options["nodes"]
        flags += ["--node-socket-dir", str(folder / NODE_SOCKETS)]
        for pattern in [nodes] if isinstance(nodes, str) else nodes:
            flags += ["--nodes", pattern]
    if options.get("own_control_socket", False):
        flags += ["--control-endpoint", str(folder / CONTROL_SOCKET)]
    if options.get("dashboard", False):
        flags += ["--dashboard", "127.0.0.1:0"]
    flags += options.get("serve_options", ())
    if flag_value(flags, "--dashboard") and not flag_value(flags, "--ready-file"):
        flags += ["--ready-file", str(folder / READY_FILE)]
    return flags


def flag_value(flags: Sequence[str], name: str) -> str:
    """Return the value of the last `NAME VALUE` or `NAME=VALUE`, or "" if there is none."""
    words = [
        word
        for flag in flags
        for word in (str(flag).split("=", 1) if str(flag).startswith("--") else [str(flag)])
    ]
    return next((value for flag, value in reversed([*pairwise(words)]) if flag == name), "")
