"""Rewrite a Hiera file with minimal changes that can be reverted byte for byte.

The *original* is the file as it was written on the node, without overrides. The *target* is the desired data.

A rewrite edits the lines of the values that change (see ``entry_text``), and appends new keys. The new content is then
parsed and compared with the target, including its types. Aliases to an edited value keep the old value, because the
anchor moves to the first of them. Any other value that changed as a side effect is corrected by another edit.

The rewrite saves the original text of each affected top-level key, so that the next rewrite can reconstruct the
original. If someone else has changed a key's text in the meantime, only the overridden values are taken from the saved
text, and the other changes become part of the original. Merely moving the key does not count as a change.

In the following cases, the file cannot be restored key by key, so its entire text is saved under ``ENTIRE_FILE``:

* A top-level key is removed.
* The file has a top-level mapping in braces or explicit keys (``? key``), or a top-level merge key hides a change.
* The name of a changed key is the empty string, which is reserved for ``ENTIRE_FILE``.

The target is JSON, so it lacks Ruby types such as Symbols (see ``type_marks``). The types are looked up first in the
original, then in the ``marks`` argument, and finally in the current file.
"""

import hashlib
from collections.abc import Iterable, Mapping
from dataclasses import dataclass, field, replace
from functools import partial
from itertools import starmap

from configdb_sync.basics.common.blocks import cache_large_blocks
from configdb_sync.basics.common.jsonvalues import ABSENT, Json, check_storable, is_json_equal
from configdb_sync.basics.hiera.dumper import YamlStyle, dump_block
from configdb_sync.basics.hiera.entry_text import edit_entry, list_aliases, move_changed_anchors, restore_entry
from configdb_sync.basics.hiera.errors import build_document_error, format_error_path
from configdb_sync.basics.hiera.file_text import FileText, UnsupportedLayoutError
from configdb_sync.basics.hiera.splitter import BOM, decode
from configdb_sync.basics.hiera.type_marks import inherit_block_marks, restore_key_type, restore_types, to_json
from configdb_sync.errors import DocumentError
lazy from configdb_sync.basics.hiera.documents import HieraDocument, HieraReader

ENTIRE_FILE = ""
"""The key in ``Rewrite.original_texts`` for the text of an entire file."""

_MAX_EDIT_PASSES = 3
"""The first pass writes the changes, and the others correct side effects. One correction can cause another."""


@dataclass(frozen=True)
class OriginalText:
    """A part of a node's file that a rewrite replaced, saved so that it can be restored.

    Attributes:
        text: The original text, or "" if the key did not exist.
        replacement_digests: The hexadecimal SHA-256 digests of the text that replaced the original. Normally there is
            one digest. While it is unknown whether the latest write reached the node, the digest from the previous
            write is also listed. If the file repeats the key, the digest of each of the node's own definitions is
            listed too, with its position (``_label_definition``), because it can have the same text as a replacement.
    """

    text: str = field(repr=False)
    replacement_digests: tuple[str, ...]

    @classmethod
    def from_replacement(cls, text: str, replacement: str, earlier_definitions: Iterable[str] = ()) -> OriginalText:
        """Record that ``text`` is being replaced by ``replacement``."""
        labels = starmap(_label_definition, enumerate(earlier_definitions))
        return cls(text, tuple(map(_hash_text, [replacement, *labels])))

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


def drop_outdated_texts(
    original_texts: Mapping[str, OriginalText], values: Mapping[str, Json], base_values: Mapping[str, Json]
) -> dict[str, OriginalText]:
    """Return the saved texts that still apply to a file that was generated again, and now has ``values``.

    A key that has its base value is the node's own, even if its text is the same as an earlier replacement.
    """
    return {
        key: saved
        for key, saved in original_texts.items()
        if key not in values or not is_json_equal(values[key], base_values.get(key, ABSENT))
    }


def _label_definition(position: int, text: str) -> str:
    return f"{position}\0{text}"  # YAML cannot contain NUL, so a label never equals a replacement.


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
    return _render_entire_file(_KeyRenderer(HieraReader(), target, marks or {}), YamlStyle())


