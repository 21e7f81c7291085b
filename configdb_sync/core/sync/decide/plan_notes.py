"""Add notes about a document to the sync plan, and report values that require the operator's decision."""

from collections.abc import Callable, Iterator

from configdb_sync.basics.common.jsonvalues import Json
from configdb_sync.basics.common.masking import Masker
from configdb_sync.basics.common.optional_steps import Step
from configdb_sync.basics.hiera.documents import HieraDocument
from configdb_sync.basics.hiera.keys import KeyPath, format_key
from configdb_sync.core.inventory.keys import get_value
from configdb_sync.core.inventory.storage import list_indexed_ids
from configdb_sync.core.overrides.report.warnings import OverrideWarning, WarningKind
from configdb_sync.core.sync.attribute.base_values import NodeValues, SourceDocument
from configdb_sync.core.sync.attribute.manual_edits import (
    build_unrestored_error,
    describe_lost_symbols,
    format_masked_keys,
    is_changed_externally,
)
from configdb_sync.core.sync.decide.decision import Decision
from configdb_sync.core.sync.options import ChangeHandling
from configdb_sync.core.sync.plan import NodePlan
from configdb_sync.core.sync.read.node import OpenNode
from configdb_sync.errors import UnknownOriginError
from configdb_sync.fuel.nodes.node_files import NodeFile, format_copy_path


def add_notes_and_problems(node: OpenNode, decision: Decision, get_masker: Callable[[], Masker]) -> None:
    """Update the node's plan with a document's notes, warnings and any problems for the operator to resolve."""
    plan, options, source, node_values = node.plan, node.options, decision.source, decision.node_values
    with node.optional_steps.guard(Step.WARNINGS):
        _report_node_changes(plan, node_values, get_masker)
        plan.notes += tuple(_iter_document_notes(decision, node, get_masker))
        if broken_file := node.broken_files.get(source.path):
            plan.notes += tuple(_describe_rebuilt_file(decision, broken_file, get_masker()))
    if decision.undecided_leaves:
        masker = get_masker()
        keys = format_masked_keys(decision.undecided_leaves, masker)
        old_values = {path: get_value(node_values.values, path) for path in decision.undecided_leaves}
        has_secret = any(masker.mask(path, value) != value for path, value in old_values.items())
        plan.problems += (
            _build_unknown_origin_error(source, keys, node.id, options.environment, has_secret=has_secret),
        )
        if has_secret:
            plan.doubtful_secret_files += (source.path,)
    is_uploaded = node_values.kept_values is None
    if (node_values.values_before_edits or not is_uploaded) and options.node_changes is ChangeHandling.UNDO:
        plan.problems += (build_unrestored_error(source, node.id, options.environment, is_uploaded=is_uploaded),)


def _describe_rebuilt_file(decision: Decision, file: NodeFile, masker: Masker) -> Iterator[str]:
    yield (
        f"{file.path}: the file is broken, so a restore replaces it with the stored version, and keeps a copy on the"
        f" node as {format_copy_path(file)}"
    )
    blocks: dict[KeyPath, Json] = {(key,): block for key, block in decision.target.items()}
    yield from describe_lost_symbols(file.path, blocks, {}, masker)


def _report_node_changes(plan: NodePlan, node_values: NodeValues, get_masker: Callable[[], Masker]) -> None:
    """Report the changes in a file that are not uploaded to ConfigDB."""
    source = node_values.source
    # A withheld upload is already reported as a problem.
    is_withheld = any(change.data_source == source.data_source for change in plan.unsafe_changes)
    if node_values.kept_values is not None and not is_withheld:
        plan.notes += (f"{source.path}: the changes made on the node were not uploaded",)
    for leaf in node_values.edited_leaves:
        key = get_masker().mask_path(leaf.path)
        message = f"{source.path}: {format_key(key)} was edited on the node while overridden; the edit is discarded"
        plan.warnings += (OverrideWarning(WarningKind.EDITED, key, message, data_source=source.data_source),)


def _iter_document_notes(decision: Decision, node: OpenNode, get_masker: Callable[[], Masker]) -> Iterator[str]:
    """Yield the plan's notes for a document: changes of uncertain or external origin, and the parser's warnings."""
    source, node_values = decision.source, decision.node_values
    if node_values.taken_over_leaves:
        keys = format_masked_keys(node_values.taken_over_leaves, get_masker())
        yield (
            f"{source.path}: Fuel now sets the same values as the overrides of {keys}, so these values apply even"
            " without an override"
        )
    if uncertain_leaves := [path for path in node_values.unknown_leaves if path not in decision.undecided_leaves]:
        keys = format_masked_keys(uncertain_leaves, get_masker())
        yield (
            f"{source.path}: cannot tell whether Fuel now sets {keys} to the same values as the overrides; if you"
            " remove the overrides, you will have to choose whether to revert these keys in the file"
        )
    stored_digest = node.remote.get_values_digest(source.data_source)
    is_changed = source.record is not None and is_changed_externally(stored_digest, node_values.digest, source.record)
    # `node forget` deletes the node's index entry together with most of its values, and keeps the record.
    if is_changed and node.id in list_indexed_ids(node.context.remote.root_bookkeeping):
        yield f"{source.data_source}: someone else changed its values in ConfigDB; the node's values replace them"
    if source.document is not None:
        yield from list_parser_notes(source.path, source.document)


def list_parser_notes(path: str, document: HieraDocument) -> list[str]:
    """Convert the parser's warnings about a file, such as duplicate keys, into notes for the sync plan."""
    return [f"{path}: {warning}" for warning in document.warnings]


def _build_unknown_origin_error(
    source: SourceDocument, keys_text: str, node_id: str, environment_id: int, *, has_secret: bool
) -> UnknownOriginError:
    """Return the error for values that were left in a file after their override was removed."""
    command = f"configdb-sync sync --env {environment_id}"
    alternative = f"revert it with `{command} --accept-configdb`"
    if has_secret:
        # Reverting could restore an obsolete password, so suggest the safer option first.
        alternative = (
            f"have Fuel write it again with `configdb-sync deploy --env {environment_id}`; use --accept-configdb only"
            " if the earlier secret is still valid"
        )
    reason = "its sync record is lost" if source.ambiguous_leaves else "Fuel itself may now set the same value"
    return UnknownOriginError(
        f"the override of {keys_text} expired or was removed, but its value was left in the file because {reason}",
        hint=f"keep it with `{command} --accept-node`, or {alternative}",
        node=node_id,
        file=source.path,
        data_source=source.data_source,
    )
