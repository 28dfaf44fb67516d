"""Validates faults and call filters, and compiles them into conditions on calls.

Unknown names are rejected up front. Otherwise a misspelled fault would never trigger, and an
expectation could pass for the wrong reason.
"""

from __future__ import annotations

from collections.abc import Callable, Collection, Iterable, Iterator, Mapping
from contextlib import suppress
from functools import partial
from typing import Any, NamedTuple, TypeVar
from urllib.parse import quote

from google.protobuf import descriptor_pool
from google.protobuf.descriptor import MethodDescriptor

from mockdriver.durations import format_duration
from mockdriver.faults import error_details, field_paths
from mockdriver.faults.comparison import Comparison
from mockdriver.faults.errors import InjectedFailure
from mockdriver.faults.fault_model import ActionKind, FaultModel
from mockdriver.faults.field_paths import FieldPath, ProblemText
from mockdriver.faults.overrides import override_problem
from mockdriver.faults.pattern import Pattern
from mockdriver.faults.secret_fields import redact_mount_flag
from mockdriver.faults.targets import CLOUD_ERRORS, CLOUD_FIELDS, rpc_matcher, rpcs
from mockdriver.validation.errors import Path, Problem, not_allowed, unknown_name_error
from mockdriver.validation.status_codes import OK, STATUS_CODES

KUBELET_REGISTRATION = "pluginregistration.Registration"
"""The kubelet's plugin registration service. It is not part of CSI, but its calls are journaled."""

MAX_FIELDS = 100
MAX_PATTERN_CHARACTERS = 4_096
"""Limits the length of a pattern, because matching it holds a lock that other calls need."""

MAX_HEADER_BYTES = 7_000
"""The size limit for an injected error's message and details, which are sent as headers.

If headers exceed 8 KiB, gRPC may reject the response with RESOURCE_EXHAUSTED, which a CO would
interpret as a full node.
"""

_Known = TypeVar("_Known")


def size_problems(**patterns: str | Mapping[str, str] | None) -> list[Problem]:
    """Return a problem for each pattern, or map of patterns, that exceeds the size limits."""
    problems: list[Problem] = []
    for key, value in patterns.items():
        fields = value if isinstance(value, Mapping) else {}
        if len(fields) > MAX_FIELDS:
            problem = f"{len(fields)} fields exceed the limit of {MAX_FIELDS}"
            problems.append(((key,), problem))
        texts: dict[Path, str] = {(key, path): text for path, text in fields.items()}
        for location, text in texts.items() if fields else (((key,), value or ""),):
            if len(text) > MAX_PATTERN_CHARACTERS:
                problem = not_allowed(text, f"at most {MAX_PATTERN_CHARACTERS} characters")
                problems.append((location, problem))
    return problems


def _select_by_name(
    key: str, kind: str, pattern: str, known: Mapping[str, _Known], problems: list[Problem]
) -> dict[str, _Known]:
    """Return the entries of `known` whose names match. If there are none, append a problem."""
    matches = rpc_matcher(pattern) if key == "rpc" else Pattern(pattern).matches
    selected = {name: item for name, item in known.items() if matches(name)}
    if not selected:
        problems.append(((key,), unknown_name_error(kind, pattern, known)))
    return selected


class Condition(NamedTuple):
    """A condition on a call. It is met if `matches` accepts any value that `values` returns.

    A value of None means that the field is unset. `steps` identifies a request or response field,
    however `name` spells it. If `expected` is a numeric comparison instead of a pattern, `numbers`
    holds the values that satisfy it.
    """

    name: str
    expected: str
    matches: Callable[[str | None], bool]
    values: Callable[[Any], Iterable[str | None]]
    steps: Path = ()
    numbers: range | None = None

    def is_met(self, call: Any) -> bool:
        return any(map(self.matches, self.values(call)))

    def redacted_values(self, call: Any) -> list[str | None]:
        """Return the call's values for use in a message, with mount flags redacted."""
        if ".mount_flags" in self.name:
            return [flag and redact_mount_flag(flag) for flag in self.values(call)]
        return list(self.values(call))


