"""Fuzzes scenario files: each input either loads or produces well-formed error messages.

Every scenario that loads must also build, so validation has to catch everything that the cloud
would reject.
"""

from __future__ import annotations

import json
import re
from typing import Any

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from mockdriver.runtime import VirtualRuntime
from mockdriver.scenario.build import build
from mockdriver.scenario.document.source import decode
from mockdriver.story.load import loads
from mockdriver.validation.errors import ScenarioErrors
from tests.scenario.samples import EVERY_VERB, WORKED_EXAMPLE
from tests.seeds import examples

TEXTS = (WORKED_EXAMPLE, EVERY_VERB)
LINE = re.compile(r"f:[1-9][0-9]*:[1-9][0-9]*: \S.*: \S.*")
TRUNCATION_NOTICE = re.compile(r"f: too many errors; validation stopped")
JARGON = re.compile(r"dict\b|NoneType|Traceback|valid string|Field required")

# Text to substitute for a YAML value: scalars, tags, anchors, aliases, collections and stray
# syntax.
VALUES = (
    *("", "~", "5", "-1", "1.5", "0x10", "true", "no", ".nan", "-.inf", "1e999", "9" * 30),
    *("x", '""', "'x", '"x', '"\\ud800"', '"\\UFFFFFFFF"', "2026-11-30", "\x7f", "\x00", "\t"),
    *("*a", "&a x", "&a [*a]", "!x y", "!!int x", "!!python/object:os.system x", "!!map {}"),
    *("[]", "{}", "[x, x]", "[5, {}]", "{a: b}", "{a: b, a: c}", "[[[]]]", "{{a: b}: c}"),
    *("|", "> x", "a: b", "- a", "? a", "@x", "%x", "#", "null: x", "<<: {a: b}"),
    *("after 2s", "5s", "i-worker-1", "i-a", "vol-p", "small", "zone-2", "OK", "<= 3"),
)
KEYS = (
    *("scenario", "about", "driver", "cloud", "story", "faults", "id", "type", "zone", "count"),
    *("attached", "disks", "slots", "expect", "register", "publish", "node", "volume", "release"),
    *("code", "x", "5", "<<"),
)
CHANGES = ("keep", "keep", "delete", "twice", "swap", "indent", "cut", "byte")

_VALUE_SPANS = [
    [match.span() for match in re.finditer(r"[\w.\"'{}-]+(?=[,}\]]|$)", text, re.MULTILINE)]
    for text in TEXTS
]
_KEY_SPANS = [[match.span() for match in re.finditer(r"\w+(?=:)", text)] for text in TEXTS]


@st.composite
def mutated(draw: st.DrawFn) -> bytes:
    """Return the bytes of a scenario with one to four changes."""
    sample = draw(st.integers(0, len(TEXTS) - 1))
    text = TEXTS[sample]
    for start, end in sorted(
        draw(st.lists(st.sampled_from(_VALUE_SPANS[sample]), max_size=3, unique=True)), reverse=True
    ):
        text = text[:start] + draw(st.sampled_from(VALUES)) + text[end:]
    if draw(st.booleans()):
        # Earlier replacements may have shifted these offsets, which only adds variety.
        start, end = draw(st.sampled_from(_KEY_SPANS[sample]))
        text = text[:start] + draw(st.sampled_from(KEYS)) + text[end:]
    lines = text.split("\n")
    index = draw(st.integers(0, len(lines) - 1))
    match draw(st.sampled_from(CHANGES)):
        case "delete":
            del lines[index]
        case "twice":
            lines.insert(index, lines[index])
        case "swap":
            lines[index], lines[0] = lines[0], lines[index]
        case "indent":
            lines[index] = draw(st.sampled_from((" ", "  ", "\t", "    "))) + lines[index]
        case "cut":
            lines[index] = lines[index][: draw(st.integers(0, 40))]
        case "byte":
            content = bytearray("\n".join(lines).encode())
            content[draw(st.integers(0, len(content) - 1))] = draw(st.integers(0, 255))
            return bytes(content)
    return "\n".join(lines).encode()


def load_errors(content: bytes) -> list[str]:
    """Return a file's error messages, or [] if it loads and builds."""
    try:
        scenario = loads(decode(content, "f"), "f")
    except ScenarioErrors as errors:
        return str(errors).splitlines() or ["empty error message"]
    cloud = build(scenario, VirtualRuntime())
    assert len(cloud.core.store.instances) == len(scenario.instances)
    return []


@pytest.mark.slow
@settings(max_examples=examples(300))
@given(mutated())
def test_mutated_scenario_loads_or_gives_well_formed_errors(content: bytes) -> None:
    for line in load_errors(content):
        assert LINE.fullmatch(line) or TRUNCATION_NOTICE.fullmatch(line)
        assert line.isprintable()
        assert not JARGON.search(line)


@settings(max_examples=examples(200))
@given(st.text(alphabet="ab:- \n\t[]{},&*!|>'\"%@`#?~.0<\\ux", max_size=60))
def test_arbitrary_text_loads_or_gives_well_formed_errors(text: str) -> None:
    for line in load_errors(text.encode()):
        assert LINE.fullmatch(line)


@settings(max_examples=examples(100))
@given(st.binary(max_size=200))
def test_arbitrary_bytes_load_or_give_well_formed_errors(content: bytes) -> None:
    for line in load_errors(content):
        assert LINE.fullmatch(line)


_DISKS = ("d-1", "d-2", "d-3")
_some_ids = st.lists(st.sampled_from(_DISKS), max_size=2, unique=True)
_zones = st.sampled_from(("z-1", "z-2"))


def _mapping(**values: st.SearchStrategy[Any]) -> st.SearchStrategy[dict[str, Any]]:
    return st.fixed_dictionaries({}, optional=values)


_clouds = _mapping(
    zones=st.lists(_zones, min_size=1, max_size=2, unique=True),
    instance_types=st.fixed_dictionaries(
        {
            "t": _mapping(
                slots=st.integers(0, 4),
                network_interfaces_share_slots=st.booleans(),
                boot_disk_uses_slot=st.booleans(),
            )
        }
    ),
    instances=st.lists(
        _mapping(
            id=st.sampled_from(("i-1", "i-2", "i-3")),
            type=st.just("t"),
            zone=_zones,
            network_interfaces=st.integers(0, 3),
            boot_disk=st.sampled_from(_DISKS),
            attached=st.integers(0, 2) | _some_ids,
            published=st.integers(0, 2) | _some_ids,
        ),
        max_size=3,
    ),
    disks=st.lists(
        st.fixed_dictionaries(
            {"id": st.sampled_from(_DISKS)},
            optional={"zone": _zones, "max_attachments": st.integers(1, 2)},
        ),
        max_size=2,
    ),
)


@settings(max_examples=examples(300))
@given(_clouds)
def test_every_valid_cloud_can_be_built(cloud: dict[str, Any]) -> None:
    # JSON is YAML; `load_errors` also builds each scenario that loads.
    for line in load_errors(json.dumps({"scenario": "x", "cloud": cloud}).encode()):
        assert LINE.fullmatch(line)
