"""The one path that every change takes: plan it, store it, render it, and record its effect on the nodes.

The editor also stores the holds, which keep a change from the nodes that its rollout has not reached.
"""

import logging
from collections import defaultdict
from collections.abc import Callable, Collection, Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass, replace
from typing import NamedTuple

from configdb_sync.basics.common import failpoints
from configdb_sync.basics.common.blocks import LargeBlockCache
from configdb_sync.basics.common.jsonvalues import ABSENT, Document, is_json_equal
from configdb_sync.basics.common.names import LevelPath
from configdb_sync.basics.common.optional_steps import OptionalSteps, Step
from configdb_sync.configdb.client import changes
from configdb_sync.configdb.client.model import DocumentEdit
from configdb_sync.core.overrides.adoption import Adoption
from configdb_sync.core.overrides.model.history_entries import FAILURE_ACTION
from configdb_sync.core.overrides.model.holds import HoldSummary
from configdb_sync.core.overrides.model.rule_set import RuleSet
from configdb_sync.core.overrides.model.rules import ALL_NODES, Scope, Target, list_keys
from configdb_sync.core.overrides.plan.planner import ChangePlanner, list_edited_levels
from configdb_sync.core.overrides.plan.request import ChangeRequest, HoldRequest
from configdb_sync.core.overrides.render.node_data import NodeData
from configdb_sync.core.overrides.render.rendering import Rendering, render
from configdb_sync.core.overrides.report.history_keys import add_key_changes
from configdb_sync.core.overrides.report.kept_overrides import describe_kept_overrides
from configdb_sync.core.overrides.report.results import ChangeResult
from configdb_sync.core.overrides.store import conversion
from configdb_sync.core.overrides.store.storage import RENDER_COMMENT, check_rules_exist
from configdb_sync.core.overrides.tracking.observations import ChangedNode
from configdb_sync.errors import ConcurrentChangeError, ConfigDBSyncError, ConflictError

_LOG = logging.getLogger(__name__)
_MAX_TRIES = 30


class WriteAccess(NamedTuple):
    """The callbacks that an editor needs to store changes. The holder of the environment lock provides them.

    Attributes:
        check_writable: Raises ``ConfigDBSyncError`` if the given data source must not be written now, because the lock
            was lost or the tenant registry forbids it.
        record_nodes: See ``ChangeTracker.record``.
        record_held: Called with all changes that are held on any node, whenever that set may have changed.
        record_values: Called with the ``(node ID, data source)`` pairs whose uploaded values were edited in ConfigDB.
    """

    check_writable: Callable[[str], None]
    record_nodes: Callable[[Mapping[str, ChangedNode], Collection[str] | None, bool], None]
    record_held: Callable[[HoldSummary], None]
    record_values: Callable[[Collection[tuple[str, str]]], None] = lambda _files: None


