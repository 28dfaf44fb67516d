"""Flattens the published definition of an API and our compiled proto into comparable facts.

A fact maps an element, such as `message X field y`, to a string that describes it. One function can
then compare the two sets in both directions.
"""

from __future__ import annotations

import json
from collections.abc import Iterator
from pathlib import Path
from typing import Any

from google.protobuf.descriptor import (
    Descriptor,
    EnumDescriptor,
    FieldDescriptor,
    FileDescriptor,
    ServiceDescriptor,
)
from google.protobuf.descriptor_pb2 import DescriptorProto, EnumDescriptorProto, FileDescriptorProto
from google.protobuf.message import Message

FACTS_DIRECTORY = Path(__file__).parent.parent / "facts"
# Maps each protobuf field type to its name in a .proto file: TYPE_INT64 becomes "int64".
TYPE_NAMES = {
    getattr(FieldDescriptor, name): name.removeprefix("TYPE_").lower()
    for name in dir(FieldDescriptor)
    if name.startswith("TYPE_")
}

Facts = dict[str, str]


def differences(published: Facts, compiled: Facts) -> list[str]:
    """Return a line for each fact that is missing, unexpected or different."""
    lines = []
    for path in sorted(published.keys() | compiled.keys()):
        expected, actual = published.get(path, "nothing"), compiled.get(path, "nothing")
        if expected != actual:
            lines.append(f"{path}: published {expected}, compiled {actual}")
    return lines


# --------------------------------------------------------------------------------- published facts


def load_document() -> dict[str, Any]:
    """Return the published definition of CSI 1.14.0, parsed from its JSON file in tests/facts."""
    text = (FACTS_DIRECTORY / "csi-v1.14.0.json").read_text(encoding="utf-8")
    return json.loads(text)  # type: ignore[no-any-return]


def published_facts(document: dict[str, Any]) -> Facts:
    """Convert the published definition, as `load_document` returns it, to facts."""
    return dict(_published(document))


def _published(document: dict[str, Any]) -> Iterator[tuple[str, str]]:
    for key in ("syntax", "package", "file"):
        if key in document:
            yield key, document[key]
    for name in document.get("imports", ()):
        yield f"import {name}", "imported"
    for extension in document.get("extensions", ()):
        path = f"extension {extension['extends']} {extension['name']}"
        yield path, f"{extension['number']} {extension['type']}"
    for enum, numbers in document.get("reserved_enum_numbers", {}).items():
        for number in numbers:
            yield f"enum {enum} reserved {number}-{number}", "reserved"
    yield from _published_services(document["services"])
    yield from _published_messages(document["messages"])
    yield from _published_enums(document["enums"])


def _published_services(services: dict[str, Any]) -> Iterator[tuple[str, str]]:
    for service, facts in services.items():
        yield f"service {service}", "present"
        yield from _published_options(f"service {service}", facts)
        for method in facts["methods"]:
            path = f"service {service} method {method['name']}"
            yield path, _method_text(**{key: method.get(key) for key in METHOD_KEYS})
            yield from _published_options(path, method)


def _published_messages(messages: dict[str, Any]) -> Iterator[tuple[str, str]]:
    for message, facts in messages.items():
        yield f"message {message}", "present"
        yield from _published_options(f"message {message}", facts)
        for numbers in facts.get("reserved", ()):
            yield f"message {message} reserved {numbers}", "reserved"
        for field in facts["fields"]:
            path = f"message {message} field {field['name']}"
            yield path, _field_text(field["number"], field["type"], field.get("oneof"))
            yield from _published_options(path, field)


def _published_enums(enums: dict[str, Any]) -> Iterator[tuple[str, str]]:
    for enum, values in enums.items():
        yield f"enum {enum}", "present"
        for value in values:
            path = f"enum {enum} value {value['name']}"
            yield path, str(value["number"])
            yield from _published_options(path, value)


def _published_options(path: str, facts: dict[str, Any]) -> Iterator[tuple[str, str]]:
    for option in facts.get("options", ()):
        yield f"{path} option {option}", "True"


# ---------------------------------------------------------------------------------- compiled facts


def compiled_facts(file: FileDescriptor) -> Facts:
    """Flatten everything that a compiled file declares."""
    return dict(_compiled(file))


