"""After any history of overrides, lost writes and edits by the node, removing the overrides gives the node's file."""

import random
import re
from collections.abc import Callable
from dataclasses import dataclass, field, replace
from functools import partial
from typing import Any

import pytest

from configdb_sync.basics.common.jsonvalues import ABSENT, is_json_equal
from configdb_sync.basics.hiera.documents import HieraDocument, HieraReader
from configdb_sync.basics.hiera.dumper import YamlStyle, dump_block, dump_flow
from configdb_sync.basics.hiera.file_text import FileText
from configdb_sync.basics.hiera.type_marks import restore_types
from configdb_sync.basics.hiera.writer import (
    ENTIRE_FILE,
    OriginalText,
    Rewrite,
    drop_outdated_texts,
    merge_original_texts,
    render_new_file,
    rewrite_document,
)
from configdb_sync.errors import DocumentError
from tests.basics.hiera.ruby_oracle import read_or_error
from tests.basics.hiera.yaml_generation import generate_yaml_document

READER = HieraReader()
VALUES = (1, "x", {"y": [1]}, {"a": 1, "b": {"c": 2}}, None, ["p"], ":other")


@dataclass
class History:
    """A node's file, and what it would be without overrides.

    Attributes:
        base: The file without overrides, but with the node's edits.
        current: The file on the node.
        is_exact: Whether every edit had the same place in both, so that the bytes of ``base`` must return. An edit
            can also concern a line that only ``current`` has. Then its values, types and ``own_lines`` must return.
        own_lines: The lines that the node's edits have added.
    """

    base: HieraDocument
    current: HieraDocument
    overrides: dict[str, Any] = field(default_factory=dict)
    original_texts: dict[str, OriginalText] = field(default_factory=dict)
    is_exact: bool = True
    own_lines: set[bytes] = field(default_factory=set)
    is_marked: bool = False

    def rewrite(self, overrides: dict[str, Any]) -> Rewrite:
        """Prepare a write as a sync does."""
        target = dict(self.base.values)
        for key, value in overrides.items():
            old = target.get(key)
            target[key] = old | value if isinstance(old, dict) and isinstance(value, dict) else value
        base_values = self.base.values if self.is_marked else None
        if not self.is_marked:
            self.original_texts = drop_outdated_texts(self.original_texts, self.current.values, self.base.values)
        rewrite = rewrite_document(self.current, target, self.original_texts, base_values=base_values)
        assert is_json_equal(dict(READER.read(rewrite.raw).values), target)
        return rewrite

    def sync(self, rng: random.Random) -> None:
        """Write the overrides. The write, or only its confirmation, may be lost."""
        rewrite, is_lost = self.rewrite(self.overrides), rng.random() < 0.1
        is_confirmed = not is_lost and rng.random() > 0.1
        self.original_texts = merge_original_texts({} if is_confirmed else self.original_texts, rewrite.original_texts)
        if not is_lost:
            self.current, self.is_marked = READER.read(rewrite.raw), rewrite.raw != self.base.raw

    def regenerate(self, rng: random.Random) -> None:
        self.base = self.current = generate_valid_file(rng)
        self.is_exact, self.own_lines, self.is_marked = True, set(), False

    def edit(self, rng: random.Random, step: int) -> None:
        """Edit the file as another program on the node does."""
        current, base = (READER.parse_file_text(each.raw) for each in (self.current, self.base))
        if current is None:
            # The file has no line for each key, so it has no overrides, and can only be edited as a whole.
            self.base = self.current = READER.read(self.current.raw + f"\n# node{step}".encode())
            return
        keys = list(current.get_texts_by_key())
        key, other_key = (rng.choice(keys or ["fresh"]) for _ in range(2))
        style = YamlStyle(rng.randint(1, 4), rng.choice((0, 2)))
        edit, edited_keys = rng.choice(
            [
                (partial(define_key, key, {f"node{step}": [step]}, style), [key]),
                (partial(define_key, f"node{step}", step, style), [f"node{step}"]),
                (partial(add_nested_key, key, f"node{step}: {step}"), [key]),
                (partial(add_comment, key, f"# node{step}"), []),
                (partial(swap_keys, key, other_key), []),
            ]
        )
        is_regenerated = base is None or (ENTIRE_FILE in self.original_texts and self.is_marked)
        if base is None:
            base = READER.parse_file_text(render_new_file(self.base.values, self.base.get_type_marks()))
        new_current, new_base = apply_edit(edit, current), apply_edit(edit, base and replace(base, style=current.style))
        if not (
            has_only_changed(self.current, new_current, edited_keys)
            and has_only_changed(self.base, new_base, edited_keys)
        ):
            return  # For example, the edit has separated an alias from its anchor.
        named_keys = {key, other_key, *edited_keys} & set(keys)
        self.is_exact &= not is_regenerated and named_keys <= base.get_texts_by_key().keys()
        lines = set(new_current.raw.splitlines())
        added = {line for line in lines - set(self.current.raw.splitlines()) if b"node" in line}
        self.base, self.current, self.own_lines = new_base, new_current, (self.own_lines & lines) | added

    def check_revert(self) -> None:
        reverted = READER.read(self.rewrite({}).raw)
        assert reverted.get_type_marks() == self.base.get_type_marks()
        assert self.own_lines <= set(reverted.raw.splitlines())
        if self.is_exact:
            assert reverted.raw == self.base.raw


