"""The formats of the ids that the cloud assigns."""

from __future__ import annotations

from dataclasses import dataclass
from hashlib import sha256


@dataclass(frozen=True, slots=True)
class IdFormats:
    """A template for each kind of id. Templates can use {serial}, {hex}, {region} and {zone}.

    If `boot_disk` is set, each new instance gets a boot disk with that id by default. If
    `regional_disk` is not set, regional disks use the `disk` template.
    """

    instance: str = "i-{serial}"
    boot_disk: str | None = None
    disk: str = "vol-{serial}"
    regional_disk: str | None = None
    snapshot: str = "snap-{serial}"


GENERIC_IDS = IdFormats()


def format_id(template: str, serial: str, *, region: str, zone: str) -> str:
    """Build an id from a template and a unique `serial`. `{hex}` is the serial's SHA-256."""
    digits = sha256(serial.encode()).hexdigest()
    return template.format(serial=serial, hex=digits, region=region, zone=zone)
