"""Determine the base values (the values without overrides) of each of a node's documents."""

from collections.abc import Mapping
from dataclasses import replace
from functools import partial

from configdb_sync.basics.common.jsonvalues import EMPTY_DIGEST, Document, is_json_equal
from configdb_sync.basics.common.optional_steps import Step
from configdb_sync.basics.common.stages import Stage
from configdb_sync.core.inventory.keys import get_value
from configdb_sync.core.overrides.model.ledger import compute_digest
from configdb_sync.core.overrides.model.rule_set import RuleSet
from configdb_sync.core.overrides.render.derived_values import GLOBALS
from configdb_sync.core.sync.attribute.base_values import (
    NodeValues,
    SourceDocument,
    derive_node_values,
)
from configdb_sync.core.sync.attribute.evidence import collect_evidence
from configdb_sync.core.sync.attribute.lost_records import (
    attach_record,
    check_node_is_stored,
    has_lost_base_values,
    remove_unrecorded_overrides,
)
from configdb_sync.core.sync.attribute.manual_edits import handle_node_changes, is_globals_due, is_written_by_deployment
from configdb_sync.core.sync.attribute.origin import Evidence
from configdb_sync.core.sync.node_log import log_step
from configdb_sync.core.sync.options import Accept, RunOptions
from configdb_sync.core.sync.read.active_rules import RunRules
from configdb_sync.core.sync.read.configdb_node import RemoteNode
from configdb_sync.core.sync.read.deployment_history import Writer
from configdb_sync.core.sync.read.node import OpenNode
from configdb_sync.errors import AmbiguousError


def load_documents(node: OpenNode, paths: Mapping[str, str]) -> dict[str, NodeValues]:
    """Return the node's base values by data source, omitting documents that fail to load or must be skipped.

    The files that Fuel uploads, such as ``astute.yaml``, are processed first. Tasks generate the other files from them,
    so their contents help to determine who wrote each value in the other files.

    Raises:
        AmbiguousError: The node's files contain overrides, but ConfigDB has no data for the node.
    """
    context = node.context
    base_paths = {name: path for name, path in paths.items() if path in node.base_documents}
    base_evidence = Evidence(
        is_base_file=True,
        follows_upload=node.options.stage is Stage.PRE,
        load_fuel_values=partial(context.run.load_nailgun_data, node.id),
        has_secret_rule_ended=context.rules.has_secret_rule_ended,
    )
    loaded = node.run_for_each_source(base_paths, lambda name: _load_document(node, base_evidence, name, paths[name]))
    evidence = collect_evidence(list(loaded.values()), node.remote, context.rules.masker)
    other_paths = {name: path for name, path in paths.items() if name not in base_paths}
    loaded |= node.run_for_each_source(other_paths, lambda name: _load_document(node, evidence, name, paths[name]))
    _check_empty_values(node)
    if node.options.accept is not Accept.CONFIGDB and any(
        _has_our_overrides(node, node_values) for node_values in loaded.values()
    ):
        check_node_is_stored(node.remote, node.id, node.options.environment)
    return {name: loaded[name] for name in paths if name in loaded}


def _check_empty_values(node: OpenNode) -> None:
    """Fail the whole node if a file was rejected because ConfigDB unexpectedly returned no values for it.

    This applies only to servers without ETags, whose empty responses cannot be confirmed. Rules are rendered from the
    values of all documents, so continuing would move the file's overrides to the node's other files.
    """
    for problem in () if node.remote.has_etags else node.plan.problems:
        is_rejected = isinstance(problem, AmbiguousError) and not node.remote.get_values(problem.data_source or "")
        if is_rejected and node.remote.ledger.synced:
            raise problem.detach()


def _has_our_overrides(node: OpenNode, node_values: NodeValues) -> bool:
    """Return whether a file contains overrides written by a sync of this environment."""
    source = node_values.source
    is_recorded = node.supports_writes and node.records.has_overrides_from_environment(source.data_source)
    return is_recorded and source.document is not None and source.document.digest != node_values.digest


def _load_document(node: OpenNode, evidence: Evidence, data_source: str, path: str) -> NodeValues | None:
    """Parse a document and derive its base values. Return None if this sync must skip the document."""
    remote = node.remote
    node.context.remote.check_name(data_source)
    read_error = node.snapshot.find_error(path)
    if read_error is not None:
        raise read_error.detach()
    if node.options.stage is Stage.PRE and path not in node.snapshot.files:
        # The deployment may still write the file.
        if (
            remote.get_values_digest(data_source) != EMPTY_DIGEST
            or remote.get_effective_digest(data_source) != EMPTY_DIGEST
        ):
            node.plan.notes += (f"{path}: the file does not exist yet; the main stage will handle it",)
        log_step(node.id, path, "deferred to the main stage, because it does not exist yet")
        return None
    source = _read_source(node, evidence, data_source, path)
    if node.supports_writes:
        node_values, notes = derive_file_values(source, remote, node.options, node.context.rules)
    else:
        node_values, notes = _derive_nailgun_values(source, remote)
    node.plan.notes += tuple(notes)
    # Fetch the data now, so that an error fails only this document and not the whole node.
    remote.get_outer_levels(data_source)
    remote.get_overrides(data_source)
    return node_values