def generate_valid_file(rng: random.Random) -> HieraDocument:
    while isinstance(document := read_or_error(READER, generate_yaml_document(rng).encode()), DocumentError):
        pass
    if rng.random() < 0.1:
        marks = {"keys": {}, "values": {}}
        for key, key_marks in document.get_type_marks().items():
            marks["keys"][key], marks["values"][key] = key_marks.get("key"), key_marks.get("value")
        return READER.read(dump_flow(restore_types(dict(document.values), marks)).encode())
    return document


def apply_edit(edit: Callable[[FileText], FileText], file_text: FileText | None) -> HieraDocument | None:
    document = file_text and read_or_error(READER, edit(file_text).render().encode())
    return document if isinstance(document, HieraDocument) else None


def has_only_changed(old: HieraDocument, new: HieraDocument | None, keys: list[str]) -> bool:
    if new is None or any(is_json_equal(old.values.get(key, ABSENT), new.values.get(key, ABSENT)) for key in keys):
        return False
    return is_json_equal({**old.values, **dict.fromkeys(keys)}, {**new.values, **dict.fromkeys(keys)})


def define_key(key: str, value: Any, style: YamlStyle, file_text: FileText) -> FileText:
    text = dump_block(key, value, replace(style, newline=file_text.style.newline), file_text.key_column)
    indexes = file_text.find_section_indexes(key)
    return file_text.replace_sections({indexes[-1]: text}) if indexes else file_text.append_section(key, text)


def add_nested_key(key: str, line: str, file_text: FileText) -> FileText:
    for index in file_text.find_section_indexes(key)[-1:]:
        text = file_text.sections[index].text
        if indent := re.match(r".*?[\r\n]( +)\w+:", text):
            return file_text.replace_sections({index: text + file_text.style.newline + indent[1] + line})
    return file_text


def add_comment(key: str, comment: str, file_text: FileText) -> FileText:
    sections = list(file_text.sections)
    for index in file_text.find_section_indexes(key)[-1:]:
        sections[index] = replace(sections[index], gap=file_text.style.newline + comment + sections[index].gap)
    return replace(file_text, sections=tuple(sections))


def swap_keys(key: str, other_key: str, file_text: FileText) -> FileText:
    indexes = [*file_text.find_section_indexes(key)[-1:], *file_text.find_section_indexes(other_key)[-1:]]
    texts = [file_text.sections[index].text for index in reversed(indexes)]
    return file_text.replace_sections(dict(zip(indexes, texts, strict=True)))


def check_history(seed: int) -> None:
    rng = random.Random(seed)
    document = generate_valid_file(rng)
    history = History(document, document)
    for step in range(12):
        action = rng.random()
        if action < 0.45:
            key = rng.choice([*history.base.values, "new", "other", "a", ENTIRE_FILE])
            history.overrides[key] = rng.choice(VALUES)
        elif action < 0.7 and history.overrides:
            del history.overrides[rng.choice(list(history.overrides))]
        elif action < 0.77:
            history.regenerate(rng)
        else:
            history.edit(rng, step)
        history.sync(rng)
        history.check_revert()


@pytest.mark.slow
def test_random_file_history_reverts_to_the_nodes_file() -> None:
    for seed in (*range(150), 808, 1121, 1600, 4993, 6642, 10670, 10708):  # The listed seeds once failed.
        check_history(seed)


@pytest.mark.long
@pytest.mark.parametrize("start", range(1000, 21_000, 1000))
def test_many_random_file_histories_revert_to_the_nodes_file(start: int) -> None:
    for seed in range(start, start + 1000):
        check_history(seed)
