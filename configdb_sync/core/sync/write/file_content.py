"""Prepare a file's new content and the corresponding sync records.

This module performs no I/O.
"""

from collections.abc import Collection, Mapping
from dataclasses import dataclass, field, replace

from configdb_sync.basics.common.jsonvalues import ABSENT, Json, dumps, is_json_equal
from configdb_sync.basics.hiera.marker import replace_marker
from configdb_sync.basics.hiera.type_marks import inherit_block_marks
from configdb_sync.basics.hiera.writer import (
    OriginalText,
    Rewrite,
    drop_outdated_texts,
    merge_original_texts,
    render_new_file,
    rewrite_document,
)
from configdb_sync.core.overrides.render.rendering import Rendering, find_base_source, get_blocks
from configdb_sync.core.sync.attribute.base_values import NodeValues, SourceDocument
from configdb_sync.core.sync.decide.decision import Decision, get_keys_overridden_after_write
from configdb_sync.core.sync.plan import FileAction
from configdb_sync.fuel.nodes.node_files import HashedContent
from configdb_sync.infrastructure.store.records import Record


@dataclass(frozen=True)
class PreparedWrite:
    """A file's new content, and the sync records to save before and after writing the file."""

    pending_record: Record
    confirmed_record: Record
    content: bytes | None = field(repr=False)


def prepare_write(decision: Decision, inherited_marks: Mapping[str, Json]) -> PreparedWrite:
    """Build the new file content and two sync records for a document.

    The caller must save the *pending* record before writing the file, and the *confirmed* record afterward. The pending
    record describes both the old and the new content. After a crash, the next sync therefore recognizes either version,
    and does not mistake an override for a manual edit.

    ``inherited_marks`` contains the Ruby types of blocks copied from other files (see ``find_inherited_marks``).

    Raises:
        DocumentError: Hiera's Ruby YAML parser would be unable to read the new data.
    """
    source, action = decision.source, decision.file_action
    old_digest = source.file_digest
    old_texts = {} if source.file is None or source.record is None else dict(source.record.original_texts)
    if action is FileAction.REPLACE and source.document is not None and source.document.marker is None:
        old_texts = drop_outdated_texts(old_texts, source.file_values, decision.node_values.values_in_file)
    rewrite = _render_file(decision, old_texts, inherited_marks)

    if action is FileAction.NONE:
        content, new_digest, new_texts = None, old_digest, old_texts
    elif rewrite is None:  # The file is removed.
        content, new_digest, new_texts = None, None, {}
    else:
        content = HashedContent(rewrite.raw)
        new_digest, new_texts = content.sha256, dict(rewrite.original_texts)

    overridden = get_keys_overridden_after_write(decision)
    is_created = action is FileAction.CREATE or (action is not FileAction.REMOVE and _was_created(source))
    confirmed_record = Record(
        values_digest=decision.node_values.digest,
        file_digests=(new_digest,),
        overridden=overridden,
        original_texts=new_texts if overridden else {},
        marks=_collect_type_marks(decision, overridden),
        # A file that a sync created must no longer be deleted automatically once it contains base values.
        created=is_created and not decision.node_values.values_in_file,
        ambiguous_keys=decision.ambiguous_keys,
        values_before_edits=decision.node_values.values_before_edits,
        awaits_regeneration=decision.node_values.awaits_regeneration,
        has_kept_changes=decision.node_values.kept_values is not None,
    )
    pending_record = confirmed_record
    if action is not FileAction.NONE:
        # The run may be killed before or after the write, so this record must describe both versions of the file.
        pending_record = replace(
            confirmed_record,
            file_digests=(old_digest, new_digest),
            overridden=decision.overridden,
            original_texts=merge_original_texts(old_texts, new_texts),
            marks=_collect_type_marks(decision, decision.overridden),
            created=confirmed_record.created or _was_created(source),
        )
    return PreparedWrite(pending_record, confirmed_record, content)


def find_inherited_marks(
    decision: Decision, rendering: Rendering | None, decisions: Mapping[str, Decision]
) -> dict[str, Json]:
    """Return the Ruby types that the node's other files give the blocks that change in this file, by top-level key.

    Applying a rule can copy a block or a nested key from another file. The copy must keep its types. For example,
    Puppet's ``:undef`` symbol must not become a string.
    """
    marks: dict[str, Json] = {}
    if rendering is None or decision.file_action is FileAction.NONE:
        return marks
    source = decision.source.data_source
    for key, block in rendering.overrides.get(source, {}).items():
        base_source = find_base_source(rendering.data, get_blocks(rendering.data.values, key), source, key)
        others = (decisions[name] for name in (base_source, *rendering.data.hierarchy) if name in decisions)
        examples = [example for other in others if (example := _find_base_block(other, key))]
        if any(block_marks for _, block_marks in examples):
            marks[key] = inherit_block_marks(block, examples)
    return marks


def _find_base_block(decision: Decision, key: str) -> tuple[Json, Json] | None:
    """Return a top-level key's base value in a file with its Ruby types, which an override may have displaced."""
    source, base_values = decision.source, decision.node_values.values_in_file
    if source.document is None or key not in base_values:
        return None
    return base_values[key], _collect_type_marks(decision, [key]).get(key)


def _render_file(
    decision: Decision, original_texts: Mapping[str, OriginalText], inherited_marks: Mapping[str, Json]
) -> Rewrite | None:
    """Return the file's new content, or None if the file is unchanged or removed."""
    document = decision.source.document
    if decision.file_action is FileAction.CREATE:
        rewrite = Rewrite(render_new_file(decision.target, inherited_marks), {})
    elif decision.file_action is FileAction.REPLACE and document is not None:
        base_values = None
        if document.marker is not None:
            # The marker shows that the file was at most edited since the last write, and not generated again.
            base_values = decision.node_values.values_in_file
            document = document.reader.read(replace_marker(document.raw, None))
        rewrite = rewrite_document(document, decision.target, original_texts, inherited_marks, base_values)
    else:
        return None
    return replace(rewrite, raw=replace_marker(rewrite.raw, decision.marker))


def _was_created(source: SourceDocument) -> bool:
    """Return whether the file exists only because an earlier run created it for an override."""
    return source.file is not None and source.record is not None and source.record.created


def _collect_type_marks(decision: Decision, overridden_keys: Collection[str]) -> Mapping[str, Json]:
    """Return the Ruby types, such as Symbol, used in the base values of the overridden keys.

    Where the file contains an override instead of the base value, the types come from the sync record.
    """
    source, base_values = decision.source, decision.node_values.values_in_file
    recorded_marks = {
        key: mark
        for key, mark in ({} if source.record is None else source.record.marks).items()
        if not is_json_equal(source.file_values.get(key, ABSENT), base_values.get(key, ABSENT))
    }
    file_marks = {} if source.document is None else source.document.get_type_marks()
    return {key: mark for key, mark in {**file_marks, **recorded_marks}.items() if key in overridden_keys}


def encode_upload(node_values: NodeValues) -> bytes:
    """Return the values to upload as JSON."""
    values, document = node_values.values, node_values.source.document
    return dumps(dict(values)).encode("ascii") if document is None else document.to_json_bytes(values)
