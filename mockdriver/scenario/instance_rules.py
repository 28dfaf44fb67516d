"""The rules that derive an instance type's limits from its name, as written in a provider file."""

from __future__ import annotations

import re
from collections.abc import Mapping

from pydantic import Field

from mockdriver.scenario.cloud_model import InstanceTypeModel, Slots
from mockdriver.validation.models import Model

BySize = Slots | dict[int, Slots]
"""A number that can depend on the size in an instance type's name.

It is either one number for all sizes, or a mapping whose keys are upper bounds on the size. For
example, `{4: 8, 16: 32}` gives 8 for sizes up to 4, and 32 for sizes up to 16. The entry with the
largest key also applies to all larger sizes.
"""


# A provider's `instance_names` pattern splits an instance type's name into a family, a size and a
# variant. A rule gives the attachment limits of the types whose family and variant it matches.
class InstanceRule(Model):
    """The attachment limits of the instance types that match `family` and `variant`.

    Patterns are case-insensitive regular expressions.
    """

    family: str
    """A pattern for the `family` part of the name."""
    variant: str = ".*"
    """A pattern for the `variant` part of the name."""
    slots: BySize
    local_disks: BySize = 0
    dedicated: bool = False
    """Whether network interfaces use no slots, even if they do on the provider's other types."""
    disk_types: tuple[str, ...] = ()
    """The disk types that can be attached. Each may use all of the slots. Default: all types."""
    lower_limits: dict[str, BySize] = Field(default_factory=dict)
    """The disk types that may use fewer slots, by the part of their name before the first `-`."""

    def matches(self, parts: Mapping[str, str]) -> bool:
        """Return whether the rule covers a name, given its `family`, `size` and `variant`."""
        return bool(
            re.fullmatch(self.family, parts["family"], re.IGNORECASE)
            and re.fullmatch(self.variant, parts["variant"], re.IGNORECASE)
        )

    def instance_type(self, size: int) -> InstanceTypeModel:
        slots = _for_size(self.slots, size)
        type_ = InstanceTypeModel.model_construct(
            slots=slots,
            local_disks=_for_size(self.local_disks, size),
            disk_types={
                name: _for_size(self.lower_limits.get(name.partition("-")[0], slots), size)
                for name in self.disk_types
            },
        )
        dedicated = {"network_interfaces_share_slots": False} if self.dedicated else {}
        return type_.model_copy(update=dedicated)


def _for_size(figures: BySize, size: int) -> int:
    if isinstance(figures, int):
        return figures
    return figures[min((largest for largest in figures if size <= largest), default=max(figures))]
