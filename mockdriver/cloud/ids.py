"""The formats of the ids that the cloud assigns."""

from __future__ import annotations

from dataclasses import dataclass
from hashlib import sha256


@dataclass(frozen=True, slots=True)
class IdFormats:
    """Templates for `str.format`, with the fields of `format_id`.

    Instances get a boot disk by default only if `boot_disk` is set. Regional disks use `disk`
    unless `regional_disk` is set.
    """

    instance: str = "i-{serial}"
    boot_disk: str | None = None
    disk: str = "vol-{serial}"
    regional_disk: str | None = None
    snapshot: str = "snap-{serial}"


GENERIC_IDS = IdFormats()


def format_id(template: str, serial: str, *, region: str, zone: str) -> str:
    """Fill a template. `serial` is unique, and `{hex}` is 64 digits derived from it."""
    digits = sha256(serial.encode()).hexdigest()
    return template.format(serial=serial, hex=digits, region=region, zone=zone)
