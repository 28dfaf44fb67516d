"""Validates story steps, individually and against the cloud and earlier steps.

An unknown resource name is an error, except where it may be deliberate. `refresh`, `publish` and
`unpublish` steps can use unknown IDs to test NOT_FOUND, and so can any step that expects an error.
"""

from __future__ import annotations

from collections.abc import Collection, Mapping
from dataclasses import replace
from typing import Any, NamedTuple

from mockdriver.cloud.store import Store
from mockdriver.control.messages import fault_to_message, selectors, to_dict
from mockdriver.control.v1.faults_pb2 import CreateFaultRequest
from mockdriver.faults.matching import compile_fault
from mockdriver.faults.node_references import node_references
from mockdriver.faults.unmatchable import unmatchable
from mockdriver.faults.unused_keys import unused_keys
from mockdriver.journal.filters import CallFilter
from mockdriver.message_text import quoted
from mockdriver.scenario import instance_types
from mockdriver.scenario.report import Report
from mockdriver.story.control_verbs import (
    CONTROL_VERBS,
    Request,
    arguments_of,
    named_arguments,
    requests_of,
)
from mockdriver.story.model import CO_VERBS, Collect, Expect, Step, StoryFault
from mockdriver.story.shorthands import MULTIPLIERS, with_small_counts
from mockdriver.story.weak_steps import weak_points
from mockdriver.validation.dropped_values import ignored
from mockdriver.validation.errors import (
    NOTICE,
    InvalidInput,
    Path,
    format_path,
    not_allowed,
    unknown_name_error,
)
from mockdriver.validation.field_types import Id
from mockdriver.validation.keys import by_fold, respell
from mockdriver.validation.models import validate
from mockdriver.validation.scalars import as_json, as_text

VERBS = (*CO_VERBS, *CONTROL_VERBS)
FAULT_VERBS = ("add_fault", "create_fault", "hold")

_STEP_KEYS = by_fold((*VERBS, "name", "expect"))

_CALL = ("cloud_calls", "code")
_NODE = ("max_volumes_per_node", "accessible_topology", "effective_limit", "node_id")
_RESULTS: Mapping[str, Collection[str]] = {
    "register": (*_CALL, *_NODE, "published_volumes"),
    "refresh": (*_CALL, *_NODE, "published_volumes"),
    "node_info": (*_CALL, *_NODE),
    "create_volume": (*_CALL, "volume_id", "capacity_bytes", "accessible_topology"),
    "delete_volume": _CALL,
    "publish": (*_CALL, "publish_context"),
    "unpublish": _CALL,
    "call": _CALL,
    "wait_for_calls": (),
    "calls": ("count",),
    **dict.fromkeys(("list_calls", "count_calls", "list_mounts"), (*_CALL, "error", "count")),
}
"""The `expect` keys that each verb supports."""
_DEFAULT_RESULTS = (*_CALL, "error")

_CREATES = {
    "add_instance": ("instance", "id"),
    "add_instance_type": ("instance type", "name"),
    "add_zone": ("zone", "name"),
}
"""Verbs that create a resource, with the resource's kind and the argument that names it."""


class FilterWarning(str):
    """A warning about a call filter that the server repeats, unless a call proves it wrong."""

    __slots__ = ()


class _Parsed(NamedTuple):
    """The validated arguments of a step, which do not depend on its place in the story."""

    raw_arguments: Any
    arguments: Any = None
    requests: tuple[Request, ...] = ()


def with_all_requests(step: Step) -> Step:
    """Return the step with its `count` arguments expanded into requests.

    Large counts are slow to expand, so call this only after the whole file has been validated.
    """
    if step.verb not in MULTIPLIERS:
        return step
    arguments = {key: as_text(value) for key, value in step.raw_arguments.items()}
    return replace(step, requests=requests_of(step.verb, arguments))


