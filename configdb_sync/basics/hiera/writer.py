"""Rewrite a Hiera file with minimal changes that can be reverted byte for byte (U10, U18).

The *original* is the file as it was written on the node, without overrides. The *target* is the desired data.

A rewrite replaces the top-level keys whose values change, appends new keys, and expands any YAML aliases that refer to
a changed key. As a check, the new content is then parsed and compared with the target, including its types.

The rewrite saves the original text of each affected key, so that the next rewrite can reconstruct the original. If
someone else has changed a key's text in the meantime, the saved text is obsolete, and the key's current text becomes
its original. Merely moving the key within the file does not count as a change.

In the following cases, the file cannot be restored key by key, so its entire text is saved under ``ENTIRE_FILE``:

* A key is removed.
* The file has a top-level mapping in braces, explicit keys (``? key``), duplicate keys or top-level merge keys.
* The name of a changed key is the empty string, which is reserved for ``ENTIRE_FILE``.

The target is JSON, so it lacks Ruby types such as Symbols (see ``type_marks``). The types are looked up first in the
original, then in the current file, and finally in the ``marks`` argument.
"""

from __future__ import annotations

import hashlib
from collections.abc import Mapping
from dataclasses import dataclass, field, replace

from configdb_sync.basics.common.blocks import cache_large_blocks
from configdb_sync.basics.common.jsonvalues import ABSENT, Json, is_json_equal
from configdb_sync.basics.hiera.documents import HieraDocument, HieraReader
from configdb_sync.basics.hiera.dumper import YamlStyle, check_serializable, dump_block
from configdb_sync.basics.hiera.errors import build_document_error
from configdb_sync.basics.hiera.file_text import FileText
from configdb_sync.basics.hiera.type_marks import restore_key_type, restore_types, to_json
from configdb_sync.errors import DocumentError

ENTIRE_FILE = ""
"""The key in ``Rewrite.original_texts`` for the text of an entire file."""


@dataclass(frozen=True)
class OriginalText:
    """A part of a node's file that a rewrite replaced, saved so that it can be restored.

    Attributes:
        text: The original text, or "" if the key did not exist.
        replacement_digests: The hexadecimal SHA-256 digests of the text that replaced the original. Normally there is
            one digest. While it is unknown whether the latest write reached the node, the digest from the previous
            write is also listed.
    """

    text: str = field(repr=False)
    replacement_digests: tuple[str, ...]

    @classmethod
    def from_replacement(cls, text: str, replacement: str) -> OriginalText:
        """Record that ``text`` is being replaced by ``replacement``."""
        return cls(text, (_hash_text(replacement),))

    def is_replaced_by(self, text: str) -> bool:
        """Return whether ``text`` is one of the recorded replacements."""
        return _hash_text(text) in self.replacement_digests


def merge_original_texts(
    earlier: Mapping[str, OriginalText], later: Mapping[str, OriginalText]
) -> dict[str, OriginalText]:
    """Combine the original text that two successive rewrites of a file saved.

    Use this when it is unknown whether the later rewrite reached the node. The result recognizes the text that either
    rewrite wrote, so the original can be restored in both cases.
    """
    combined = {
        key: replace(later[key], replacement_digests=earlier[key].replacement_digests + later[key].replacement_digests)
        for key in earlier.keys() & later
    }
    return {**earlier, **later, **combined}


@cache_large_blocks
def _hash_text(text: str) -> str:
    return hashlib.sha256(text.encode("utf-8")).hexdigest()


@dataclass(frozen=True)
class Rewrite:
    """The result of rewriting a file.

    Attributes:
        raw: The new content of the file.
        original_texts: The replaced text by top-level key, or the entire original file under ``ENTIRE_FILE``.
    """

    raw: bytes = field(repr=False)
    original_texts: Mapping[str, OriginalText] = field(repr=False)


def render_new_file(target: Mapping[str, Json], marks: Mapping[str, Json] | None = None) -> bytes:
    """Return the content of a new file. Raises ``DocumentError`` if ``target`` cannot be written as YAML for Ruby."""
    for key, value in target.items():
        _check_block(key, value)
    return _render_entire_file(_KeyRenderer(HieraReader(), target, None, (marks or {},)), YamlStyle())


