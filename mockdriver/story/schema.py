"""The JSON Schema of scenario files, for completion and validation in editors.

pydantic generates it, except for control API steps, which come from the protobuf descriptors.
"""

from __future__ import annotations

import ast
import inspect
from itertools import pairwise
from typing import Any

from google.protobuf.descriptor import FieldDescriptor
from pydantic.json_schema import GenerateJsonSchema, models_json_schema
from pydantic_core.core_schema import ModelSchema

from mockdriver.descriptors import is_repeated
from mockdriver.scenario.cloud_model import QuotaModel
from mockdriver.scenario.model import ScenarioModel
from mockdriver.story.control_verbs import CONTROL_VERBS, RPCS, arguments_of, forms_of
from mockdriver.story.model import CO_VERBS, Expect, StoryFault
from mockdriver.story.reader import FAULT_VERBS, VERBS
from mockdriver.story.shorthands import EXTRA_ARGUMENTS
from mockdriver.validation.keys import EXTENSION_PREFIX
from mockdriver.validation.models import Model
from mockdriver.validation.proto_scalars import is_size

DIALECT = GenerateJsonSchema.schema_dialect

_TYPES = {
    FieldDescriptor.CPPTYPE_BOOL: "boolean",
    FieldDescriptor.CPPTYPE_INT32: "integer",
    FieldDescriptor.CPPTYPE_INT64: "integer",
    FieldDescriptor.CPPTYPE_DOUBLE: "number",
}

_STEP_NAME = {
    "type": "string",
    "description": "A name for the step in reports, and for the `after` argument of later steps.",
}


def json_schema() -> dict[str, Any]:
    """Return the schema. It covers keys and types, but not cross-references."""
    models: list[type[Model]] = [ScenarioModel, Expect, StoryFault, *CO_VERBS.values()]
    _, schema = models_json_schema(
        [(model, "validation") for model in models], schema_generator=_WithDescriptions
    )
    definitions = schema["$defs"] | {"Step": _step()}
    for definition in definitions.values():
        if definition.get("additionalProperties") is False:
            definition["patternProperties"] = {f"^{EXTENSION_PREFIX}": {}}
    root = definitions.pop(ScenarioModel.__name__) | {"title": "mockdriver scenario"}
    root["properties"]["story"] |= {"type": "array", "items": {"$ref": "#/$defs/Step"}}
    return {"$schema": DIALECT, **root, "$defs": definitions}


class _WithDescriptions(GenerateJsonSchema):
    """Describes each key with its attribute docstring.

    pydantic's `use_attribute_docstrings` would parse the models' source at every startup.
    Avoiding that saves 15% of the CPU time until `serve` is ready.
    """

    def model_schema(self, schema: ModelSchema) -> dict[str, Any]:
        result, model = super().model_schema(schema), schema["cls"]
        docstrings = _attribute_docstrings(model)
        for name, field in model.model_fields.items():
            if name in docstrings:
                result["properties"][field.alias or name]["description"] = docstrings[name]
        return result


def _attribute_docstrings(model: type[Model]) -> dict[str, str]:
    docstrings = {}
    for base in reversed(model.__mro__[: model.__mro__.index(Model)]):
        [definition] = ast.parse(inspect.getsource(base)).body
        assert isinstance(definition, ast.ClassDef)
        for statements in pairwise(definition.body):
            match statements:
                case ast.AnnAssign(ast.Name(name)), ast.Expr(ast.Constant(str(text))):
                    docstrings[name] = inspect.cleandoc(text)
    return docstrings


def _step() -> dict[str, Any]:
    verbs = {verb: _reference(model) for verb, model in CO_VERBS.items()}
    for verb in CONTROL_VERBS:
        verbs[verb] = _reference(StoryFault) if verb in FAULT_VERBS else _request(verb)
    return {
        "type": "object",
        "properties": {**verbs, "name": _STEP_NAME, "expect": _reference(Expect)},
        "additionalProperties": False,
        "oneOf": [{"required": [verb]} for verb in VERBS],
    }


def _reference(model: type[Model]) -> dict[str, Any]:
    return {"$ref": f"#/$defs/{model.__name__}"}


def _request(verb: str) -> dict[str, Any]:
    """Return the schema of a control API verb's arguments.

    They can be a mapping or null. A verb with only one argument also accepts the bare value.
    """
    arguments = arguments_of(verb)
    properties = {name: _field(field) for name, field in arguments.items()}
    extra_schema = _reference(QuotaModel) if verb == "set_quota" else {}
    properties |= dict.fromkeys(EXTRA_ARGUMENTS.get(verb, ()), extra_schema)
    rpc = RPCS[forms_of(verb)[0].rpc]
    others: list[dict[str, Any]] = [{"type": "null"}]
    if len(arguments) == 1:
        others += properties.values()
    return {
        "description": f"Calls {rpc.containing_service.name}.{rpc.name} in the control API.",
        "anyOf": [
            {
                "type": "object",
                "properties": properties,
                "additionalProperties": False,
            },
            *others,
        ],
    }


def _field(field: FieldDescriptor) -> dict[str, Any]:
    if field.name == "after":
        return {"type": ["integer", "string"]}
    if is_repeated(field) or field.message_type is not None or is_size(field):
        return {}
    return {"type": _TYPES[field.cpp_type]} if field.cpp_type in _TYPES else {}