class StoryReader:
    """Reads steps in order, tracking which resources and background steps exist."""

    def __init__(self, report: Report, store: Store | None) -> None:
        """Start from the scenario's cloud, or from None if the scenario has errors."""
        self._report = report
        self._store = store
        self._background: dict[str, tuple[str, Path]] = {}
        self._step_names: dict[str, None] = {}
        # YAML aliases and merge keys let a small file repeat a step many times. These caches ensure
        # that identical arguments, expectations and filters are validated only once.
        self._parsed: dict[tuple[str, str], _Parsed] = {}
        self._expectations: dict[str, Expect] = {}
        self._filters: set[bytes] = set()
        # The known names by resource kind. If a kind is missing here, its names are not checked.
        self._names: dict[str, dict[str, None]] = {}
        if store is not None:
            self._names["instance"] = report.nodes
            self._names["instance type"] = dict.fromkeys(item.name for item in store.instance_types)
            if store.region.zones_are_fixed:
                self._names["zone"] = dict.fromkeys(zone.name for zone in store.zones)

    def steps(self) -> tuple[Step, ...]:
        """Return the steps. Pass each one to `with_all_requests` to expand its counts."""
        story: list[Any] = []
        with self._report.catching(("story",)):
            story = validate(list[Any] | None, self._report.document.section("story")) or []
        steps = []
        for index, data in enumerate(story):
            with self._report.catching(("story", index)):
                steps.append(self._step(("story", index), data))
        for _, path in self._background.values():
            self._report.add((*path, "wait"), "no later step collects this background step")
        return tuple(steps)

    def _step(self, step_path: Path, data: Any) -> Step:
        verb, written, expected, name = _split(data)
        path, expect_path = (*step_path, verb), (*step_path, "expect")
        expect = self._expectation(expected, expect_path)
        parsed, after, errors = _Parsed({}), "", len(self._report.errors)
        with self._report.catching(path):
            if verb in CO_VERBS or _is_inline_fault(verb, written):
                parsed = self._parse(verb, written, written, path)
                if parsed.arguments is not None:
                    self._check_names(verb, vars(parsed.arguments), path, expect)
            else:
                arguments = named_arguments(verb, written)
                self._check_names(verb, arguments, path, expect)
                after = self._starting_step(verb, arguments, path)
                parsed = self._parse(verb, written, arguments, path, is_named_start=bool(after))
        if parsed.requests:
            self._note_nodes(parsed.requests[0].message, path)
        background, result_verb = self._track_background(verb, parsed.arguments, path)
        self._check_expect(result_verb, expect, expect_path)
        if name:
            self._step_names[name] = None
        _, (line, column) = self._report.document.locate(step_path)
        step = Step(
            *(verb, parsed.raw_arguments, expect, line, column, parsed.arguments, parsed.requests),
            background_name=background,
            name=name,
            after=after,
            path=format_path(path),
        )
        if len(self._report.errors) == errors:
            for subpath, text in weak_points(step, written, expected):
                self._report.warn((*step_path, *subpath), text)
        return step

    def _expectation(self, expected: object, path: Path) -> Expect:
        key = repr(expected)
        if key not in self._expectations:
            if (expect := self._report.validate(Expect, expected, path)) is None:
                return Expect()
            self._expectations[key] = expect
        return self._expectations[key]

    def _parse(
        self, verb: str, written: Any, arguments: Any, path: Path, *, is_named_start: bool = False
    ) -> _Parsed:
        """Validate a step's arguments. Raises InvalidInput."""
        key = verb, repr(as_json(written))
        if key in self._parsed:
            return self._parsed[key]
        errors = len(self._report.errors)
        if verb in CO_VERBS:
            parsed = _Parsed(as_json(arguments), validate(CO_VERBS[verb], arguments))
        elif _is_inline_fault(verb, written):
            parsed = _Parsed(as_json(arguments), requests=(self._fault(verb, arguments, path),))
        else:
            # If `after` names an earlier step, its sequence number is known only when the story
            # runs. Use 0 as a placeholder.
            sample = with_small_counts(verb, arguments)
            if is_named_start:
                del sample["after"]
                sample["after"] = 0  # It comes last, because it overrides `filter.after`.
            warnings: list[str] = []
            parsed = _Parsed(
                as_json(arguments), requests=requests_of(verb, sample, warnings=warnings)
            )
            for text in warnings:
                self._report.warn(path, text)
        for subpath, selector in selectors(parsed.requests[0].message) if parsed.requests else ():
            if subpath != ("fault",) and selector.SerializeToString() not in self._filters:
                with self._report.catching((*path, *subpath)):
                    CallFilter(**to_dict(selector))
                    self._filters.add(selector.SerializeToString())
        if len(self._report.errors) == errors:
            self._parsed[key] = parsed
            if parsed.requests:
                self._check_conditions(parsed.requests[0].message, path)
        return parsed

    def _check_conditions(self, request: Any, path: Path) -> None:
        for subpath, selector in selectors(request):
            for warning in unmatchable(selector):
                text = warning.text if subpath == ("fault",) else FilterWarning(warning.text)
                self._report.warn((*path, *subpath, *warning.path), text)

    def _starting_step(self, verb: str, arguments: Mapping[str, Any], path: Path) -> str:
        """Return the step name in the `after` argument, or "" if `after` is absent or a number."""
        after = arguments.get("after")
        if not isinstance(after, str) or "after" not in arguments_of(verb):
            return ""
        if after not in self._step_names:
            if not after.strip() or after[0] in "+-0123456789":
                return ""
            problem = unknown_name_error("earlier step", after, self._step_names)
            self._report.add((*path, "after"), problem)
        return str(after)

    def _fault(self, verb: str, raw_arguments: Any, path: Path) -> Request:
        fault = validate(StoryFault, raw_arguments)
        barrier = fault.barrier or fault.hold or (fault.rpc if verb == "hold" else None)
        if fault.hold not in (None, barrier):
            self._report.warn(path, ignored("hold", fault.hold))
        fault = fault.model_copy(update={"hold": barrier})
        self._report.add_all(path, compile_fault(fault)[1])
        self._report.add_messages(path, unused_keys(fault))
        message = CreateFaultRequest(fault=fault_to_message(fault), before=fault.before or "")
        return Request("create_fault", message)

    def _note_nodes(self, request: Any, path: Path) -> None:
        for subpath, selector in selectors(request) if "instance" in self._names else ():
            self._report.node_references += node_references(selector, *path, *subpath)

    def _check_names(
        self, verb: str, raw_arguments: Mapping[str, Any], path: Path, expect: Expect
    ) -> None:
        """Record the names that a step creates, and report unknown ones that it uses."""
        if verb == "load_scenario":
            self._names.clear()
        elif verb in _CREATES:
            kind, key = _CREATES[verb]
            self._names.get(kind, {})[str(raw_arguments.get(key))] = None
        # Unpublishing from an unknown node returns OK, so a typo would go unnoticed.
        if verb == "unpublish" and "instance" in self._names and raw_arguments["node"]:
            node = raw_arguments["node"]
            is_explicit = expect.code or expect.codes
            if not is_explicit and node not in self._names["instance"]:
                self._report.node_references.append(((*path, "node"), node))
        for key, kind in _references(verb, raw_arguments, expect).items():
            name, known = raw_arguments.get(key), self._names.get(kind)
            if isinstance(name, str) and known is not None and name not in known:
                if kind == "instance type":
                    self._resolve_type(name, (*path, key))
                elif not (kind == "instance" and self._report.may_join(name)):
                    hint = self._report.join_hint if kind == "instance" else ""
                    error = unknown_name_error(kind, name, known)
                    self._report.add((*path, key), replace(error, text=error.text + hint))

    def _resolve_type(self, name: str, path: Path) -> None:
        """Accept a real instance type that the provider adds on first use, or report an error."""
        assert self._store is not None
        known = self._names["instance type"]
        new_type, notice = instance_types.resolve(self._store, name)
        if new_type is None:
            problem = instance_types.unknown_type_error(self._store, name)
            # Also suggest the instance types that earlier steps have added.
            if not isinstance(problem, str):
                problem = replace(problem, known=tuple(known))
            self._report.add(path, problem)
            return
        known[name] = None
        if notice:
            self._report.warn(path, notice, NOTICE)

    def _track_background(self, verb: str, arguments: Any, path: Path) -> tuple[str, str | None]:
        """Record the start or the collection of a background step.

        Return the background step's name ("" for an ordinary step) and the verb whose results
        `expect` checks. For `collect`, that is the collected step's verb. For a step that starts in
        the background, it is None, because there is no result yet.
        """
        if isinstance(arguments, Collect):
            if not self._background:
                text = 'there is no background step to collect; start one with "wait: false"'
                raise InvalidInput((verb,), text)
            oldest = next(iter(self._background))
            name = arguments.step or oldest
            if name not in self._background:
                self._report.add(
                    (*path, "step"), unknown_name_error("step", name, self._background)
                )
                name = oldest
            return name, self._background.pop(name)[0]
        if getattr(arguments, "wait", True):
            return "", verb
        name = arguments.as_ or f"step {path[1]}"
        if name in self._background:
            self._report.add((*path, "as"), f"a step named {quoted(name)} is still running")
        self._background.setdefault(name, (verb, path))
        return name, None

    def _check_expect(self, verb: str | None, expect: Expect, path: Path) -> None:
        if verb is None:
            if expect.data():
                self._report.add(path, "a background step has no result yet; move this to collect")
            return
        if "instance" in self._names:
            self._report.node_references += node_references(expect, *path)
        supported = _RESULTS.get(verb, _DEFAULT_RESULTS)
        for key in expect.data():
            if ("code" if key in expect.codes else key) not in supported:
                hint = f"; expected one of: {', '.join(supported)}" if supported else ""
                self._report.add((*path, key), f"{verb} has no such result{hint}")


