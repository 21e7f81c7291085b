"""Every requirement ID that the project cites is defined exactly once in the documentation."""

from __future__ import annotations

import re
from collections import Counter
from collections.abc import Iterator
from pathlib import Path

import pytest

ROOT = Path(__file__).resolve().parents[2]
PAGE = ROOT / "docs/design/requirements.md"
DIRECTORIES = ("configdb_sync", "tests", "docs", "deployment_scripts")
SUFFIXES = {".py", ".md", ".rb", ".sh", ".yaml", ".toml", ".txt", ".j2", ".html", ".conf"}
ID = re.compile(r"(?<![\w%/.#+:-])(?:[UTSRF]\d\d?|[BYW]\d\d|(?:BUS|YAML|RUN|FILE|PATH)-\d\d)(?!\w|:\d)")
RANGE = re.compile(r"\b([UTSRF])([1-9]\d?)-(?:\1)?([1-9]\d?)\b")


def find_ids(text: str) -> Iterator[str]:
    """Yield the IDs in a text, expanding ranges such as ``T4-T6``."""
    yield from ID.findall(text)
    for letter, first, last in RANGE.findall(text):
        yield from (f"{letter}{number}" for number in range(int(first), int(last) + 1))


def list_defined_ids() -> list[str]:
    return re.findall(r"^\| ([A-Z]+-?\d+) \|", PAGE.read_text(encoding="utf-8"), flags=re.MULTILINE)


@pytest.mark.slow
def test_every_cited_id_is_defined() -> None:
    defined_ids = set(list_defined_ids())
    unknown = {
        f"{path.relative_to(ROOT)}: {name}"
        for directory in DIRECTORIES
        for path in sorted((ROOT / directory).rglob("*"))
        if path.suffix in SUFFIXES and path != Path(__file__) and "__pycache__" not in path.parts
        for name in find_ids(path.read_text(encoding="utf-8", errors="replace"))
        if name not in defined_ids
    }
    assert sorted(unknown) == []


def test_no_id_is_defined_twice() -> None:
    assert [name for name, times in Counter(list_defined_ids()).items() if times > 1] == []


def test_the_requirements_have_no_gaps() -> None:
    counts_by_prefix = {"U": 32, "T": 16, "S": 8, "R": 8, "F": 7}
    expected_ids = {f"{prefix}{number}" for prefix, count in counts_by_prefix.items() for number in range(1, count + 1)}
    assert expected_ids - set(list_defined_ids()) == set()


@pytest.mark.parametrize(
    ("text", "expected"),
    [
        ("(U18, R3; BUS-01).", ["U18", "R3", "BUS-01"]),
        ("T4-T6 and S1-S3", ["T4", "S1", "T4", "T5", "T6", "S1", "S2", "S3"]),
        ("YAML-99: unknown", ["YAML-99"]),
        ("%F0%F2 ruby -W1 2026-11-01T12:00 U+0085 V2 v1.0 SHA256", []),
    ],
)
def test_ids_are_distinguished_from_other_words(text: str, expected: list[str]) -> None:
    assert list(find_ids(text)) == expected