@dataclass(frozen=True, kw_only=True)
class OverrideEditor(ChangePlanner):
    """Changes the overrides of one environment.

    Another master that does not share the environment lock may change the rules concurrently. In that case the write
    fails, and the request is applied again to the updated rules. Every method may raise ``ConfigDBError``.

    Attributes:
        access: The callbacks that authorize and record writes, or None for a dry run, which stores nothing.
        confirm: Called with the preview of a change before anything is stored. It can raise an exception to stop it.
    """

    access: WriteAccess | None
    confirm: Callable[[ChangeResult], None] = lambda _preview: None

    @property
    def is_dry_run(self) -> bool:
        """Whether changes are only validated and previewed."""
        return self.access is None

    def check_writable(self, data_source: str) -> None:
        """Raise ``ConfigDBSyncError`` if a data source must not be written now. A dry run is not checked."""
        if self.access is not None:
            self.access.check_writable(data_source)

    def check_rendering(self, rendering: Rendering) -> None:
        """Check the data sources that change. Once the rules are stored, it is too late to refuse the whole change."""
        for source in filter(rendering.is_changed, rendering.data.values):
            self.check_writable(source)

    def _require_access(self) -> WriteAccess:
        if self.access is None:
            raise RuntimeError("an editor that was opened for a dry run cannot write")
        return self.access

    def change(self, request: ChangeRequest) -> ChangeResult:
        """Change the rules in one conditional write, and render them. Raises ``SettingsError`` for an invalid change.

        The work of an interrupted change is finished too.
        """
        unwritten_values = request.values
        for _ in range(_MAX_TRIES):
            document, etag = self.storage.read_rules_document()
            plan = self.plan(request, document)
            self.confirm(plan.result)
            if self.access is None:
                _LOG.debug("did not store the rules: this is only a preview")
                return plan.result
            for edit in unwritten_values:
                changes.apply_edit(self.storage.client, edit, request.reason)
            unwritten_values = ()
            has_entry = bool(plan.result.change or plan.adoption.is_changed)
            if not (has_entry or conversion.is_outdated(document)):
                _LOG.debug("did not store the rules: the request changes nothing")
            elif not self._store(plan.rule_set, document, etag, has_history_entry=has_entry):
                continue
            failpoints.hit("rules-written")
            self._finish_adoption(plan.adoption, document)
            if plan.held is not None:
                self.access.record_held(plan.held)
            node_data = plan.node_data
            if request.values:
                node_data = self.read_targets(plan.rule_set.unfinished)
                self.access.record_values(list(_iter_edited_files(request.values, plan.node_data)))
            # The change is now committed. If a node cannot be rendered, the error is reported, and the next change or
            # sync repairs the node.
            comment = RENDER_COMMENT
            if any(target.data_source for target in plan.rule_set.unfinished):
                comment = request.reason or request.action
            return replace(plan.result, errors=self._render(plan.rule_set, node_data, comment))
        raise _build_contention_error()

    def store_adoption(self, paths: Iterable[LevelPath] | None) -> Adoption:
        """Adopt the outside edits at these levels or at all levels, without rendering them. A sync does that."""
        for _ in range(_MAX_TRIES):
            document, etag = self.storage.read_rules_document()
            adoption = self.adopt_and_hold(self._check_rules_not_lost(self.storage.parse_rules(document)), paths)
            if not adoption.is_changed or self._store(adoption.rule_set, document, etag, has_history_entry=True):
                self._finish_adoption(adoption, document)
                if adoption.is_changed and adoption.rule_set.watched_keys:
                    self._require_access().record_held(self.summarize_holds(adoption.rule_set))
                return adoption
        raise _build_contention_error()

    def change_holds(self, request: HoldRequest) -> HoldSummary:
        """Record a rollout event, such as the start or failure of a batch.

        The overrides of the affected nodes are rendered again. Returns the changes that are now held on those nodes.

        A failure to render a node is only logged, because every sync renders the node again before writing its files.
        """
        for _ in range(_MAX_TRIES):
            document, etag = self.storage.read_rules_document()
            current = self._check_rules_not_lost(self.storage.parse_rules(document))
            if current.unfinished or conversion.is_outdated(document):
                self.finish()
                document, etag = self.storage.read_rules_document()
                current = self.storage.parse_rules(document)
            scopes = [ALL_NODES] if request.node_ids is None else [Scope("node", name) for name in request.node_ids]
            keys = request.keys | current.watched_keys
            node_data = list(self.read_nodes(self.select_nodes(map(Target, scopes)), keys))
            if (paths := list_edited_levels(node_data, current)) and self.store_adoption(paths).is_changed:
                continue
            hold_editor = self.build_hold_editor(current, node_data)
            request.edit(hold_editor)
            rule_set = hold_editor.rule_set
            if not rule_set.is_same_version(current):
                if request.failure_reason:
                    entry = ChangeRequest(FAILURE_ACTION, reason=request.failure_reason)
                    rule_set = rule_set.apply(self.build_change(entry, current, current.rules))
                if not self._store(rule_set, document, etag, has_history_entry=bool(request.failure_reason)):
                    continue
                for error in self._render_nodes(rule_set, node_data, keys, RENDER_COMMENT):
                    _LOG.warning("the effective data in ConfigDB is outdated until the next sync: %s", error)
            held = hold_editor.summarize()
            if request.node_ids is None:
                self._require_access().record_held(held)
            return held
        raise _build_contention_error()

    def would_change_holds(self, request: HoldRequest) -> bool:
        """Return whether ``change_holds`` would store anything. This also works in a dry run."""
        current = self.read_rules()
        node_data = list(self.read_nodes(self.inventory.nodes, request.keys | current.watched_keys))
        hold_editor = self.build_hold_editor(current, node_data)
        request.edit(hold_editor)
        return not hold_editor.rule_set.is_same_version(current)

    def finish(self) -> None:
        """Store the rules in the current format, and render what an interrupted change has left."""
        for error in self.change(ChangeRequest("finish", shows_values=False)).errors:
            _LOG.warning("could not finish an interrupted change: %s", error)

    def _store(self, rule_set: RuleSet, document: Document, etag: str | None, *, has_history_entry: bool) -> bool:
        """Replace the rules ``document``, and return False if someone else has changed it."""
        if any(change.keys for change in rule_set.history if not change.packed_keys):
            # The archive keeps no other values.
            masker, nodes = self.load_masker(rule_set), self.inventory.nodes
            history = tuple(add_key_changes(change, masker, nodes) for change in rule_set.history)
            rule_set = replace(rule_set, history=history)
        if not self.storage.write_rules(rule_set, document, etag, has_history_entry=has_history_entry):
            _LOG.debug("someone else has changed the rules; starting again")
            return False
        _LOG.debug("stored revision %d of the rules", rule_set.revision)
        if conversion.is_outdated(document) or not document:
            masker = self.storage.load_masker(self.base_masker, rule_set)
            for line in describe_kept_overrides(rule_set, self.storage.environment_id, masker):
                _LOG.warning("%s", line)
        return True

    def _finish_adoption(self, adoption: Adoption, old_document: Document) -> None:
        """List the adopted blocks in their ledgers, because their nodes may not be rendered for a long time."""
        for document in adoption.documents:
            self.storage.claim_blocks(document.scope, document.data_source, document.edits)
        for rule in adoption.rule_set.rules if conversion.is_outdated(old_document) else ():
            self.storage.claim_blocks(rule.scope, rule.data_source or "", rule.sent or {})

    def _render(self, rule_set: RuleSet, node_data: Sequence[NodeData], comment: str) -> tuple[ConfigDBSyncError, ...]:
        """Render the ``unfinished`` targets, and remove them from the stored rules. Return any errors."""
        targets = rule_set.unfinished
        with LargeBlockCache().activate():
            errors = self._render_nodes(rule_set, node_data, list_keys(targets), comment)
        rendered = {(data.node.levels[-1:], source) for data in node_data for source in data.values}
        keys_by_document = defaultdict(list)
        for scope, key, source in targets:
            if (
                key is not None
                and source
                and source in self.storage.definitions
                and (scope.levels[-1:], source) not in rendered
            ):
                keys_by_document[scope, source].append(key)
        try:
            for (scope, source), keys in keys_by_document.items():
                sent = rule_set.get_sent_document(scope.levels, source)
                self.storage.write_sent_blocks(scope, source, {key: sent.get(key, ABSENT) for key in keys}, comment)
            if targets and not errors:
                self.storage.finish_targets(rule_set)
        except ConfigDBSyncError as error:
            return *errors, error
        return errors

    def _render_nodes(
        self, rule_set: RuleSet, node_data: Iterable[NodeData], keys: Collection[str] | None, comment: str
    ) -> tuple[ConfigDBSyncError, ...]:
        """Render and store the blocks of nodes that were read with these top-level ``keys``, and return any errors."""
        conflicts: list[ConfigDBSyncError] = []
        changed_nodes: dict[str, ChangedNode] = {}
        optional_steps = OptionalSteps()
        try:
            for _ in range(_MAX_TRIES):
                conflicts, nodes = [], []
                for data in node_data:
                    nodes.append(data.node)
                    check_rules_exist(rule_set, data.ledger)
                    rendering = render(data, rule_set, self.now)
                    self.check_rendering(rendering)
                    try:
                        if not any(map(rendering.is_changed, data.values)):
                            # The node data was read before the rules changed and may be outdated. A conditional write
                            # would detect this, but there is nothing to write, so check explicitly.
                            self.storage.check_unchanged(data)
                        self.storage.write_rendering(rendering, rule_set.revision, data.values, comment)
                        rendering = rendering.assume_stored(data.ledger)
                    except ConflictError as error:
                        conflicts.append(error.with_context(node=data.node.id))
                    if data.node.id not in self.inventory.removed_ids:
                        with optional_steps.guard(Step.COUNTS):
                            is_missing = data.node.id in self.inventory.missing_ids
                            changed_nodes[data.node.id] = ChangedNode.build(
                                rendering, self._get_tracked(data.node).keys, is_missing=is_missing
                            )
                if not nodes:
                    break
                latest_rule_set = self.storage.read_rules()
                if latest_rule_set.is_same_version(rule_set) and not conflicts:
                    break
                node_data, rule_set = self.read_nodes(nodes, keys), latest_rule_set
        except ConfigDBSyncError as error:
            conflicts.append(error)
        self._require_access().record_nodes(changed_nodes, keys, not conflicts and not optional_steps.failures)
        return tuple(conflicts)


def _iter_edited_files(edits: Iterable[DocumentEdit], node_data: Sequence[NodeData]) -> Iterator[tuple[str, str]]:
    """Yield the ``(node ID, data source)`` of the files whose values the edits change."""
    for edit in edits:
        source = edit.address.data_source
        for data in node_data:
            if not is_json_equal(data.values.get(source), data.with_values(edit).values.get(source)):
                yield data.node.id, source


def _build_contention_error() -> ConcurrentChangeError:
    message = "someone else kept changing the override rules, so nothing was stored"
    return ConcurrentChangeError(message, hint="try again")
