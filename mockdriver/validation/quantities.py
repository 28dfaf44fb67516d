"""Integers in YAML notation, and sizes as Kubernetes quantities.

Each parser returns input that it does not recognize unchanged, for the caller to validate.
"""

from __future__ import annotations

import re
from fractions import Fraction

from mockdriver.validation.errors import not_allowed

_NUMBER = r"[-+]?(?:[0-9]{1,30}(?:\.[0-9]{0,30})?|\.[0-9]{1,30})"
_EXPONENT = re.compile(rf"{_NUMBER}[eE][-+]?[0-9]{{1,2}}")
_OTHER_BASE = re.compile(r"0x[0-9a-fA-F]{1,16}|0o[0-7]{1,22}")
_UNITS = {
    prefix + suffix: base**power
    for prefixes, suffix, base in (("kMGTPE", "", 1000), ("KMGTPE", "i", 1024))
    for power, prefix in enumerate(prefixes, 1)
}
QUANTITY_PATTERN = rf"^({_NUMBER}) ?({'|'.join(_UNITS)})B?$"


def parse_integer(value: object) -> object:
    """Read `0x1f`, `0o17` and `1e+06`, which is how Helm prints large integers."""
    if isinstance(value, str) and not value.isdigit():
        if _OTHER_BASE.fullmatch(value):
            return int(value, 0)
        if _EXPONENT.fullmatch(value) and (number := Fraction(value)).denominator == 1:
            return int(number)
    return value


def parse_bytes(value: object) -> object:
    """Read a quantity such as `10Gi` or `500M`, rounded up to bytes as Kubernetes does."""
    size = _quantity(value)
    return parse_integer(value) if size is None else -(-size // 1)


def parse_gib(value: object) -> object:
    """Read a quantity such as `10Gi` or `1.5Ti` as a number of GiB."""
    size = _quantity(value)
    if size is None:
        return parse_integer(value)
    gib, remainder = divmod(size, _UNITS["Gi"])
    if remainder:
        raise ValueError(not_allowed(value, f"a whole number of GiB, such as {gib + 1}Gi"))
    return gib


def _quantity(value: object) -> Fraction | None:
    if not isinstance(value, str) or value.isdigit():
        return None
    if match := re.fullmatch(QUANTITY_PATTERN, value):
        return Fraction(match[1]) * int(_UNITS[match[2]])
    if re.fullmatch(rf"{_NUMBER} ?[A-Za-z]+", value) and not _OTHER_BASE.fullmatch(value):
        raise ValueError(not_allowed(value, f"one of the units {', '.join(_UNITS)}"))
    return None
