"""Checks the static files for external resources, inline code and color contrast."""

from __future__ import annotations

import re
from pathlib import Path

import pytest

from mockdriver.dashboard.app import STATIC

FILES = sorted(STATIC.iterdir())
SCRIPTS = [path for path in FILES if path.suffix == ".js"]
HTML_FILES = [path for path in FILES if path.suffix == ".html"]

COLOR_PAIRS = [
    ("text", "ground"),
    ("text", "surface"),
    ("text", "raised"),
    ("muted", "ground"),
    ("muted", "surface"),
    ("muted", "raised"),
    ("accent", "surface"),
    ("on-accent", "accent"),
    ("good", "surface"),
    ("good", "good-ground"),
    ("bad", "surface"),
    ("bad", "bad-ground"),
    ("warn", "surface"),
    ("warn", "warn-ground"),
    ("on-boot", "boot"),
    ("on-interface", "interface"),
    ("on-gpu", "gpu"),
    ("on-local", "local"),
    ("on-csi", "csi"),
    ("on-out-of-band", "out-of-band"),
]
"""Pairs of foreground and background colors."""

MIN_CONTRAST = 4.5
"""The WCAG 2 minimum for text (success criterion 1.4.3)."""


@pytest.mark.parametrize("path", FILES, ids=lambda path: path.name)
def test_static_file_references_no_external_url(path: Path) -> None:
    text = path.read_text(encoding="utf-8").replace("http://www.w3.org/2000/svg", "")

    assert re.findall(r"(?:[a-z]+:)?//[a-z0-9]", text.lower()) == []
    assert "@import" not in text


@pytest.mark.parametrize("path", HTML_FILES, ids=lambda path: path.name)
def test_html_has_no_inline_scripts_or_styles(path: Path) -> None:
    text = path.read_text(encoding="utf-8")

    assert re.findall(r"<style|\sstyle=|\son[a-z]+=|javascript:", text) == []
    assert re.findall(r"<script(?![^>]*\ssrc=)", text) == []
    assert '<html lang="en">' in text


@pytest.mark.parametrize("path", SCRIPTS, ids=lambda path: path.name)
def test_script_never_writes_raw_html(path: Path) -> None:
    text = path.read_text(encoding="utf-8")

    assert (
        re.findall(r"innerHTML|outerHTML|insertAdjacentHTML|document\.write|\beval\b", text) == []
    )


def test_element_ids_used_by_scripts_exist_in_the_html() -> None:
    html = "".join(path.read_text(encoding="utf-8") for path in HTML_FILES)
    scripts = "".join(path.read_text(encoding="utf-8") for path in SCRIPTS)

    referenced_ids = {*re.findall(r'(?:byId|getElementById)\("([a-z-]+)"\)', scripts)}
    assert len(referenced_ids) > 30
    assert [id for id in sorted(referenced_ids) if f'id="{id}"' not in html] == []


def colors() -> dict[str, tuple[str, str]]:
    """Return the style sheet's (light, dark) colors by name."""
    text = (STATIC / "style.css").read_text(encoding="utf-8")
    pairs = re.findall(r"--([a-z-]+): light-dark\((#[0-9a-f]{6}), (#[0-9a-f]{6})\)", text)
    single = re.findall(r"--([a-z-]+): (#[0-9a-f]{6});", text)
    return {name: (light, dark) for name, light, dark in pairs} | {
        name: (color, color) for name, color in single
    }


def luminance(color: str) -> float:
    """Return a color's relative luminance, as defined by WCAG 2."""
    parts = [int(color[index : index + 2], 16) / 255 for index in (1, 3, 5)]
    red, green, blue = [
        part / 12.92 if part <= 0.04045 else ((part + 0.055) / 1.055) ** 2.4 for part in parts
    ]
    return 0.2126 * red + 0.7152 * green + 0.0722 * blue


def contrast(first: str, second: str) -> float:
    """Return the contrast ratio of two colors."""
    darker, lighter = sorted([luminance(first), luminance(second)])
    return (lighter + 0.05) / (darker + 0.05)


def test_contrast_matches_wcag_reference_values() -> None:
    assert contrast("#000000", "#ffffff") == pytest.approx(21)
    assert contrast("#777777", "#ffffff") == pytest.approx(4.48, abs=0.01)


@pytest.mark.parametrize("theme", [0, 1], ids=["light", "dark"])
@pytest.mark.parametrize(("text", "background"), COLOR_PAIRS)
def test_text_colors_meet_the_minimum_contrast(text: str, background: str, theme: int) -> None:
    palette = colors()

    assert contrast(palette[text][theme], palette[background][theme]) >= MIN_CONTRAST
