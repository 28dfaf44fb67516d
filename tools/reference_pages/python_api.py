"""The Python API's reference, from its signatures and docstrings.

It reads the source, because the docstrings of attributes do not exist at run time.
"""

from __future__ import annotations

import ast
import inspect
import re
import textwrap
from collections.abc import Iterator
from itertools import zip_longest
from typing import Any

from mockdriver import client, pytest_plugin, testing
from mockdriver.client import control_client, faults, rpc

_FIRST = (pytest_plugin.mockdriver, pytest_plugin.mockdriver_factory, testing.start, testing.Driver)
_REACHED_THROUGH_ATTRIBUTES = (
    control_client.Cloud,
    control_client.Attaching,
    control_client.Detaching,
    control_client.Clock,
    faults.Faults,
    rpc.Rpc,
)
_INTRODUCTION = """\
# Python API

This page lists the pytest fixtures, and the API of `mockdriver.testing` and `mockdriver.client`.
Start with [Driver](#driver). The [fixture reference](fixtures.md) explains how to use them in a
suite. `Cloud`, `Faults` and `Clock` also have each RPC of their
[control API service](control-api.md), as an [Rpc](#rpc).
"""


def render() -> str:
    """Return the text of the page."""
    exported = [getattr(module, name) for module in (testing, client) for name in module.__all__]
    functions = filter(inspect.isfunction, exported)
    classes = [*filter(inspect.isclass, exported), *_REACHED_THROUGH_ATTRIBUTES]
    classes.sort(key=lambda cls: (issubclass(cls, Exception), cls.__name__))
    items = dict.fromkeys([*_FIRST, *functions, *classes])
    return "\n".join([_INTRODUCTION, *map(_section, items)])


def _section(item: Any) -> str:
    node = _definition(item)
    paragraphs = [f"## {node.name}", _usage(item, node), ast.get_docstring(node)]
    if inspect.isclass(item) and (members := _members(item)):
        rows = [f"| `{_cell(usage)}` | {_cell(text)} |" for usage, text in members]
        paragraphs.append("\n".join(["| Member | Description |", "|---|---|", *rows]))
    return "\n\n".join(filter(None, paragraphs)) + "\n"


def _definition(item: Any) -> ast.ClassDef | ast.FunctionDef:
    """Parse a class or function. A default such as `DEADLINE_SECONDS` is replaced by its value."""
    [node] = ast.parse(textwrap.dedent(inspect.getsource(item))).body
    for child in ast.walk(node):
        if isinstance(child, ast.Name) and child.id.isupper():
            value = getattr(inspect.getmodule(item), child.id, None)
            if isinstance(value, str | int | float):
                child.id = repr(value)
    assert isinstance(node, ast.ClassDef | ast.FunctionDef)
    return node


def _usage(item: Any, node: ast.ClassDef | ast.FunctionDef) -> str:
    """Return where to import a class or function from, and its signature."""
    if item.__module__ == pytest_plugin.__name__:
        return "A pytest fixture."
    modules = [module.__name__ for module in (testing, client) if node.name in module.__all__]
    prefix = f"{modules[0]}." if modules else ""
    if isinstance(node, ast.FunctionDef):
        return f"`{prefix}{_signature(node)}`"
    if issubclass(item, Exception | dict):  # A TypedDict also has the keys of its bases.
        return f"`{prefix}{node.name}({', '.join(map(ast.unparse, node.bases))})`"
    return f"`{prefix}{node.name}`" if prefix else ""


def _members(cls: type) -> list[tuple[str, str]]:
    """Return the usage and docstring of each public member, including inherited ones."""
    members: dict[str, tuple[str, str]] = {}
    for base in cls.__mro__:
        is_generated_service = base is not cls and base.__module__.endswith("_rpcs")
        if base.__module__.startswith("mockdriver.") and not is_generated_service:
            for usage, text in _declarations(_definition(base).body, cls.__name__):
                members.setdefault(re.split(r"\W", usage)[0], (usage, text))
    return [member for name, member in members.items() if not name.startswith("_")]


def _declarations(body: list[ast.stmt], class_name: str = "") -> Iterator[tuple[str, str]]:
    """Yield the usage and docstring of the members in a class, or in its `__init__` method."""
    for node, following in zip_longest(body, body[1:]):
        match node:
            case ast.FunctionDef(name="__init__"):
                if text := ast.get_docstring(node):
                    yield f"{class_name}({_parameters(node)})", text
                for usage, text in _declarations(node.body):
                    if usage.startswith("self."):
                        yield usage.removeprefix("self."), text
            case ast.FunctionDef():
                yield _signature(node), ast.get_docstring(node) or ""
            case ast.AnnAssign(target=target, annotation=annotation):
                yield f"{ast.unparse(target)}: {ast.unparse(annotation)}", _string(following)
            case ast.Assign(targets=[ast.Name() | ast.Attribute() as target]):
                yield ast.unparse(target), _string(following)


def _signature(node: ast.FunctionDef) -> str:
    result = ast.unparse(node.returns) if node.returns else "None"
    if any(ast.unparse(decorator).endswith("property") for decorator in node.decorator_list):
        return f"{node.name}: {result}"
    return f"{node.name}({_parameters(node)}) -> {result}".removesuffix(" -> None")


def _parameters(node: ast.FunctionDef) -> str:
    return re.sub(r"^(self|cls)\b(, )?", "", ast.unparse(node.args))


def _string(node: ast.stmt | None) -> str:
    """Return the text of a statement that is only a string, such as an attribute's docstring."""
    match node:
        case ast.Expr(value=ast.Constant(value=str(text))):
            return text
    return ""


def _cell(text: str) -> str:
    return " ".join(text.split()).replace("|", r"\|")