def rewrite_document(
    current: HieraDocument,
    target: Mapping[str, Json],
    original_texts: Mapping[str, OriginalText] | None = None,
    marks: Mapping[str, Json] | None = None,
) -> Rewrite:
    """Rewrite a file so that it contains ``target``.

    ``original_texts`` comes from the previous rewrite of the file, if any. ``marks`` specifies Ruby types by top-level
    key (see ``type_marks``), and is used where the file itself does not determine the type. Raises ``DocumentError`` if
    ``target`` cannot be written as YAML for Ruby.

    Every rewrite starts from the node's original file, not from the previous rewrite. Writing the original values
    therefore always restores the original file byte for byte:

    >>> reader = HieraReader()
    >>> rewrite = rewrite_document(reader.read(b"debug:   no  # quiet"), {"debug": True})
    >>> rewrite.raw
    b'debug: true'
    >>> rewrite_document(reader.read(rewrite.raw), {"debug": False}, rewrite.original_texts).raw
    b'debug:   no  # quiet'
    """
    reader = current.reader
    for key, value in target.items():
        if current.values.get(key, ABSENT) is not value:
            _check_block(key, value)
    current_text = reader.parse_file_text(current.raw)
    original = _restore_original(reader, current, current_text, original_texts or {})
    if _has_same_values(original, target):
        return Rewrite(original.raw, {})
    renderer = _KeyRenderer(reader, target, original, (current.get_type_marks(), marks or {}))
    file_text = current_text if original is current else reader.parse_file_text(original.raw)
    original_text = original.raw.decode("utf-8")
    if file_text is None:
        # The keys are not on separate lines, so the formatting cannot be preserved.
        raw = _render_entire_file(renderer, YamlStyle())
    elif (rewrite := _rewrite_by_key(renderer, original, file_text)) is None:
        raw = _render_entire_file(renderer, replace(file_text.style, newline="\n"))
    elif _can_revert_by_key(reader, rewrite, original_text):
        return rewrite
    else:
        # The minimal edit is correct, but reverting it requires the entire original text, for example because a key was
        # removed.
        raw = rewrite.raw
    return Rewrite(raw, {ENTIRE_FILE: OriginalText.from_replacement(original_text, raw.decode("utf-8"))})


def _can_revert_by_key(reader: HieraReader, rewrite: Rewrite, original_text: str) -> bool:
    """Return whether restoring each key's saved text reproduces the original file exactly."""
    if ENTIRE_FILE in rewrite.original_texts:
        return False  # A key named "" has changed, and its text would be mistaken for the entire file.
    texts_by_key = {key: saved.text for key, saved in rewrite.original_texts.items()}
    return _render_with_restored_keys(reader.parse_file_text(rewrite.raw), texts_by_key) == original_text


def _restore_original(
    reader: HieraReader, current: HieraDocument, file_text: FileText | None, original_texts: Mapping[str, OriginalText]
) -> HieraDocument:
    """Return the document as the node wrote it, by reverting the replacements that are still in the file."""
    if ENTIRE_FILE in original_texts and original_texts[ENTIRE_FILE].is_replaced_by(current.raw.decode("utf-8")):
        document = _parse_or_none(reader, original_texts[ENTIRE_FILE].text)
        if document is not None:
            return document
    if file_text is None:
        return current
    texts_by_key = {
        section.key: original_texts[section.key].text
        for section in file_text.sections
        if section.key and section.key in original_texts and original_texts[section.key].is_replaced_by(section.text)
    }
    if not texts_by_key:
        return current
    original = _parse_or_none(reader, _render_with_restored_keys(file_text, texts_by_key))
    if original is not None:
        return original
    # Some saved text is no longer valid, such as an alias to an anchor that the node has removed. Restore the others.
    valid_texts: dict[str, str] = {}
    for key, text in texts_by_key.items():
        candidate = _parse_or_none(reader, _render_with_restored_keys(file_text, {**valid_texts, key: text}))
        if candidate is not None:
            original, valid_texts = candidate, {**valid_texts, key: text}
    return original or current


def _render_with_restored_keys(file_text: FileText | None, texts_by_key: Mapping[str, str]) -> str | None:
    """Return a file's text with the given key texts restored, or None if a key is missing or duplicated."""
    if file_text is None:
        return None
    indexes_by_key = {key: file_text.find_section_indexes(key) for key in texts_by_key}
    if any(len(indexes) != 1 for indexes in indexes_by_key.values()):
        return None
    file_text = file_text.replace_sections({indexes_by_key[key][0]: text for key, text in texts_by_key.items() if text})
    for index in sorted((indexes_by_key[key][0] for key, text in texts_by_key.items() if not text), reverse=True):
        file_text = file_text.remove_section(index)
    return file_text.render()


def _parse_or_none(reader: HieraReader, text: str | None) -> HieraDocument | None:
    try:
        return None if text is None else reader.read(text.encode("utf-8"))
    except (DocumentError, UnicodeEncodeError):
        return None


