"""Which calls somebody means, by RPC and by fields; that there can be any is found at once.

With a name that there is not, a fault would never act, and an expectation would be met for the
wrong reason.
"""

from __future__ import annotations

from collections.abc import Callable, Collection, Iterable, Iterator, Mapping
from contextlib import suppress
from functools import partial
from typing import Any, NamedTuple, TypeVar
from urllib.parse import quote

from google.protobuf import descriptor_pool
from google.protobuf.descriptor import MethodDescriptor

from mockdriver.faults import error_details, field_paths
from mockdriver.faults.errors import InjectedFailure
from mockdriver.faults.fault_model import ActionKind, FaultModel
from mockdriver.faults.field_paths import FieldPath, Words
from mockdriver.faults.pattern import Pattern
from mockdriver.faults.targets import CLOUD_ERRORS, CLOUD_FIELDS, rpc_matcher, rpcs
from mockdriver.validation.errors import (
    Path,
    Problem,
    not_allowed,
    unknown_name_error,
)
from mockdriver.validation.status_codes import OK, STATUS_CODES

KUBELET_REGISTRATION = "pluginregistration.Registration"
"""A service that is none of CSI's, whose calls stand in the journal of a server that has it."""

MAX_FIELDS = 100
MAX_PATTERN_CHARACTERS = 4_096
"""Comparing takes time by its length, and other calls wait for that."""

MAX_HEADER_BYTES = 7_000
"""Message and details travel in headers. Where these exceed 8 KiB, gRPC may refuse the answer and
give RESOURCE_EXHAUSTED by itself, which a CO would take for a full node."""

_Known = TypeVar("_Known")


def too_large(**given: str | Mapping[str, str] | None) -> list[Problem]:
    """Say which texts, or fields and their texts, are more than each call can be compared with."""
    problems: list[Problem] = []
    for key, value in given.items():
        fields = value if isinstance(value, Mapping) else {}
        if len(fields) > MAX_FIELDS:
            words = f"{len(fields)} fields exceed the limit of {MAX_FIELDS}"
            problems.append(((key,), words))
        texts: dict[Path, str] = {(key, path): text for path, text in fields.items()}
        for place, text in texts.items() if fields else (((key,), value or ""),):
            if len(text) > MAX_PATTERN_CHARACTERS:
                words = not_allowed(text, f"at most {MAX_PATTERN_CHARACTERS} characters")
                problems.append((place, words))
    return problems


def _named(
    key: str, kind: str, wanted: str, known: Mapping[str, _Known], problems: list[Problem]
) -> dict[str, _Known]:
    """Return what a pattern names; that it names nothing is a problem."""
    matches = rpc_matcher(wanted) if key == "rpc" else Pattern(wanted).matches
    found = {name: item for name, item in known.items() if matches(name)}
    if not found:
        problems.append(((key,), unknown_name_error(kind, wanted, known)))
    return found


class Condition(NamedTuple):
    """What a call must be like. Of the texts that it has there, one that matches is enough.

    A text is None for what is not there.
    """

    name: str
    wanted: str
    matches: Callable[[str | None], bool]
    found: Callable[[Any], Iterable[str | None]]

    def is_met(self, call: Any) -> bool:
        return any(map(self.matches, self.found(call)))

    def shown(self, call: Any) -> list[str | None]:
        """Return the call's values for use in a message, with mount flags redacted."""
        if ".mount_flags" in self.name:
            return [flag and field_paths.redact_mount_flag(flag) for flag in self.found(call)]
        return list(self.found(call))


def _of_field(side: str, name: str, pattern: Pattern, paths: Mapping[str, FieldPath]) -> Condition:
    """Return the condition of a field of the request or the response; `paths` are by RPC or API."""

    def found(call: Any) -> Iterable[str | None]:
        data = call.fields(side) if call.rpc in paths else None
        return () if data is None else paths[call.rpc].texts(data)

    return Condition(name, pattern.text, pattern.matches, found)


def parse_conditions(
    rpc: str, service: str, request: Mapping[str, str], response: Mapping[str, str]
) -> tuple[list[Condition], list[Problem]]:
    """Return what messages of calls must have for somebody's question, and why none can have it.

    A field has to be one of an RPC that is meant, not of all of them.
    """
    problems = too_large(rpc=rpc, service=service, request=request, response=response)
    if problems:
        return [], problems
    services: dict[str, dict[str, MethodDescriptor]] = {}
    known_methods = [*rpcs().values()]
    with suppress(KeyError):  # by name, since only the server may know the package
        kubelets = descriptor_pool.Default().FindServiceByName(KUBELET_REGISTRATION)
        known_methods += kubelets.methods
    for method in known_methods:
        services.setdefault(method.containing_service.name, {})[method.name] = method
    asked = _named("service", "service", service or "*", services, problems)
    methods = {name: method for known in asked.values() for name, method in known.items()}
    if methods:
        methods = _named("rpc", "RPC", rpc or "*", methods, problems)
    conditions: list[Condition] = []
    sides = {"request": (request, "input_type"), "response": (response, "output_type")}
    for side, (fields, type_) in sides.items() if methods else ():
        types = {name: getattr(method, type_) for name, method in methods.items()}
        for path, wanted in sorted(fields.items()):
            paths, pattern, words = field_paths.wanted(path, wanted, types)
            conditions.append(_of_field(side, path, pattern, paths)._replace(name=f"{side}.{path}"))
            if not paths:
                problems.append(((side, path), words))
    return conditions, problems


