"""Resolves the name of a real instance type when it is first used."""

from __future__ import annotations

import json
import re
from collections.abc import Iterator
from dataclasses import replace
from typing import NamedTuple

from mockdriver.cloud import InstanceType
from mockdriver.cloud.store import Store
from mockdriver.message_text import quoted
from mockdriver.scenario.cloud_model import MAX_SLOTS, InstanceTypeModel
from mockdriver.scenario.codec import differences, record
from mockdriver.scenario.provider_model import provider
from mockdriver.scenario.providers import FILES
from mockdriver.validation.errors import NOTICE, WARNING, Message, UnknownName, unknown_name_error


class Resolved(NamedTuple):
    """The result of `resolve`.

    `type` is the instance type to add to the cloud, or None if there is nothing to add. `notice`
    is set if none of the provider's rules covers the name, so the type got the default slot limit.
    """

    type: InstanceType | None = None
    notice: str = ""


def resolve(store: Store, name: str | None) -> Resolved:
    """Derive an instance type from its name and the provider's rules, unless the cloud has it."""
    profile = provider(store.region.provider)
    # The cloud starts with every type that the provider file lists. If one of those is missing, a
    # user removed it, so do not add it again.
    if name is None or name in store.instance_types or name in profile.cloud.instance_types:
        return Resolved()
    if profile.type_by_rule(name) is not None:
        type_ = record(InstanceType, profile.instance_type(name), name=name)
        accepted = {key: n for key, n in type_.disk_types.items() if key in store.disk_types}
        return Resolved(replace(type_, disk_types=accepted))
    if profile.default_slots is None or profile.name_parts(name) is None:
        return Resolved()
    slots = profile.default_slots
    return Resolved(
        record(InstanceType, profile.slot_rules, name=name, slots=slots),
        (
            f"no {store.region.provider} rule covers instance type {quoted(name)}, so it gets the "
            f"real driver's default of {slots} slots; {_how_to_define(name, slots)}"
        ),
    )


def definition_warnings(
    store: Store, name: str, declared: InstanceTypeModel, *, is_for_later: bool = True
) -> Iterator[Message]:
    """Yield the ways in which a definition misses the real type.

    `is_for_later` says that the type is meant for instances that do not exist yet.
    """
    profile, key = provider(store.region.provider), "network_interfaces_share_slots"
    if text := lost_limit_warning(store.region.provider, name, declared):
        yield Message("", text, WARNING)
    elif key not in declared.model_fields_set:
        real, defined = profile.instance_type(name), profile.instance_type(name, declared)
        if defined.network_interfaces_share_slots and not real.network_interfaces_share_slots:
            yield Message(
                key,
                "defaults to true in a type that you define, but the real type has false",
                NOTICE,
            )
    if (
        profile.instance_names
        and not store.type_users(name)
        and (usual := usual_spelling(store, name))
    ):
        # Instances that name this type in another letter case ignore the definition.
        is_ignored = name.lower() == usual.lower() and store.type_users(usual)
        severity = WARNING if is_ignored and not is_for_later else NOTICE
        yield Message("", f"this defines a new type, and does not change {quoted(usual)}", severity)


def lower_disk_limits(type_: InstanceType) -> Iterator[Message]:
    """Point out the disk types that cannot use all of a changed number of slots."""
    slots = MAX_SLOTS if type_.slots is None else type_.slots
    if lower := [f"{name} to {n}" for name, n in type_.disk_types.items() if 0 < n < slots]:
        yield Message("slots", f"disk_types still limits {', '.join(lower)}", NOTICE)


def lost_limit_warning(provider_name: str, name: str, declared: InstanceTypeModel) -> str:
    """Return a warning if a definition without `slots` removes a real type's limit, or else ""."""
    profile = provider(provider_name)
    if "slots" in declared.model_fields_set or name in profile.cloud.instance_types:
        return ""
    if profile.type_by_rule(name) is None:
        return ""
    real = record(InstanceType, profile.instance_type(name), name=name)
    lost = differences(real, profile.slot_rules, InstanceTypeModel)
    keys = {key: value for key, value in lost.items() if key not in declared.model_fields_set}
    flow_yaml = json.dumps(keys)[1:-1].replace('"', "")
    return (
        f"this definition replaces the real type {quoted(name)}, so the type has no volume limit; "
        f"to inherit the real limit, add `{flow_yaml}`"
    )


def unknown_type_error(store: Store, name: str) -> str | UnknownName:
    """Return the error for an instance type that the cloud lacks and `resolve` cannot derive.

    A name in the provider's format gets no spelling suggestion, because a type with a similar name
    can have a very different attachment limit.
    """
    profile = provider(store.region.provider)
    known = [type_.name for type_ in store.instance_types]
    if spelling := usual_spelling(store, name):
        return f"unknown instance type {quoted(name)}, did you mean {quoted(spelling)}?"
    if profile.name_parts(name) is None or name in profile.cloud.instance_types:
        return replace(unknown_name_error("instance type", name, known), hint=_hint(store, name))
    return (
        f"unknown instance type {quoted(name)}, and the real {store.region.provider} driver has no "
        f"default limit; {_how_to_define(name, '<limit>')}"
    )


def usual_spelling(store: Store, name: str) -> str | None:
    """Return a type whose name differs only in letter case and separators, such as `M5 large`."""
    words = _words(name)
    for type_ in store.instance_types:
        if type_.name != name and _words(type_.name.lower()) == _words(name.lower()):
            return type_.name
    profile = provider(store.region.provider)
    candidates = (
        name.strip().lower(),
        f"{'-'.join(words[:-1])}.{words[-1]}".lower(),  # m7i-flex.large
        f"{words[0]}.{'-'.join(words[1:])}".lower(),  # m7i.metal-24xl
        "-".join(words).lower(),  # n2-standard-4
        "_".join(words),  # Standard_D4s_v3
        "_".join(["Standard", *words]),
    )
    return (
        None if profile.type_by_rule(name) else next(filter(profile.type_by_rule, candidates), None)
    )


def _words(name: str) -> list[str]:
    return re.split(r"[\s._-]+", name.strip())


def _hint(store: Store, name: str) -> str:
    hint = "define it in the cloud's `instance_types`"
    for other in sorted(FILES.keys() - {store.region.provider}):
        if name in provider(other).cloud.instance_types or provider(other).type_by_rule(name):
            return f"{hint}, or set `provider: {other}` in `cloud` to use the real type"
    return hint


def _how_to_define(name: str, slots: int | str) -> str:
    return f"to define the type, add `instance_types: {{{name}: {{slots: {slots}}}}}` to `cloud`"
