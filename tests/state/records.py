"""Builds random instances of the record types that the state file stores.

Values come from the type annotations, so new fields are covered automatically.
"""

from collections.abc import Mapping
from enum import Enum
from types import NoneType, UnionType
from typing import Union, get_args, get_origin, get_type_hints

from mockdriver.cloud import API_NAMES, AttachmentState, Quota, Transition
from mockdriver.cloud import resources as r
from mockdriver.cloud.store import Store
from mockdriver.cloud.transitions import Transitions
from mockdriver.scenario.build import PUBLISHED_TAGS

STRINGS = (
    "a",
    "0755",
    "1e3",
    "no",
    "null",
    "~",
    "<<",
    "x-a",
    "camelCase",
    'a: "b" #\\',
    "größe-💽",
)
ORDINARY = {
    str: STRINGS,
    int: (1, 2, 7),
    float: (0.0, 0.25, 90.0),
    bool: (False, True),
    NoneType: (None,),
}
EXTREME = ORDINARY | {
    str: (*STRINGS, "", "a\nb\0\u2028"),
    int: (0, -1, 5, 2**53 + 1, 2**64 - 1),
    float: (0.0, 5.0, 0.1 + 0.2, 2**-30, 1e300),
    bytes: (b"", b"00", b"\xff\x00"),
}


def value_of(kind, random, scalars=EXTREME, /, **fixed):
    """Return a random value of the type `kind`.

    `scalars` lists the candidate values of each scalar type. If `kind` is a record type, `fixed`
    sets some of its fields.
    """

    def part(kind):
        return value_of(kind, random, scalars)

    origin, args = get_origin(kind), get_args(kind)
    if origin in (Union, UnionType):
        return part(random.choice(args))
    if origin in (Mapping, dict):
        return {part(args[0]): part(args[1]) for _ in range(random.randrange(3))}
    if origin is tuple:
        return tuple(map(part, args[:1] * random.randrange(3) if ... in args else args))
    if kind in scalars or issubclass(kind, Enum):
        return random.choice(scalars.get(kind) or list(kind))
    return kind(**{name: part(hint) for name, hint in get_type_hints(kind).items()} | fixed)


def consistent_store(random):
    """Return a random but valid cloud store.

    Fields that refer to other records or have a required syntax get valid values. The rest are
    random.
    """

    def make(kind, **fixed):
        return value_of(kind, random, ORDINARY, **fixed)

    def pick(*options):
        return random.choice(options)

    def sample(items):
        return tuple(random.sample(items, random.randint(0, min(2, len(items)))))

    def slow_transition():
        return pick(Transition(held=True), Transition(after_reads=2), Transition(after_seconds=1.5))

    def quota():
        burst, rate = pick((None, None), (0, 0.0), (5, 2.5))
        return make(Quota, burst=burst, per_second=rate, max_ids=pick(1, 50))

    zones, disk_types, types, instances, disks = (random.sample(STRINGS, 3) for _ in range(5))
    sizes = (1, 10, 0.5, 10**10 / r.GIB)
    region = make(
        r.Region,
        default_zone=pick(*zones),
        transitions=Transitions(*(pick(Transition(), slow_transition()) for _ in range(3))),
        quotas={name: quota() for name in sample(API_NAMES)},
        provider=r.GENERIC_PROVIDER,
        id_formats=r.GENERIC_IDS,
        default_disk_type=pick(None, *disk_types),
    )
    store = Store(region)
    for zone, disk_type, name in zip(zones, disk_types, types, strict=True):
        store.zones.add(make(r.Zone, name=zone))
        store.disk_types.add(make(r.DiskType, name=disk_type))
        limits = {key: pick(0, 4) for key in sample(disk_types)}
        store.instance_types.add(make(r.InstanceType, name=name, disk_types=limits))
    for id in instances:
        health = dict.fromkeys(sample(STRINGS), "STORAGE_DEGRADED: slow")
        fields = {"zone": pick(*zones), "type": pick(None, *types), "health": health}
        store.instances.add(make(r.Instance, id=id, **fields))
        store.network_interfaces.add(make(r.NetworkInterface, id=id, instance=pick(*instances)))
    store.tombstones.add(r.Tombstone("removed instance"))
    for id in disks:
        zone, *other_zones = random.sample(zones, len(zones))
        disk = make(
            r.Disk,
            id=id,
            zone=zone,
            size_gib=pick(*sizes),
            health=dict.fromkeys(sample(STRINGS), "DATA_LOSS"),
            type=pick(None, *disk_types),
            replica_zones=sample(other_zones),
        )
        store.disks.add(disk)
        for instance in random.sample(instances, pick(1, 1, 2) if id != disks[0] else 0):
            state = pick(AttachmentState.ATTACHED, make(AttachmentState))
            attachment = make(
                r.Attachment,
                disk=id,
                instance=instance,
                state=state,
                tags=pick({}, make(dict[str, str])) | pick({}, PUBLISHED_TAGS),
                pending=None if state is AttachmentState.ATTACHED else slow_transition().begin(0.0),
                boot=disk.boot,
            )
            store.attachments.add(attachment)
        snapshot = make(
            r.DiskSnapshot,
            id=f"snapshot-{id}",
            size_gib=pick(*sizes),
            created="2026-01-02T03:04:05.678Z",
            zones=sample(zones),
            pending=pick(None, slow_transition().begin(0.0)),
        )
        store.snapshots.add(snapshot)
    for table in store.sessions.tables:
        table.add(make(table.type))
    return store
