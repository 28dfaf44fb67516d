"""Checks a topology against the syntax in the CSI spec."""

from __future__ import annotations

import re
from collections import Counter
from collections.abc import Mapping

from mockdriver.conformance.redaction import Redactor
from mockdriver.conformance.report import Report

_MAX_CHARACTERS = 63
_NAME = re.compile(r"[a-zA-Z0-9]([-_.a-zA-Z0-9]*[a-zA-Z0-9])?")
_DNS_LABEL = re.compile(r"[a-z0-9]([-a-z0-9]*[a-z0-9])?")


def check_topology(segments: Mapping[str, str], report: Report, show: Redactor) -> None:
    folded = Counter(key.lower() for key in segments)
    invalid = {
        key: value
        for key, value in segments.items()
        if not (_is_key(key) and _is_name(value) and folded[key.lower()] == 1)
    }
    report.check("topology-syntax", not invalid, show.segments(invalid or segments))
    prefixes = {key.rpartition("/")[0] for key in segments}
    report.check("one-prefix", len(prefixes) == 1, f"prefixes {show.items(prefixes)}")


def _is_name(text: str) -> bool:
    return len(text) <= _MAX_CHARACTERS and bool(_NAME.fullmatch(text))


def _is_key(key: str) -> bool:
    prefix, slash, name = key.rpartition("/")
    is_domain = len(prefix) <= _MAX_CHARACTERS and all(map(_DNS_LABEL.fullmatch, prefix.split(".")))
    return _is_name(name) and (is_domain or not slash)