def rewrite_document(
    current: HieraDocument,
    target: Mapping[str, Json],
    original_texts: Mapping[str, OriginalText] | None = None,
    marks: Mapping[str, Json] | None = None,
    base_values: Mapping[str, Json] | None = None,
) -> Rewrite:
    """Rewrite a file so that it contains ``target``.

    ``original_texts`` comes from the previous rewrite of the file, if any. ``marks`` has the target's Ruby types by
    top-level key (see ``type_marks``), and is used where the file itself does not determine the type. Raises
    ``DocumentError`` if ``target`` cannot be written as YAML for Ruby.

    ``base_values`` is the file's data without overrides. It tells the overrides from other programs' edits within a
    top-level key. Omit it if the file was generated again, so that an edited key's current text becomes its original.

    Every rewrite starts from the node's original file, not from the previous rewrite. Writing the original values
    therefore always restores the original file byte for byte:

    >>> reader = HieraReader()
    >>> rewrite = rewrite_document(reader.read(b"debug:   no  # quiet"), {"debug": True})
    >>> rewrite.raw
    b'debug:   true  # quiet'
    >>> rewrite_document(reader.read(rewrite.raw), {"debug": False}, rewrite.original_texts).raw
    b'debug:   no  # quiet'
    """
    reader = current.reader
    for key, value in target.items():
        if current.values.get(key, ABSENT) is not value:
            _check_block(key, value)
    current_text = reader.parse_file_text(current.raw)
    original = _restore_original(reader, current, current_text, original_texts or {}, base_values)
    if is_json_equal(dict(original.values), dict(target)):
        return Rewrite(original.raw, {})
    renderer = _KeyRenderer(reader, target, _choose_marks(target, marks or {}, original, current, base_values))
    file_text = current_text if original is current else reader.parse_file_text(original.raw)
    if file_text is not None and (rewrite := _rewrite_by_key(renderer, original, file_text)):
        return rewrite
    # The keys cannot be edited separately, so the formatting cannot be preserved.
    style = YamlStyle() if file_text is None else replace(file_text.style, newline="\n")
    return _build_entire_rewrite(_render_entire_file(renderer, style), original.raw.decode("utf-8"))


def _choose_marks(
    target: Mapping[str, Json],
    marks: Mapping[str, Json],
    original: HieraDocument,
    current: HieraDocument,
    base_values: Mapping[str, Json] | None,
) -> dict[str, Json]:
    """Return the target's Ruby types by top-level key."""
    original_marks, current_marks = original.get_type_marks(), current.get_type_marks()
    # In a file that a sync created, even the original holds overrides.
    own_keys = original.values.keys() & (original.values if base_values is None else base_values)
    sources = [
        (original.values, original_marks, own_keys),
        (target, marks, marks),
        (current.values, current_marks, current_marks),
    ]
    return {
        key: inherit_block_marks(target[key], examples)
        for key in target.keys() & {*original_marks, *marks, *current_marks}
        if (examples := [(values[key], found.get(key)) for values, found, keys in sources if key in keys])
    }


def _restore_original(
    reader: HieraReader,
    current: HieraDocument,
    file_text: FileText | None,
    original_texts: Mapping[str, OriginalText],
    base_values: Mapping[str, Json] | None,
) -> HieraDocument:
    """Return the document as the node wrote it, by reverting the replacements that are still in the file."""
    if ENTIRE_FILE in original_texts and original_texts[ENTIRE_FILE].is_replaced_by(current.raw.decode("utf-8")):
        document = _parse_or_none(reader, original_texts[ENTIRE_FILE].text)
        # After an unconfirmed write, there may also be texts by key, which include a later edit of the base values.
        if document is not None and (len(original_texts) == 1 or base_values in (None, document.values)):
            return document
    if file_text is None:
        return current
    restored_text = _restore_repeated_keys(file_text, original_texts)
    if restored_text is not file_text and (document := _parse_or_none(reader, restored_text.render())) is not None:
        current, file_text = document, restored_text
    texts_by_key = {
        key: original_texts[key].text
        for key, text in file_text.get_texts_by_key().items()
        if key and key in original_texts and original_texts[key].is_replaced_by(text)
    }
    if base_values is not None and original_texts.keys() - texts_by_key:
        texts_by_key = _restore_edited_keys(current, file_text, original_texts, base_values) | texts_by_key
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


def _restore_repeated_keys(file_text: FileText, original_texts: Mapping[str, OriginalText]) -> FileText:
    """Restore the rewritten keys that another program has defined again further down, as ``file_line`` does.

    Ruby ignores the earlier definition, but the override's value, which may be a secret, must not remain there.
    """
    for key, saved in original_texts.items():
        indexes = file_text.find_section_indexes(key)
        if len(indexes) < 2:
            continue
        replaced_indexes = [
            index
            for position, index in enumerate(indexes)
            if saved.is_replaced_by(text := file_text.sections[index].text)
            and not saved.is_replaced_by(_label_definition(position, text))
        ]
        index = max(replaced_indexes, default=None)
        if index is not None and index != indexes[-1]:
            file_text = (
                file_text.replace_sections({index: saved.text}) if saved.text else file_text.remove_section(index)
            )
    return file_text


