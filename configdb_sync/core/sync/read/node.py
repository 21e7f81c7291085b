"""Prepare a node for syncing: verify its identity, and find its data sources, sync records and ConfigDB level."""

from collections.abc import Callable, Mapping
from dataclasses import dataclass

from configdb_sync.basics.common.jsonvalues import Json
from configdb_sync.basics.common.optional_steps import OptionalSteps, Step
from configdb_sync.basics.common.stages import Stage
from configdb_sync.basics.hiera import hierarchy
from configdb_sync.basics.hiera.data_source_config import list_data_sources
from configdb_sync.basics.hiera.data_sources import NodeMap, map_data_sources_to_files
from configdb_sync.basics.hiera.documents import HieraDocument
from configdb_sync.basics.hiera.layouts import NodeFacts, detect_layout, extract_facts
from configdb_sync.core.overrides.tracking.observations import hash_key_digests
from configdb_sync.core.sync.node_log import log_failure, log_step
from configdb_sync.core.sync.options import Accept, RunOptions
from configdb_sync.core.sync.plan import NodePlan
from configdb_sync.core.sync.read.broken_files import rebuild_broken_files
from configdb_sync.core.sync.read.configdb_node import RemoteNode
from configdb_sync.core.sync.read.context import RunContext
from configdb_sync.core.sync.read.fingerprint import NodeFingerprint, compute_files_digest, decode_fingerprint
from configdb_sync.core.sync.read.node_hierarchy import read_hierarchy, record_hierarchy
from configdb_sync.core.sync.read.node_identity import IdentityGuard, NodeIdentifier
from configdb_sync.errors import ConfigDBSyncError, DocumentError, NodeError
from configdb_sync.fuel.nodes.node_files import YAML_SUFFIX, NodeFile, NodeSnapshot
from configdb_sync.infrastructure.store.records import NewerRecord, Record


@dataclass(frozen=True)
class NodeRecords:
    """The sync records of one node's files, by data source.

    Attributes:
        local: The records for the current environment and source location.
        newer: More recent records for the same node ID, from another environment or source location.
    """

    local: Mapping[str, Record]
    newer: Mapping[str, NewerRecord]

    def is_superseded(self, data_source: str) -> bool:
        """Return whether another sync might have written a file after its record in ``local`` was saved.

        This is true if a newer record exists for the same node ID, and shares either this sync's environment or its
        source location (such as the ``--from`` directory). A record that shares neither is ignored, because it could
        describe an unrelated node with the same ID.
        """
        newer = self.newer.get(data_source)
        return newer is not None and not (newer.is_other_environment and newer.is_other_source)

    def has_overrides_from_environment(self, data_source: str) -> bool:
        """Return whether the most recent sync of a file left overrides from this environment in it."""
        if self.is_superseded(data_source):
            newer = self.newer[data_source]
            return not newer.is_other_environment and bool(newer.record.overridden)
        return data_source in self.local and bool(self.local[data_source].overridden)


