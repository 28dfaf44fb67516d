"""How a provider's real driver reads StorageClass parameters, as written in a provider file."""

from __future__ import annotations

from typing import Literal

from pydantic import Field

from mockdriver.validation.models import Model

ValueKind = Literal["string", "integer", "quantity", "boolean", "tag", "disk_type"]
ValueRule = ValueKind | tuple[str, ...]
"""A kind of value, or a list of the allowed values."""


# Some values of the disk type parameter do not name one type. They make the driver choose among
# candidate types, each of which is given by another StorageClass parameter.
class TypeChoice(Model):
    """A disk type name that stands for several types, which other parameters name."""

    defaults: dict[str, str]
    """The default of each of those parameters, in order of preference."""
    preference: str
    """The parameter whose value is the parameter to try first."""


# The `parameters` section of a provider file. "Key" means the name of a StorageClass parameter or,
# in the `mutable` fields, of a VolumeAttributesClass parameter.
class ParameterRules(Model):
    """Keys are lowercase, except in `mutable`. In `known` and `mutable`, `*` is a wildcard."""

    known: tuple[str, ...] = ()
    """The keys that `driver.reject_unknown_parameters` accepts besides the scenario's own."""
    type_aliases: tuple[str, ...] = ()
    """Other keys that select the disk type."""
    lowercase_values: bool = False
    """Whether the disk type and `regional_parameters` are case-insensitive."""
    type_lists: dict[str, tuple[str, ...]] | None = None
    """If set, the disk type is a comma-separated fallback list, or the name of one of these lists.
    The list named "" is the default."""
    type_choices: dict[str, TypeChoice] = Field(default_factory=dict)
    zones: str | None = None
    """The key of a comma-separated list of zones."""
    max_attachments: str | None = None
    """The key for the number of nodes that a disk can be attached to."""
    multi_attach: str | None = None
    """The key that lets a disk be attached to several nodes."""
    mutable: dict[str, ValueRule] = Field(default_factory=dict)
    """The keys of `mutable_parameters` and their values."""
    mutable_ignores_case: bool = False
    mutable_disk_types: dict[str, tuple[str, ...]] = Field(default_factory=dict)
    """The disk types that a mutable key applies to, for `driver.reject_unknown_parameters`."""