def _field_condition(
    side: str, name: str, pattern: Pattern | Comparison, paths: Mapping[str, FieldPath]
) -> Condition:
    """Return a condition on a request or response field. `paths` is keyed by RPC or cloud API."""

    def values(call: Any) -> Iterable[str | None]:
        data = call.fields(side) if call.rpc in paths else None
        return () if data is None else paths[call.rpc].strings(data)

    path = next(iter(paths.values()), FieldPath(()))
    steps = (side, *path.steps, *([path.oneof.name] if path.oneof else []))
    numbers = pattern.numbers if isinstance(pattern, Comparison) else None
    return Condition(name, pattern.text, pattern.matches, values, steps, numbers)


def parse_conditions(
    rpc: str, service: str, request: Mapping[str, str], response: Mapping[str, str]
) -> tuple[list[Condition], list[Problem]]:
    """Return a call filter's conditions on request and response fields, and its problems.

    Each field must exist in at least one of the selected RPCs.
    """
    problems = size_problems(rpc=rpc, service=service, request=request, response=response)
    if problems:
        return [], problems
    services: dict[str, dict[str, MethodDescriptor]] = {}
    known_methods = [*rpcs().values()]
    # Look up the service by name, because only the server may import kubelet_spec. In other
    # processes, the service is unknown.
    with suppress(KeyError):
        registration = descriptor_pool.Default().FindServiceByName(KUBELET_REGISTRATION)
        known_methods += registration.methods
    for method in known_methods:
        services.setdefault(method.containing_service.name, {})[method.name] = method
    selected = _select_by_name("service", "service", service or "*", services, problems)
    methods = {name: method for known in selected.values() for name, method in known.items()}
    if methods:
        methods = _select_by_name("rpc", "RPC", rpc or "*", methods, problems)
    conditions: list[Condition] = []
    sides = {"request": (request, "input_type"), "response": (response, "output_type")}
    for side, (fields, type_) in sides.items() if methods else ():
        types = {name: getattr(method, type_) for name, method in methods.items()}
        for path, expected in sorted(fields.items()):
            paths, pattern, problem = field_paths.parse_condition(path, expected, types)
            conditions.append(
                _field_condition(side, path, pattern, paths)._replace(name=f"{side}.{path}")
            )
            if not paths:
                problems.append(((side, path), problem))
    return conditions, problems


# ------------------------------------------------------------------------------------------ faults


class Matcher(NamedTuple):
    """A compiled fault: the RPCs or cloud APIs that it applies to, and its conditions."""

    names: tuple[str, ...] = ()
    conditions: tuple[Condition, ...] = ()


def compile_fault(fault: FaultModel) -> tuple[Matcher, list[Problem]]:
    """Compile a fault. Returns its matcher and all validation problems, each with its path."""
    problems = [*_action_problems(fault)]
    oversized = size_problems(
        rpc=fault.rpc,
        cloud_api=fault.cloud_api,
        node_id=fault.node_id,
        request=fault.request,
        reply=dict.fromkeys(fault.reply, ""),
    )
    if bool(fault.rpc) == bool(fault.cloud_api):
        problems.append(((), "exactly one of rpc and cloud_api is required"))
    if oversized or bool(fault.rpc) == bool(fault.cloud_api):
        return Matcher(), [*oversized, *problems]
    key, kind = ("rpc", "RPC") if fault.rpc else ("cloud_api", "cloud API")
    known: Mapping[str, Any] = rpcs() if fault.rpc else CLOUD_FIELDS
    pattern = fault.rpc or fault.cloud_api or ""
    targets = _select_by_name(key, kind, pattern, known, problems)
    applicable, conditions = set(targets), list[Condition]()
    for location, supported, problem in (
        _requirements(fault, targets, conditions) if targets else ()
    ):
        if not supported:
            problems.append((location, problem))
        applicable.intersection_update(supported)
    if not applicable and not problems:
        problems.append(((key,), f"no {kind} has all the fields that the fault uses"))
    return Matcher(tuple(filter(applicable.__contains__, targets)), tuple(conditions)), problems