@dataclass(frozen=True, repr=False)
class OpenNode:
    """The data about one node that all steps of a sync share.

    Attributes:
        base_documents: The files that contain the node's facts, such as ``astute.yaml``, by path.
        facts: The facts in the base documents, including any overrides.
        hierarchy: The node's Hiera hierarchy as JSON, or None if it is unknown.
        layout_notes: Notes about the node's data sources and hierarchy. They remain valid after the sync.
        plan: Collects the results of the steps.
        broken_files: The broken files that a restore will replace, by path. ``snapshot`` contains their last synced
            versions.
    """

    context: RunContext
    snapshot: NodeSnapshot
    base_documents: Mapping[str, HieraDocument]
    facts: NodeFacts
    node_map: NodeMap
    guard: IdentityGuard
    records: NodeRecords
    remote: RemoteNode
    hierarchy: Json
    layout_notes: tuple[str, ...]
    plan: NodePlan
    broken_files: Mapping[str, NodeFile]

    @property
    def id(self) -> str:
        """The node's ID."""
        return self.snapshot.node_id

    @property
    def options(self) -> RunOptions:
        """The options of the run."""
        return self.context.run.options

    @property
    def optional_steps(self) -> OptionalSteps:
        """The guard for the work that Puppet does not depend on."""
        return self.context.run.optional_steps

    @property
    def supports_writes(self) -> bool:
        """Whether the documents are the node's real files."""
        return self.context.run.source.supports_writes

    @property
    def is_new(self) -> bool:
        """Whether the node's data has never been uploaded."""
        return not self.records.local and not self.remote.has_values

    def map_sources_to_paths(self) -> dict[str, str]:
        """Return the path of each of the node's data sources, including files that an override may create."""
        if not self.supports_writes:
            return {name: path for name, path in self.node_map.sources.items() if path in self.snapshot.files}
        paths = dict(self.node_map.sources)
        for data_source in self.context.remote.data_sources:
            path = None if data_source in paths else self.node_map.get_path(data_source)
            if path is not None:
                paths[data_source] = path
        return paths

    def parse_file(self, path: str) -> HieraDocument | None:
        """Return a file's document, or None if it is missing. Raises ``DocumentError``."""
        return self.base_documents.get(path) or _parse_file(self.context, self.snapshot, path)

    def run_for_each_source[T](self, paths: Mapping[str, str], step: Callable[[str], T | None]) -> dict[str, T]:
        """Call ``step`` for each data source in ``paths``, and return the results that are not None.

        If a data source fails, the error is added to the plan, and processing continues with the next data source.
        """
        results = {}
        for data_source, path in paths.items():
            try:
                result = step(data_source)
            except ConfigDBSyncError as error:
                self.context.breaker.record_failure(error)
                log_failure(self.id, path, error)
                self.plan.problems += (error.with_context(node=self.id, file=path, data_source=data_source),)
                continue
            self.context.breaker.record_success()
            if result is not None:
                results[data_source] = result
        return results

    def complete_hierarchy(self) -> Json:
        """Return the node's Hiera hierarchy for storing in ConfigDB.

        Call this after planning, because the result lists the files that the sync could not read.
        """
        if self.hierarchy is None or not self.plan.problems:
            return self.hierarchy
        parse = self.context.run.source.parse
        return record_hierarchy(hierarchy.from_json(self.hierarchy), self.snapshot, self.facts, self.plan, parse)


def open_node(context: RunContext, snapshot: NodeSnapshot) -> OpenNode | NodePlan:
    """Identify a node from its files, and load the data needed to sync it.

    If nothing has changed since the node was last in sync, the result is a ``NodePlan`` that contains no changes.
    Raises ``ConfigDBSyncError`` if the node cannot be synced at all.
    """
    node_id, options = snapshot.node_id, context.run.options
    snapshot = context.run.source.prepare_snapshot(snapshot, context)
    remote = None
    with context.run.optional_steps.guard(Step.FINGERPRINTS):
        fingerprint = _find_fingerprint(context, node_id)
        files_digest = None if fingerprint is None else digest_node_files(context, snapshot)
        if fingerprint is not None and files_digest is not None:
            remote = context.open_remote_node(fingerprint.node.levels)
            if remote.compute_fingerprint_state(files_digest) == fingerprint.state:
                return _plan_unchanged_node(context, node_id, fingerprint)

    # Include unreadable files. Treating them as missing would delete their values from ConfigDB.
    paths = {*snapshot.files, *(path for path in snapshot.errors if not path.endswith("/"))}
    layout = detect_layout(paths)
    files_on_node = snapshot.files
    base_paths = {path.removesuffix(YAML_SUFFIX): path for path in layout.base_files}
    snapshot = rebuild_broken_files(context, snapshot, base_paths, may_be_empty=False)
    base_documents = {path: _parse_base_file(context, snapshot, path) for path in layout.base_files}
    base_values = {path: document.values for path, document in base_documents.items()}
    facts = extract_facts(layout, base_values)
    NodeIdentifier(context.run).check(snapshot, facts, layout)
    node_map = map_data_sources_to_files(
        list_data_sources(layout, facts.scope, options.data_sources), facts.scope, paths
    )
    snapshot = rebuild_broken_files(context, snapshot, node_map.sources)
    levels = options.addresses.resolve_facts(facts.scope)
    context.remote.claim_level(levels, node_id)
    if remote is None or remote.levels != levels:
        remote = context.open_remote_node(levels)

    plan = NodePlan.from_node_map(node_id, facts.fqdn, node_map)
    for path in node_map.undeclared:
        log_step(node_id, path, "ignored, because it belongs to no data source")
    node_hierarchy = read_hierarchy(snapshot, remote, plan)
    context.remote.require_data_sources(tuple(node_map.sources))
    return OpenNode(
        context,
        snapshot,
        base_documents,
        facts,
        node_map,
        IdentityGuard(layout, base_values, options),
        NodeRecords(context.records.load(node_id), context.records.load_newer(node_id)),
        remote,
        record_hierarchy(node_hierarchy, snapshot, facts, plan, context.run.source.parse),
        plan.notes,
        plan,
        broken_files={path: file for path, file in files_on_node.items() if file is not snapshot.files[path]},
    )