# ------------------------------------------------------------------------------------------ faults


class Matcher(NamedTuple):
    """Which calls a fault is about: of the RPCs or APIs that can have all of it, and like this."""

    names: tuple[str, ...] = ()
    conditions: tuple[Condition, ...] = ()


def examine(fault: FaultModel) -> tuple[Matcher, list[Problem]]:
    """Return what a fault is about, and all that is wrong with it, each with its place."""
    problems = [*_of_actions(fault)]
    too_much = too_large(
        rpc=fault.rpc,
        cloud_api=fault.cloud_api,
        node_id=fault.node_id,
        request=fault.request,
        reply=dict.fromkeys(fault.reply, ""),
    )
    if bool(fault.rpc) == bool(fault.cloud_api):
        problems.append(((), "exactly one of rpc and cloud_api is required"))
    if too_much or bool(fault.rpc) == bool(fault.cloud_api):
        return Matcher(), [*too_much, *problems]
    key, kind = ("rpc", "RPC") if fault.rpc else ("cloud_api", "cloud API")
    known: Mapping[str, Any] = rpcs() if fault.rpc else CLOUD_FIELDS
    wanted = fault.rpc or fault.cloud_api or ""
    found = _named(key, kind, wanted, known, problems)
    fitting, conditions = set(found), list[Condition]()
    for place, able, words in _needs(fault, found, conditions) if found else ():
        if not able:
            problems.append((place, words))
        fitting.intersection_update(able)
    if not fitting and not problems:
        problems.append(((key,), f"no {kind} has all the fields that the fault uses"))
    return Matcher(tuple(filter(fitting.__contains__, found)), tuple(conditions)), problems


def _needs(
    fault: FaultModel, found: Mapping[str, Any], conditions: list[Condition]
) -> Iterator[tuple[Path, Collection[str], Words]]:
    """Yield where a fault names something, which RPCs or APIs have it, and what is wrong if none.

    What calls have to be like goes to `conditions`.
    """
    requests = {name: item.input_type for name, item in found.items()} if fault.rpc else found
    if fault.node_id:
        able = [name for name in found if _is_about_a_node(name)]
        node = Pattern(fault.node_id)
        conditions.append(
            Condition("node_id", node.text, node.matches, lambda call: [call.node_id or None])
        )
        target = fault.rpc or fault.cloud_api
        yield ("node_id",), able, f"{target} calls have no node; remove node_id"
    for path, wanted in fault.request.items():
        paths, pattern, words = field_paths.wanted(path, wanted, requests)
        conditions.append(_of_field("request", path, pattern, paths))
        yield ("request", path), paths, words
    for path, value in fault.reply.items() if fault.rpc else ():
        replies = {name: item.output_type for name, item in found.items()}
        problem_of = partial(field_paths.never_overridden, value=value)
        yield ("reply", path), *field_paths.in_types(path, replies, problem_of)
    if fault.error and fault.cloud_api:
        able = [name for name in found if fault.error in CLOUD_ERRORS[name]]
        known = [error for name in found for error in CLOUD_ERRORS[name]]
        yield ("error",), able, unknown_name_error(f"{fault.cloud_api} error", fault.error, known)


def _is_about_a_node(name: str) -> bool:
    if name in CLOUD_FIELDS:
        return "instance" in CLOUD_FIELDS[name]
    method = rpcs()[name]
    return "node_id" in method.input_type.fields_by_name or method.containing_service.name == "Node"


def _of_actions(fault: FaultModel) -> Iterator[Problem]:
    answers = fault.actions(ActionKind.ANSWER)
    allowed = ", ".join(fault.action_keys(ActionKind.ANSWER))
    if len(answers) > 1:
        words = f"{' and '.join(answers)} conflict; set at most one of {allowed}"
        yield (answers[1],), words
    if not answers and not fault.actions(ActionKind.WAIT):
        waits = ", ".join(fault.action_keys(ActionKind.WAIT))
        yield (), f"the fault has no action; set one of {allowed}, {waits}"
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
        yield from _of_failure(fault)


def _of_failure(fault: FaultModel) -> Iterator[Problem]:
    for index, detail in enumerate(fault.details):
        if problem := error_details.problem_of(detail):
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