def _read_source(node: OpenNode, evidence: Evidence, data_source: str, path: str) -> SourceDocument:
    """Parse a file, and attach its sync record and the evidence about who wrote its values.

    ``evidence`` contains the facts that several files have in common. Facts about this file are added to a copy.
    """
    stage, node_list = node.options.stage, node.context.run.node_list
    source = SourceDocument(
        data_source,
        path,
        node.snapshot.files.get(path),
        node.parse_file(path),
        is_new_node=node.is_new,
        has_node_records=bool(node.records.local),
        is_deploying=node_list is None or node_list.is_deploying(node.id),
        evidence=replace(evidence, is_globals=data_source == GLOBALS),
    )
    if node.supports_writes:
        source = attach_record(source, node.records, node.remote, is_stage=stage is not None)

    # Detecting a rewritten file requires the sync record, so this must come after attaching it.
    is_regenerated = stage is Stage.MAIN and source.is_rewritten and is_globals_due(source)
    evidence = replace(
        source.evidence, is_rewritten=source.is_rewritten, added_keys=source.marker.added, is_regenerated=is_regenerated
    )
    source = replace(source, evidence=evidence)
    writer = _find_writer(node, source)
    return source if writer is None else replace(source, writer=writer)


def _find_writer(node: OpenNode, source: SourceDocument) -> Writer | None:
    """Look up a changed file in the deployment history, unless the running stage already explains the change."""
    deployments = node.context.run.deployments
    if deployments is None or not node.supports_writes or source.path in node.broken_files:
        return None
    is_unchanged = source.matches_record or (source.file is None and source.record is None)
    if is_unchanged or source.is_new_node or is_written_by_deployment(source, node.options.stage):
        return None
    if source.file is None and node.id in node.context.erased_ids:
        return Writer.TASK  # The file was lost when Fuel erased the node.
    writer = Writer.TASK_AND_PERSON  # If the lookup fails, the change is reported but cannot be undone.
    with node.optional_steps.guard(Step.FINDINGS):
        writer = deployments.find_writer(node.id, source.data_source, source.file, is_rewritten=source.is_rewritten)
    return writer  # noqa: RET504  # The context manager may suppress an exception.


def derive_file_values(
    source: SourceDocument, remote: RemoteNode, options: RunOptions, rules: RunRules
) -> tuple[NodeValues, tuple[str, ...]]:
    """Return a file's base values, together with any notes for the sync plan.

    Raises ``AmbiguousError`` if the file contains overrides whose base values have been lost.
    """
    _prefetch_effective_data(source, remote, rules.rule_set)
    if has_lost_base_values(source, remote):
        return remove_unrecorded_overrides(source, options, rules.masker), ()
    node_values = derive_node_values(source, options.accept, options.ambiguity_winner)
    node_values = replace(node_values, awaits_regeneration=options.stage is not Stage.MAIN and is_globals_due(source))
    return handle_node_changes(node_values, remote, options, rules)


def _prefetch_effective_data(source: SourceDocument, remote: RemoteNode, rule_set: RuleSet) -> None:
    """Fetch the effective data of a document that is probably empty or unchanged.

    On a server without ETags, this one request replaces those for the values and overrides at every level.
    """
    data_source, document, record = source.data_source, source.document, source.record
    if record is None:
        remote.infer_digests_from_effective(data_source, None)
    elif not remote.has_etags and document is not None and record.is_plain and document.digest == record.values_digest:
        # An override that equals the base value is invisible in the effective data. Rendering rules requires the exact
        # overrides, so do not infer them if any rule is involved.
        keys = rule_set.watched_keys.union(rule.key[0] for rule in (*rule_set.rules, *rule_set.leaves))
        has_rules = not keys.isdisjoint(document.values)
        has_blocks = rule_set.revision and any(block.data_source == data_source for block in remote.ledger.rendered)
        remote.infer_digests_from_effective(data_source, None if has_rules or has_blocks else record.values_digest)


def _derive_nailgun_values(source: SourceDocument, remote: RemoteNode) -> tuple[NodeValues, tuple[str, ...]]:
    """Return Nailgun's data, but keep ConfigDB's values for keys that are overridden in the node's file.

    If the sync records are lost, ConfigDB has the only copy of the base values of these keys.
    """
    data_source, file_values = source.data_source, source.file_values
    synced_keys = [entry for entry in remote.ledger.synced if entry.data_source == data_source]
    stored = remote.get_values(data_source) if synced_keys else {}
    overridden_keys = {key[0] for key, _, digest in synced_keys if digest != compute_digest(get_value(stored, key))}
    values = {key: value for key, value in file_values.items() if key not in overridden_keys}
    values |= {key: stored[key] for key in overridden_keys if key in stored}
    node_values = NodeValues(source, values)
    if all(is_json_equal(file_values.get(key), values.get(key)) for key in overridden_keys):
        return node_values, ()
    keys_text = ", ".join(sorted(overridden_keys))
    note = (
        f"{data_source}: kept the stored values of {keys_text} instead of uploading Nailgun's, because these keys are"
        " overridden in the node's file"
    )
    return node_values, (note,)


def fetch_outdated_values(documents: Mapping[str, NodeValues], remote: RemoteNode) -> dict[str, Document]:
    """Fetch the values from ConfigDB for each document whose base values have changed on the node."""
    return {
        name: remote.get_values(name)
        for name, node_values in documents.items()
        if node_values.kept_values is not None or node_values.digest != remote.get_values_digest(name)
    }