def _requirements(
    fault: FaultModel, targets: Mapping[str, Any], conditions: list[Condition]
) -> Iterator[tuple[Path, Collection[str], ProblemText]]:
    """Check which of the `targets` (RPCs or cloud APIs) support each field or error of a fault.

    For each field or error, yields its location in the fault, the targets that support it, and the
    validation error to report if there are none. Also appends the fault's conditions to
    `conditions`.
    """
    requests = {name: item.input_type for name, item in targets.items()} if fault.rpc else targets
    if fault.node_id:
        supported = [name for name in targets if has_node(name)]
        node = Pattern(fault.node_id)
        conditions.append(
            Condition("node_id", node.text, node.matches, lambda call: [call.node_id or None])
        )
        target = fault.rpc or fault.cloud_api
        yield ("node_id",), supported, f"{target} calls have no node; remove node_id"
    for path, expected in fault.request.items():
        paths, pattern, problem = field_paths.parse_condition(path, expected, requests)
        conditions.append(_field_condition("request", path, pattern, paths))
        yield ("request", path), paths, problem
    for path, value in fault.reply.items() if fault.rpc else ():
        responses = {name: item.output_type for name, item in targets.items()}
        check = partial(override_problem, value=value)
        yield ("reply", path), *field_paths.parse_in_schemas(path, responses, check)
    if fault.error and fault.cloud_api:
        supported = [name for name in targets if fault.error in CLOUD_ERRORS[name]]
        known = [error for name in targets for error in CLOUD_ERRORS[name]]
        yield (
            ("error",),
            supported,
            unknown_name_error(f"{fault.cloud_api} error", fault.error, known),
        )


def has_node(name: str) -> bool:
    if name in CLOUD_FIELDS:
        return "instance" in CLOUD_FIELDS[name]
    method = rpcs()[name]
    return "node_id" in method.input_type.fields_by_name or method.containing_service.name == "Node"


def _action_problems(fault: FaultModel) -> Iterator[Problem]:
    responses = fault.actions(ActionKind.RESPONSE)
    allowed = ", ".join(fault.action_keys(ActionKind.RESPONSE))
    if len(responses) > 1:
        problem = f"{' and '.join(responses)} conflict; set at most one of {allowed}"
        yield (responses[1],), problem
    if not responses and not fault.actions(ActionKind.WAIT):
        waits = ", ".join(fault.action_keys(ActionKind.WAIT))
        yield (), f"the fault has no action; set one of {allowed}, {waits}"
    if fault.max_delay_seconds is not None and fault.max_delay_seconds < fault.delay_seconds:
        minimum = f"at least the delay, {format_duration(fault.delay_seconds)}"
        yield ("max_delay",), not_allowed(format_duration(fault.max_delay_seconds), minimum)
    if fault.error and fault.rpc:
        yield ("error",), "error requires cloud_api; use code with rpc"
    if fault.cloud_api and (fault.reply or fault.code == OK):
        key = "reply" if fault.reply else "code"
        yield (key,), "a cloud API's response cannot be replaced; use error or an error code"
    if fault.code in (None, OK):
        for key in ("message", "details"):
            if getattr(fault, key):
                yield (key,), "this key requires a code other than OK"
    else:
        yield from _failure_problems(fault)


def _failure_problems(fault: FaultModel) -> Iterator[Problem]:
    for index, detail in enumerate(fault.details):
        if problem := error_details.detail_problem(detail):
            yield ("details", index), problem
            return
    error = failure(fault)
    size = len(quote(error.message)) + -(-len(error.details) // 3) * 4  # percent-encoded, base64
    if size > MAX_HEADER_BYTES:
        key = "details" if fault.details else "message"
        yield (key,), f"the error needs {size} bytes of headers; the limit is {MAX_HEADER_BYTES}"


def failure(fault: FaultModel) -> InjectedFailure:
    code, message, details = fault.code or "", fault.message or f"fault {fault.name}", b""
    if fault.details:
        details = error_details.status_bytes(STATUS_CODES.index(code), message, fault.details)
    return InjectedFailure(code, message, details)