def _restore_edited_keys(
    current: HieraDocument,
    file_text: FileText,
    original_texts: Mapping[str, OriginalText],
    base_values: Mapping[str, Json],
) -> dict[str, str]:
    """Return the text that each rewritten key would have with other programs' edits, but without the overrides."""
    texts = file_text.get_texts_by_key()
    saved_texts = {key: saved.text for key, saved in original_texts.items() if key in texts}
    # The saved texts are parsed as part of a file, because they can contain aliases to other keys.
    if ENTIRE_FILE in original_texts:
        saved = _parse_or_none(current.reader, original_texts[ENTIRE_FILE].text)
    else:
        saved = _parse_or_none(current.reader, _render_with_restored_keys(file_text, saved_texts))
    if saved is None:
        return {}
    saved_file = current.reader.parse_file_text(saved.raw)
    is_aligned = saved_file is not None and saved_file.key_column == file_text.key_column
    saved_texts = saved_file.get_texts_by_key() if saved_file and is_aligned else {}
    # A value may have no saved lines that fit into the current file, but its Ruby types must return.
    renderer = _KeyRenderer(current.reader, saved.values, saved.get_type_marks())
    restored_texts = {key: "" for key in texts if key not in saved.values and key not in base_values}
    aliases = list_aliases(decode(saved.raw))
    for key in texts.keys() & saved.values:
        saved_text = saved_texts.get(key) or renderer.render(key, file_text.style, file_text.key_column)
        if texts[key] != saved_text:
            values = [each.get(key, ABSENT) for each in (current.values, saved.values, base_values)]
            restored_texts[key] = _restore_block(texts[key], saved_text, values, aliases, file_text.style)
    return restored_texts


def _render_with_restored_keys(file_text: FileText, texts_by_key: Mapping[str, str]) -> str | None:
    """Return a file's text with the given key texts restored, or None if a key is missing."""
    indexes_by_key = {key: file_text.find_section_indexes(key) for key in texts_by_key}
    if not all(indexes_by_key.values()):
        return None
    file_text = file_text.replace_sections(
        {indexes_by_key[key][-1]: text for key, text in texts_by_key.items() if text}
    )
    for index in sorted((indexes_by_key[key][-1] for key, text in texts_by_key.items() if not text), reverse=True):
        file_text = file_text.remove_section(index)
    return file_text.render()


def _parse_or_none(reader: HieraReader, text: str | None) -> HieraDocument | None:
    try:
        return None if text is None else reader.read(text.encode("utf-8"))
    except DocumentError, UnicodeEncodeError:
        return None


@dataclass(frozen=True, slots=True)
class _KeyRenderer:
    """Renders the top-level keys of ``target`` as YAML, with the Ruby types in ``marks``."""

    reader: HieraReader
    target: Mapping[str, Json]
    marks: Mapping[str, Json]

    def get_marks(self, key: str) -> Mapping[str, Json]:
        key_marks = self.marks.get(key)
        return key_marks if isinstance(key_marks, Mapping) else {}

    def render(self, key: str, style: YamlStyle, column: int = 0) -> str:
        """Return the lines of a top-level key, without the final newline."""
        return _render_block(key, self.target[key], self.get_marks(key), style, column)

    def edit(self, key: str, document: HieraDocument, file_text: FileText, text: str) -> str:
        """Return ``text``, which defines a top-level key in ``document``, with the differing values replaced."""
        old = [document.values[key], document.get_type_marks().get(key, {}).get("value")]
        new = [self.target[key], self.get_marks(key).get("value")]
        try:
            return _edit_block(text, old, new, file_text.style)
        except UnsupportedLayoutError:
            return self.render(key, file_text.style, file_text.key_column) + text[len(text.rstrip("\r\n")) :]

    def list_differing_keys(self, document: HieraDocument) -> list[str]:
        """Return the top-level keys whose values or Ruby types differ between a document and the target."""
        marks = document.get_type_marks()
        return [
            key
            for key in {**self.target, **document.values}
            if not is_json_equal(document.values.get(key, ABSENT), self.target.get(key, ABSENT))
            or not self._has_expected_types(key, marks.get(key, {}))
        ]

    def _has_expected_types(self, key: str, actual_marks: Json) -> bool:
        marks = self.get_marks(key)
        if actual_marks == marks:
            return True
        return bool(actual_marks == _compute_expected_marks(key, self.target[key], marks))


_restore_block = cache_large_blocks(restore_entry)


