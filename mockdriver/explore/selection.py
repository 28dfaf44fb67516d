"""Parses the names of RPCs, kinds and injections that select the runs of an exploration.

Each function raises ValueError for a text that is not allowed.
"""

from __future__ import annotations

import fnmatch
import re
from collections.abc import Mapping, Sequence

from mockdriver.explore.kinds import KINDS, Injection, Kind, custom_kind, held_kinds
from mockdriver.explore.rpcs import EXPLORED_RPCS, RPCS
from mockdriver.message_text import quoted
from mockdriver.validation.errors import not_allowed, unknown_name

_ACTION_NAME = re.compile(r"[A-Za-z0-9][A-Za-z0-9_+-]{0,62}")
"""A name must need no quoting in a shell, and be safe as part of a directory name."""
_NAME_SYNTAX = 'a name of at most 63 letters, digits, "-", "_" and "+"'

_CUSTOM_FAULT = re.compile(r"([A-Za-z0-9][A-Za-z0-9._/-]{0,149}):([1-9][0-9]{0,8}):([^\s:]+)")


def rpc_pattern(text: str) -> str:
    if not fnmatch.filter(EXPLORED_RPCS, text):
        raise ValueError(unknown_name("RPC", text, EXPLORED_RPCS))
    return text


def parse_actions(texts: Sequence[str]) -> dict[str, str]:
    """Parse NAME=COMMAND texts. Return the commands by name."""
    actions: dict[str, str] = {}
    taken = set(KINDS)
    for text in texts:
        name, _, command = text.partition("=")
        if not _ACTION_NAME.fullmatch(name) or not command.strip():
            raise ValueError(not_allowed(text, f"NAME=COMMAND, with {_NAME_SYNTAX}"))
        names = {name, *(kind.name for kind in held_kinds(name, command))}
        if clashes := names & taken:
            raise ValueError(f"{quoted(min(clashes))} is already a kind; choose another name")
        taken |= names
        actions[name] = command
    return actions


def parse_custom(text: str, kinds: Mapping[str, Kind]) -> Injection | None:
    """Parse the name of a custom fault. Return None if its kind is not one of `kinds`."""
    if not (match := _CUSTOM_FAULT.fullmatch(text)):
        expected = 'TARGET:POSITION:KIND, with a target of at most 150 letters, digits and "._/-"'
        raise ValueError(not_allowed(text, expected))
    kind = kinds.get(match[3])
    return Injection(match[1], int(match[2]), kind) if kind and kind.is_custom else None


class Catalog:
    """The built-in kinds, and those that the user's actions and custom kinds define."""

    def __init__(self, actions: Mapping[str, str], custom_names: Sequence[str]) -> None:
        self._variants = {name: held_kinds(name, command) for name, command in actions.items()}
        self.added = [kind for kinds in self._variants.values() for kind in kinds]
        taken = {*KINDS, *actions, *(kind.name for kind in self.added)}
        for name in dict.fromkeys(custom_names):
            if not _ACTION_NAME.fullmatch(name):
                raise ValueError(not_allowed(name, _NAME_SYNTAX))
            if name in taken:
                raise ValueError(f"{quoted(name)} is already a kind; choose another name")
            self.added.append(custom_kind(name))
        self._kinds = {**KINDS, **{kind.name: kind for kind in self.added}}

    def kinds(self, names: Sequence[str]) -> list[Kind]:
        """Return the named kinds. The name of an action stands for its three variants."""
        return [kind for name in names for kind in self._variants.get(name) or [self._kind(name)]]

    def injections(self, texts: Sequence[str]) -> list[Injection]:
        return [self._injection(text) for text in texts]

    def _kind(self, name: str) -> Kind:
        if name not in self._kinds:
            raise ValueError(unknown_name("kind", name, self._kinds))
        return self._kinds[name]

    def _injection(self, text: str) -> Injection:
        if _CUSTOM_FAULT.fullmatch(text) and (custom := parse_custom(text, self._kinds)):
            return custom
        match text.split(":"):
            case [rpc, position, name] if (
                rpc in EXPLORED_RPCS and position.isdecimal() and 0 < int(position) < 2**31 - 3
            ):
                kind = self._kind(name)
                # An error can be injected into any RPC, even one for which it is not planned.
                allowed = RPCS if kind.is_error else kind.rpcs
                if rpc not in allowed:
                    raise ValueError(f"{quoted(text)}: {name} applies only to {', '.join(allowed)}")
                return Injection(rpc, int(position), kind)
        expected = "RPC:POSITION:KIND as the report prints it, such as CreateVolume:1:timeout"
        raise ValueError(not_allowed(text, expected))
