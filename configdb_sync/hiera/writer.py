"""New content for a file: only what must change does, and all of it can be taken back to the byte (U10, U18).

Rules:

* The file *as the node wrote it* is the file with every kept text put back. What is written differs from it in those
  top-level keys that get another value, in keys that it doesn't have (they are appended), and in keys with an
  alias into one of these, which are written out. Their own texts are ``kept``; "" stands for a key that wasn't there.
* Where that can't be done key by key (a root in flow style, ``? `` keys, a key that stands twice, merge keys at the
  top, a key that is taken out), the whole of the node's text is kept under the key ``""`` (``WHOLE``), alone. A
  top-level key that is itself empty is never kept any other way, so the two can't be confused.
* A kept text belongs to its key and to what was written then: it counts as long as just that text stands there,
  wherever the key is by now and whatever the node did to others. Else the node wrote the key again (or the file, for a
  whole text), and what stands there now is its own.
* Types that JSON lacks come from the node's own text at the same place, then from the file's present text, then from
  the given marks; the rule is in ``marks``.
* The new content is read again and must hold the target, type for type.
"""

from __future__ import annotations

import hashlib
from collections.abc import Mapping
from dataclasses import dataclass, field, replace
from typing import TYPE_CHECKING

from configdb_sync.common.jsonvalues import Json, is_json_equal
from configdb_sync.errors import DocumentError
from configdb_sync.hiera.dumper import YamlStyle, check_serializable, dump_block
from configdb_sync.hiera.errors import build_document_error
from configdb_sync.hiera.file_text import FileText
from configdb_sync.hiera.type_marks import restore_key_type, restore_types, to_json

if TYPE_CHECKING:
    from configdb_sync.hiera.documents import HieraDocument, HieraReader

ENTIRE_FILE = ""
"""The key of ``Rewrite.kept`` under which a file's whole text stands."""


@dataclass(frozen=True)
class OriginalText:
    """The node's own text of what a write replaced ("" for a key that wasn't there).

    ``written`` are the sha256 (hex) of the texts that we wrote in its place: one, or two while a write is unconfirmed.
    """

    text: str = field(repr=False)
    replacement_digests: tuple[str, ...]

    @classmethod
    def from_replacement(cls, text: str, replacement: str) -> OriginalText:
        """Return the node's ``text``, in whose place ``written`` is written."""
        return cls(text, (_hash_text(replacement),))

    def is_replaced_by(self, text: str) -> bool:
        """Return whether ``text``, which stands in its place now, is one that we wrote there."""
        return _hash_text(text) in self.replacement_digests


def merge_original_texts(
    earlier: Mapping[str, OriginalText], later: Mapping[str, OriginalText]
) -> dict[str, OriginalText]:
    """Return the texts kept for a file that may be in either of two states; ``other`` is the later one."""
    both = {
        key: replace(later[key], replacement_digests=earlier[key].replacement_digests + later[key].replacement_digests)
        for key in earlier.keys() & later
    }
    return {**earlier, **later, **both}


def _hash_text(text: str) -> str:
    return hashlib.sha256(text.encode("utf-8")).hexdigest()


@dataclass(frozen=True)
class Rewrite:
    """A file's new content and the node's own texts of what it replaced: by top-level key, or all under ``WHOLE``."""

    raw: bytes = field(repr=False)
    original_texts: Mapping[str, OriginalText] = field(repr=False)


def render_file(reader: HieraReader, target: Mapping[str, Json], marks: Mapping[str, Json]) -> bytes:
    """Return the bytes of a new file. Raises ``DocumentError``."""
    check_serializable(dict(target))
    return _render_entire_file(_KeyRenderer(reader, target, None, (marks,)), YamlStyle())


def rewrite_document(
    reader: HieraReader,
    current: HieraDocument,
    target: Mapping[str, Json],
    original_texts: Mapping[str, OriginalText],
    marks: Mapping[str, Json],
) -> Rewrite:
    """Return the new content of a file and what is kept of it. Raises ``DocumentError``."""
    known = current.values
    check_serializable({key: value for key, value in target.items() if key not in known or known[key] is not value})
    own = _restore_original(reader, current, original_texts)
    if _has_values(own, target):
        return Rewrite(own.raw, {})
    task = _KeyRenderer(reader, target, own, (current.get_type_marks(), marks))
    file = reader.parse_file_text(own.raw)
    found = None if file is None else _rewrite_by_key(task, own, file)
    whole = own.raw.decode("utf-8")
    if found is not None and ENTIRE_FILE not in found.original_texts:
        texts = {key: one.text for key, one in found.original_texts.items()}
        if _restore_texts(reader.parse_file_text(found.raw), texts) == whole:
            return found
    if found is None:
        raw = _render_entire_file(task, YamlStyle() if file is None else replace(file.style, newline="\n"))
    else:
        raw = found.raw
    return Rewrite(raw, {ENTIRE_FILE: OriginalText.from_replacement(whole, raw.decode("utf-8"))})


