"""Expands story shorthands, such as `count: 3`, into plain control API calls.

A shorthand is an argument that is not a request field, or a step that makes several calls.
"""

from __future__ import annotations

from collections.abc import Callable, Iterator, Mapping
from typing import Annotated, Any, Literal

from mockdriver.cloud import API_NAMES
from mockdriver.control.updates import MAX_INTERFACES_PER_REQUEST
from mockdriver.scenario.cloud_model import ApiName, Quotas
from mockdriver.validation.errors import InvalidInput
from mockdriver.validation.field_types import Integer
from mockdriver.validation.models import validate
from mockdriver.validation.scalars import is_single_name

MAX_COUNT = 100_000

EXTRA_ARGUMENTS: Mapping[str, tuple[str, ...]] = {
    "attach": ("count",),
    "detach": ("count",),
    "set_quota": API_NAMES,
    "restart_driver": ("state",),
}

MULTIPLIERS: Mapping[str, tuple[str, ...]] = {
    "add_instance": ("attached", "published"),
    "add_network_interface": ("count",),
    "remove_network_interface": ("count",),
}
"""The arguments of each verb that accept a count, which expands into IDs or repeated requests."""

_Count = Annotated[int, Integer(0, MAX_COUNT)]
_Arguments = dict[str, Any]
_Calls = Iterator[tuple[str, _Arguments]]


def expand(verb: str, arguments: _Arguments) -> _Calls:
    """Yield the verb and arguments of each call that a step makes. Raises InvalidInput."""
    if verb in _EXPANSIONS:
        yield from _EXPANSIONS[verb](verb, dict(arguments))
    else:
        yield verb, arguments


def with_small_counts(verb: str, arguments: _Arguments) -> _Arguments:
    """Return the arguments with each count in MULTIPLIERS reduced to at most 1.

    Validation uses the result, so that it does not have to expand a large count. The reduced
    arguments are valid if the original arguments are. Raises InvalidInput for an invalid count.
    """
    return arguments | {
        key: str(min(validate(_Count, arguments[key], key), 1))
        for key in MULTIPLIERS.get(verb, ())
        if key in arguments and (key == "count" or is_count(arguments[key]))
    }


def is_count(value: object) -> bool:
    """Return whether an argument that takes a count or IDs must be read as a count."""
    return isinstance(value, str) and not is_single_name(value)


def count_of(arguments: Mapping[str, Any], key: str = "count") -> int | None:
    return validate(_Count, arguments[key], key) if key in arguments else None


def _attach_or_detach(verb: str, arguments: _Arguments) -> _Calls:
    if ("disk" in arguments) == (count_of(arguments) is not None):
        raise InvalidInput((), "exactly one of disk and count is required")
    # `mockdriver.play` applies `count`: it picks the disks and sends one request for each.
    arguments.pop("count", None)
    yield verb, arguments


def _network_interfaces(verb: str, arguments: _Arguments) -> _Calls:
    count = count_of(arguments)
    if count is None:
        yield verb, arguments
    else:
        for done in range(0, count, MAX_INTERFACES_PER_REQUEST):
            yield verb, arguments | {"count": min(MAX_INTERFACES_PER_REQUEST, count - done)}


def _add_instance(verb: str, arguments: _Arguments) -> _Calls:
    # The player needs the IDs of the disks, so it does not leave their counts to the server.
    for key in MULTIPLIERS[verb]:
        if is_count(arguments.get(key)):
            count = validate(_Count, arguments[key], key)
            arguments[key] = [f"{arguments.get('id')}-{key}-{n + 1}" for n in range(count)]
    yield verb, arguments


def _set_quota(verb: str, arguments: _Arguments) -> _Calls:
    if "api" in arguments:
        yield verb, arguments | {"api": validate(ApiName, arguments["api"], "api")}
    else:
        for api, quota in validate(Quotas, arguments).items():
            yield verb, {"api": api, "quota": quota.model_dump(exclude_defaults=True)}


def _release(verb: str, arguments: _Arguments) -> _Calls:
    yield verb, arguments
    if not arguments:
        yield "release_barrier", {}


def _calls(verb: str, arguments: _Arguments) -> _Calls:
    yield verb, arguments
    # The first call checks the order. A second call, without `in_this_order`, counts the matches.
    if "in_this_order" in arguments:
        yield verb, {key: value for key, value in arguments.items() if key != "in_this_order"}


def _restart_driver(verb: str, arguments: _Arguments) -> _Calls:
    if validate(Literal["keep", "lose"], arguments.pop("state", "keep"), "state") == "lose":
        yield "reset", arguments | {"parts": ["cloud", "driver", "faults", "journal"]}
    else:
        yield verb, arguments


_EXPANSIONS: Mapping[str, Callable[[str, _Arguments], _Calls]] = {
    "attach": _attach_or_detach,
    "detach": _attach_or_detach,
    "add_network_interface": _network_interfaces,
    "remove_network_interface": _network_interfaces,
    "add_instance": _add_instance,
    "set_quota": _set_quota,
    "release": _release,
    "calls": _calls,
    "restart_driver": _restart_driver,
}