@cache_large_blocks
def _edit_block(text: str, old: list[Json], new: list[Json], style: YamlStyle) -> str:
    """Edit a top-level key. ``old`` and ``new`` each consist of a value and its type marks."""
    return edit_entry(text, restore_types(*old), restore_types(*new), style)


@cache_large_blocks
def _check_block(key: str, value: Json) -> None:
    try:
        check_storable({key: value})
    except ValueError as error:
        raise build_document_error(f"cannot write the key {format_error_path([key])}: {error}") from None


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


def _render_entire_file(renderer: _KeyRenderer, style: YamlStyle) -> bytes:
    """Render the target data as a new file, without reusing any existing text. Raises ``DocumentError``."""
    blocks = [renderer.render(key, style) for key in renderer.target]
    text = "\n".join(["---", *blocks, ""]) if blocks else "--- {}\n"
    raw = text.encode("utf-8")
    if renderer.list_differing_keys(renderer.reader.read(raw)):
        raise build_document_error("the data cannot be written as YAML that Ruby reads back unchanged")
    return raw


def _rewrite_by_key(renderer: _KeyRenderer, original: HieraDocument, original_file: FileText) -> Rewrite | None:
    """Edit individual keys in the file. Return None if the result would not match the target data."""
    reader, document, file_text = renderer.reader, original, original_file
    keys = renderer.list_differing_keys(original)
    # If the edits do not produce the target, a last pass replaces the top-level keys that still differ.
    for should_edit in [True] * _MAX_EDIT_PASSES + [False]:
        new_file = _write_keys(renderer, keys, document, file_text, should_edit=should_edit)
        # In YAML, new lines can change the meaning of other lines, so parse the result to verify it.
        new_document = _parse_edited_file(renderer, document, new_file.render()) if new_file.sections else None
        if new_document is None or (parsed_file := reader.parse_file_text(new_document.raw)) is None:
            continue
        document, file_text = new_document, parsed_file
        keys = renderer.list_differing_keys(document)
        if not keys:
            return _build_rewrite(document.raw, file_text, original_file)
    return None


def _write_keys(
    renderer: _KeyRenderer, keys: list[str], document: HieraDocument, file_text: FileText, *, should_edit: bool
) -> FileText:
    """Remove, append or change top-level keys. Unless ``should_edit`` is set, a changed key is rendered anew."""
    for key in keys:
        indexes = file_text.find_section_indexes(key)
        if key not in renderer.target:
            for index in reversed(indexes):
                file_text = file_text.remove_section(index)
            continue
        if indexes and should_edit:
            file_text = file_text.edit_section(indexes[-1], partial(renderer.edit, key, document, file_text))
            continue
        text = renderer.render(key, file_text.style, file_text.key_column)
        file_text = file_text.replace_sections({indexes[-1]: text}) if indexes else file_text.append_section(key, text)
    return file_text


def _parse_edited_file(renderer: _KeyRenderer, previous: HieraDocument, text: str) -> HieraDocument | None:
    """Parse the edited text of ``previous``. If the edit has affected aliases, give them their values back first."""
    document = _parse_or_none(renderer.reader, text)
    if document is not None and not renderer.list_differing_keys(document):
        return document
    bom = BOM if text.startswith(BOM) else ""
    repaired_text = bom + move_changed_anchors(decode(previous.raw), text.removeprefix(bom))
    return _parse_or_none(renderer.reader, repaired_text) or document


def _build_rewrite(raw: bytes, file_text: FileText, original_file: FileText) -> Rewrite:
    """Save the original text of each changed key, or of the entire file if the keys' texts would not restore it."""
    old_texts, new_texts = original_file.get_texts_by_key(), file_text.get_texts_by_key()
    replaced_texts = {key: old_texts.get(key, "") for key, text in new_texts.items() if text != old_texts.get(key)}
    original_text = original_file.render()
    # The text of a key named "" would be mistaken for the entire file.
    if ENTIRE_FILE in replaced_texts or _render_with_restored_keys(file_text, replaced_texts) != original_text:
        return _build_entire_rewrite(raw, original_text)
    original_texts = {}
    for key, text in replaced_texts.items():
        *earlier_definitions, replacement = (section.text for section in file_text.sections if section.key == key)
        original_texts[key] = OriginalText.from_replacement(text, replacement, earlier_definitions)
    return Rewrite(raw, original_texts)


def _build_entire_rewrite(raw: bytes, original_text: str) -> Rewrite:
    return Rewrite(raw, {ENTIRE_FILE: OriginalText.from_replacement(original_text, raw.decode("utf-8"))})