def _restore_original(reader: HieraReader, present: HieraDocument, kept: Mapping[str, OriginalText]) -> HieraDocument:
    """Return the document as the node wrote it: the present one, with what we know that we replaced put back."""
    if ENTIRE_FILE in kept and kept[ENTIRE_FILE].is_replaced_by(present.raw.decode("utf-8")):
        whole = _try_read(reader, kept[ENTIRE_FILE].text)
        if whole is not None:
            return whole
    file = reader.parse_file_text(present.raw)
    if file is None:
        return present
    ours = {
        place.key: kept[place.key].text
        for place in file.sections
        if place.key and place.key in kept and kept[place.key].is_replaced_by(place.text)
    }
    own = _try_read(reader, _restore_texts(file, ours))
    if own is not None:
        return own
    # One of them means nothing any more, such as an alias to what the node took out.
    fitting: dict[str, str] = {}
    for key, text in ours.items():
        found = _try_read(reader, _restore_texts(file, {**fitting, key: text}))
        if found is not None:
            own, fitting = found, {**fitting, key: text}
    return own or present


def _restore_texts(file: FileText | None, kept: Mapping[str, str]) -> str | None:
    """Return a file's text with the kept texts of single keys put back, None where its keys can't be told apart."""
    if file is None:
        return None
    places = {key: file.find_key(key) for key in kept}
    if any(len(indexes) != 1 for indexes in places.values()):
        return None
    file = file.replace_sections({places[key][0]: text for key, text in kept.items() if text})
    for index in sorted((places[key][0] for key, text in kept.items() if not text), reverse=True):
        file = file.remove_section(index)
    return file.render()


def _try_read(reader: HieraReader, text: str | None) -> HieraDocument | None:
    try:
        return None if text is None else reader.read(text.encode("utf-8"))
    except (DocumentError, UnicodeEncodeError):
        return None


@dataclass(frozen=True, slots=True)
class _KeyRenderer:
    """What a file is to hold. ``typing`` gives its types: the first that has a key, unless the node's own has it."""

    reader: HieraReader
    target: Mapping[str, Json]
    original: HieraDocument | None
    fallback_marks: tuple[Mapping[str, Json], ...]

    def get_marks(self, key: str) -> Mapping[str, Json]:
        if self.original is not None and key in self.original.values:
            found = self.original.get_type_marks().get(key)
        else:
            found = next((marks[key] for marks in self.fallback_marks if key in marks), None)
        return found if isinstance(found, Mapping) else {}

    def render(self, key: str, style: YamlStyle, column: int = 0) -> str:
        """Return the lines of a top-level key, the last line end left out."""
        marks = self.get_marks(key)
        return dump_block(
            restore_key_type(key, marks.get("key")), restore_types(self.target[key], marks.get("value")), style, column
        )

    def matches_target(self, found: HieraDocument, before: Mapping[str, Json], written: set[str]) -> bool:
        """Return whether a document holds the target: written keys with the types meant, others with those before."""
        if not _has_values(found, self.target):
            return False
        marks = found.get_type_marks()
        return all(
            (marks.get(key) or {}) == (self._compute_expected_marks(key) if key in written else before.get(key) or {})
            for key in self.target
        )

    def _compute_expected_marks(self, key: str) -> Json:
        marks = self.get_marks(key)
        name = restore_key_type(key, marks.get("key"))
        below = to_json(restore_types(self.target[key], marks.get("value")))[1]
        found = {} if isinstance(name, str) else {"key": name.kind}
        return found if below is None else {**found, "value": below}


def _has_values(document: HieraDocument, target: Mapping[str, Json]) -> bool:
    return is_json_equal(dict(document.values), dict(target))


def _render_entire_file(task: _KeyRenderer, style: YamlStyle) -> bytes:
    """Return the bytes of a file that holds the target and nothing else. Raises ``DocumentError``."""
    blocks = [task.render(key, style) for key in task.target]
    text = "\n".join(["---", *blocks, ""]) if blocks else "--- {}\n"
    raw = text.encode("utf-8")
    if not task.matches_target(task.reader.read(raw), {}, set(task.target)):
        raise build_document_error("Ruby would read other data from the text that would be written")
    return raw


def _rewrite_by_key(task: _KeyRenderer, own: HieraDocument, file: FileText) -> Rewrite | None:
    """Return the file with single keys exchanged, None where that doesn't give the target."""
    changed = {
        key for key in task.target if key not in own.values or not is_json_equal(own.values[key], task.target[key])
    }
    places = {index for index, place in enumerate(file.sections) if place.key in changed}
    gone = {
        index for index, place in enumerate(file.sections) if place.key is not None and place.key not in task.target
    }
    texts: dict[int, str] = {}
    kept: dict[str, OriginalText] = {}
    for index in sorted(places | _find_dependents(file, places | gone)):
        key = file.sections[index].key
        if key is None or len(file.find_key(key)) > 1:
            return None
        texts[index] = task.render(key, file.style, file.column)
        kept[key] = OriginalText.from_replacement(file.sections[index].text, texts[index])
    result = file.replace_sections(texts)
    for index in sorted(gone, reverse=True):
        result = result.remove_section(index)
    for key in task.target:
        if key in changed and not file.find_key(key):
            text = task.render(key, file.style, file.column)
            kept[key] = OriginalText.from_replacement("", text)
            result = result.append_section(key, text)
    found = _try_read(task.reader, result.render()) if result.sections else None
    return (
        Rewrite(found.raw, kept)
        if found is not None and task.matches_target(found, own.get_type_marks(), set(kept))
        else None
    )


def _find_dependents(file: FileText, changed: set[int]) -> set[int]:
    """Return the places that have an alias into a changed one, and into these, and so on."""
    found: set[int] = set()
    while True:
        touched = changed | found
        more = {
            index for index, place in enumerate(file.sections) if index not in touched and place.dependencies & touched
        }
        if not more:
            return found
        found |= more