def _is_inline_fault(verb: str, arguments: object) -> bool:
    return verb in FAULT_VERBS and not (isinstance(arguments, dict) and "fault" in arguments)


def _split(step: object) -> tuple[str, Any, Any, str]:
    """Return a step's verb, arguments, expectation and name. Raises InvalidInput."""
    if not isinstance(step, dict):
        raise InvalidInput((), not_allowed(step, "a mapping with a verb"))
    verbs = respell(step, _STEP_KEYS)
    expect = verbs.pop("expect", None)
    name = validate(Id | None, verbs.pop("name"), "name") if "name" in verbs else None
    for key in verbs:
        if key not in VERBS:
            raise InvalidInput((key,), unknown_name_error("verb", key, _STEP_KEYS.values()))
    if len(verbs) != 1:
        raise InvalidInput((), f"a step needs exactly one verb; found {', '.join(verbs) or 'none'}")
    [(verb, arguments)] = verbs.items()
    return verb, {} if arguments is None else arguments, expect, name or ""


def _references(verb: str, arguments: Mapping[str, Any], expect: Expect) -> dict[str, str]:
    """Return the arguments that must name an existing resource, with the resource's kind."""
    if verb in CO_VERBS:
        needs_node = verb in ("register", "node_info", "call") or arguments.get("count")
        return {"node": "instance"} if needs_node else {}
    codes = {expect.code, *(code for code, count in expect.codes.items() if count)}
    if expect.error or codes - {None, "OK"} or verb.startswith(("list_", "get_")):
        return {}
    references = {"instance": "instance", "zone": "zone"}
    # In a disk verb, `type` is a disk type rather than an instance type. The server checks it.
    return references if verb.endswith("_disk") else references | {"type": "instance type"}