def _compiled(file: FileDescriptor) -> Iterator[tuple[str, str]]:
    proto = FileDescriptorProto()
    file.CopyToProto(proto)
    yield "syntax", proto.syntax
    yield "package", file.package
    yield "file", file.name
    for name in proto.dependency:
        yield f"import {name}", "imported"
    yield from _compiled_options("file", file.GetOptions())
    for extension in file.extensions_by_name.values():
        extended = extension.containing_type
        assert extended is not None
        path = f"extension {extended.full_name} {extension.name}"
        yield path, f"{extension.number} {_type_name(extension)}"
    for service in file.services_by_name.values():
        yield from _compiled_service(service)
    for enum in file.enum_types_by_name.values():
        yield from _compiled_enum(enum)
    for message in file.message_types_by_name.values():
        yield from _compiled_message(message)


def _compiled_service(service: ServiceDescriptor) -> Iterator[tuple[str, str]]:
    yield f"service {service.full_name}", "present"
    yield from _compiled_options(f"service {service.full_name}", service.GetOptions())
    for method in service.methods:
        path = f"service {service.full_name} method {method.name}"
        yield (
            path,
            _method_text(
                input=method.input_type.full_name,
                output=method.output_type.full_name,
                client_streaming=method.client_streaming,
                server_streaming=method.server_streaming,
            ),
        )
        yield from _compiled_options(path, method.GetOptions())


def _compiled_enum(enum: EnumDescriptor) -> Iterator[tuple[str, str]]:
    proto = EnumDescriptorProto()
    enum.CopyToProto(proto)
    yield f"enum {enum.full_name}", "present"
    yield from _compiled_options(f"enum {enum.full_name}", enum.GetOptions())
    for numbers in proto.reserved_range:
        yield f"enum {enum.full_name} reserved {numbers.start}-{numbers.end}", "reserved"
    for name in proto.reserved_name:
        yield f"enum {enum.full_name} reserved {name}", "reserved"
    for value in enum.values:
        path = f"enum {enum.full_name} value {value.name}"
        yield path, str(value.number)
        yield from _compiled_options(path, value.GetOptions())


def _compiled_message(message: Descriptor) -> Iterator[tuple[str, str]]:
    proto = DescriptorProto()
    message.CopyToProto(proto)
    yield f"message {message.full_name}", "present"
    yield from _compiled_options(f"message {message.full_name}", message.GetOptions())
    for numbers in proto.reserved_range:
        # A message's reserved range excludes its end, whereas an enum's includes it.
        yield f"message {message.full_name} reserved {numbers.start}-{numbers.end - 1}", "reserved"
    for name in proto.reserved_name:
        yield f"message {message.full_name} reserved {name}", "reserved"
    for field in message.fields:
        path = f"message {message.full_name} field {field.name}"
        oneof = field.containing_oneof.name if field.containing_oneof else None
        yield path, _field_text(field.number, _type_name(field), oneof)
        yield from _compiled_options(path, field.GetOptions())
    for enum in message.enum_types:
        yield from _compiled_enum(enum)
    for nested in message.nested_types:
        if not nested.GetOptions().map_entry:  # the map field already describes its entry type
            yield from _compiled_message(nested)


def _compiled_options(path: str, options: Message) -> Iterator[tuple[str, str]]:
    for option, value in options.ListFields():
        yield f"{path} option {option.name}", str(value)


def _type_name(field: FieldDescriptor) -> str:
    kind = field.message_type or field.enum_type
    if field.message_type is not None and field.message_type.GetOptions().map_entry:
        key, value = (field.message_type.fields_by_name[name] for name in ("key", "value"))
        return f"map<{_type_name(key)}, {_type_name(value)}>"
    name = kind.full_name if kind is not None else TYPE_NAMES[field.type]
    return f"repeated {name}" if field.is_repeated else name


# -------------------------------------------------------------------------------- shared formatting

METHOD_KEYS = ("input", "output", "client_streaming", "server_streaming")


def _method_text(**facts: Any) -> str:
    request = f"{'stream ' if facts['client_streaming'] else ''}{facts['input']}"
    response = f"{'stream ' if facts['server_streaming'] else ''}{facts['output']}"
    return f"{request} -> {response}"


def _field_text(number: int, type_name: str, oneof: str | None) -> str:
    return f"{number} {type_name}" + (f" in oneof {oneof}" if oneof else "")