def digest_node_files(context: RunContext, snapshot: NodeSnapshot) -> str | None:
    """Return a digest of the node's files, which is used to skip the node if nothing has changed.

    Returns None if the node must be examined in any case. For example, ``node restore`` and ``--accept-node`` can
    change a node that is already in sync.
    """
    options, node_list = context.run.options, context.run.node_list
    # Fingerprints are not valid in the `pre` stage, which skips missing files. They are also not valid for a restore or
    # with an --accept option, which may change a node that is in sync.
    is_ordinary_run = options.stage is not Stage.PRE and options.ambiguity_winner is Accept.NEITHER
    if not context.run.source.supports_writes or not is_ordinary_run:
        return None
    nailgun_entry = "" if node_list is None else node_list.describe_node(snapshot.node_id)
    records_digest = context.records.compute_digest(snapshot.node_id)
    return compute_files_digest(snapshot, options.levels, options.data_sources, nailgun_entry, records_digest)


def _find_fingerprint(context: RunContext, node_id: str) -> NodeFingerprint | None:
    """Return a node's stored fingerprint, or None if it cannot be used to skip the node.

    It cannot be used in the ``main`` stage, or if the node's rules or tracked keys have changed.
    """
    # Even if the files are unchanged, the `main` stage must record that globals.yaml was regenerated and that the
    # deployment's tasks will read the overrides.
    if context.run.options.stage is Stage.MAIN or node_id not in context.fingerprints:
        return None
    fingerprint = decode_fingerprint(context.fingerprints[node_id])
    if fingerprint is None or fingerprint.rules_digest != context.rules.compute_digest(fingerprint.node):
        return None
    tracked_keys = context.get_tracked_keys(node_id)
    if context.tracked_keys is not None and fingerprint.keys_digest != hash_key_digests(tracked_keys):
        return None
    return fingerprint


def _plan_unchanged_node(context: RunContext, node_id: str, fingerprint: NodeFingerprint) -> NodePlan:
    """Return the plan of a node that matches its fingerprint, without parsing its files."""
    if context.run.node_list is not None:
        context.run.node_list.check_node_identity(node_id, fingerprint.node.fqdn)
    context.remote.claim_level(fingerprint.node.levels, node_id)
    context.remote.require_data_sources(fingerprint.required_sources)
    log_step(node_id, "skipped", "its files, rules and data in ConfigDB are unchanged since it was last in sync")
    return NodePlan(
        node_id,
        fingerprint.node.fqdn,
        unchanged_sources=fingerprint.unchanged_sources,
        undeclared_files=fingerprint.undeclared_files,
        notes=fingerprint.notes,
        warnings=fingerprint.warnings,
        inventory_node=fingerprint.node,
    )


def _parse_base_file(context: RunContext, snapshot: NodeSnapshot, path: str) -> HieraDocument:
    """Parse a file that holds the node's facts. Raises ``NodeError`` if it is missing or unreadable."""
    if path in snapshot.errors:
        raise NodeError(f"cannot read the node's facts: {snapshot.errors[path].message}", file=path)
    document = _parse_file(context, snapshot, path)
    if document is None:
        raise NodeError(f"the node has no {path}, so its facts are unknown", file=path)
    return document


def _parse_file(context: RunContext, snapshot: NodeSnapshot, path: str) -> HieraDocument | None:
    file = snapshot.files.get(path)
    if file is None:
        return None
    try:
        return context.run.source.parse(file)
    except DocumentError as error:
        raise error.with_context(node=snapshot.node_id, file=path) from error