@dataclass(frozen=True, slots=True)
class _KeyRenderer:
    """Renders the top-level keys of ``target`` as YAML.

    Ruby types, such as Symbols, are taken from ``original``. For a key that is not in ``original``, they are taken from
    the first entry in ``fallback_marks`` that contains the key.
    """

    reader: HieraReader
    target: Mapping[str, Json]
    original: HieraDocument | None
    fallback_marks: tuple[Mapping[str, Json], ...]

    def get_marks(self, key: str) -> Mapping[str, Json]:
        if self.original is not None and key in self.original.values:
            key_marks = self.original.get_type_marks().get(key)
        else:
            key_marks = next((marks[key] for marks in self.fallback_marks if key in marks), None)
        return key_marks if isinstance(key_marks, Mapping) else {}

    def render(self, key: str, style: YamlStyle, column: int = 0) -> str:
        """Return the lines of a top-level key, without the final newline."""
        return _render_block(key, self.target[key], self.get_marks(key), style, column)

    def matches_target(self, document: HieraDocument, old_marks: Mapping[str, Json], written_keys: set[str]) -> bool:
        """Return whether a document contains the target values with the expected Ruby types.

        The ``written_keys`` must have the types with which they were rendered. All other keys must still have the types
        recorded in ``old_marks``.
        """
        if not _has_same_values(document, self.target):
            return False
        marks = document.get_type_marks()
        expected_marks = dict(old_marks)
        for key in written_keys:
            expected_marks[key] = _compute_expected_marks(key, self.target[key], self.get_marks(key))
        return all((marks.get(key) or {}) == (expected_marks.get(key) or {}) for key in self.target)


@cache_large_blocks
def _check_block(key: str, value: Json) -> None:
    check_serializable({key: value})


@cache_large_blocks
def _render_block(key: str, value: Json, marks: Mapping[str, Json], style: YamlStyle, column: int) -> str:
    return dump_block(restore_key_type(key, marks.get("key")), restore_types(value, marks.get("value")), style, column)


@cache_large_blocks
def _compute_expected_marks(key: str, value: Json, marks: Mapping[str, Json]) -> Json:
    """Return the type marks that a top-level key should have when it is read back after rendering."""
    typed_key = restore_key_type(key, marks.get("key"))
    _, value_marks = to_json(restore_types(value, marks.get("value")))
    key_marks = {} if isinstance(typed_key, str) else {"key": typed_key.kind}
    return key_marks if value_marks is None else {**key_marks, "value": value_marks}


def _has_same_values(document: HieraDocument, target: Mapping[str, Json]) -> bool:
    return is_json_equal(dict(document.values), dict(target))


def _render_entire_file(renderer: _KeyRenderer, style: YamlStyle) -> bytes:
    """Render the target data as a new file, without reusing any existing text. Raises ``DocumentError``."""
    blocks = [renderer.render(key, style) for key in renderer.target]
    text = "\n".join(["---", *blocks, ""]) if blocks else "--- {}\n"
    raw = text.encode("utf-8")
    if not renderer.matches_target(renderer.reader.read(raw), {}, set(renderer.target)):
        raise build_document_error("the data cannot be written as YAML that Ruby reads back unchanged")
    return raw


def _rewrite_by_key(renderer: _KeyRenderer, original: HieraDocument, file_text: FileText) -> Rewrite | None:
    """Replace individual keys in the file. Return None if the result would not match the target data."""
    changed_keys = {
        key
        for key in renderer.target
        if key not in original.values or not is_json_equal(original.values[key], renderer.target[key])
    }
    changed_indexes = {index for index, section in enumerate(file_text.sections) if section.key in changed_keys}
    removed_indexes = {
        index
        for index, section in enumerate(file_text.sections)
        if section.key is not None and section.key not in renderer.target
    }

    # If a key contains an alias to a changed key, expand the alias so that its value does not change too.
    new_texts: dict[int, str] = {}
    original_texts: dict[str, OriginalText] = {}
    for index in sorted(changed_indexes | _find_dependent_sections(file_text, changed_indexes | removed_indexes)):
        key = file_text.sections[index].key
        if key is None or len(file_text.find_section_indexes(key)) > 1:
            return None  # Original text is saved by key name, which is ambiguous for merge keys and duplicate keys.
        new_texts[index] = renderer.render(key, file_text.style, file_text.key_column)
        original_texts[key] = OriginalText.from_replacement(file_text.sections[index].text, new_texts[index])
    new_file = file_text.replace_sections(new_texts)
    for index in sorted(removed_indexes, reverse=True):
        new_file = new_file.remove_section(index)
    for key in renderer.target:
        if key in changed_keys and not file_text.find_section_indexes(key):
            text = renderer.render(key, file_text.style, file_text.key_column)
            original_texts[key] = OriginalText.from_replacement("", text)
            new_file = new_file.append_section(key, text)

    # In YAML, new lines can change the meaning of adjacent lines, so parse the result to verify it.
    document = _parse_or_none(renderer.reader, new_file.render()) if new_file.sections else None
    if document is None or not renderer.matches_target(document, original.get_type_marks(), set(original_texts)):
        return None
    return Rewrite(document.raw, original_texts)


def _find_dependent_sections(file_text: FileText, changed_indexes: set[int]) -> set[int]:
    """Return the indexes of the sections that depend on a changed section through aliases, directly or indirectly."""
    dependents: set[int] = set()
    while True:
        affected_indexes = changed_indexes | dependents
        new_dependents = {
            index
            for index, section in enumerate(file_text.sections)
            if index not in affected_indexes and section.dependencies & affected_indexes
        }
        if not new_dependents:
            return dependents
        dependents |= new_dependents
