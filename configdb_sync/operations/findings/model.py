"""The data model for findings, shared by the store, the command line and the status API."""

from collections import defaultdict
from collections.abc import Collection, Iterable
from datetime import datetime
from enum import StrEnum

import msgspec

from configdb_sync.basics.common.exit_codes import ExitCode
from configdb_sync.basics.common.hints import add_environment
from configdb_sync.basics.common.jsonvalues import hash_value
from configdb_sync.basics.common.wording import format_names, format_node_ids
from configdb_sync.core.overrides.model.holds import FAILURE_HINT


class FindingKind(StrEnum):
    """The kinds of problem that a sync or the ``watch`` command can report."""

    # The store skips the rows whose kind is not listed here, so a released value must never be renamed.
    PENDING = "pending"
    DRIFT = "drifted"
    EDIT_UPLOADED = "edit-uploaded"
    WITHHELD = "withheld"
    UNKNOWN_ORIGIN = "unknown-origin"
    NODE_FAILED = "node-failed"
    NODE_WITHOUT_RUN = "node-without-run"
    OVERRIDE_EXPIRED = "override-expired"
    OVERRIDE_WITHOUT_EFFECT = "override-without-effect"
    VALUE_HELD_BACK = "value-held-back"
    VALUE_FAILED = "value-failed"
    ROLLOUT_UNFINISHED = "rollout-unfinished"
    GLOBALS_STALE = "globals-stale"
    ROLE_MISMATCH = "role-mismatch"
    NOT_DEPLOYED = "not-deployed"
    SERVICE_DOWN = "service-down"
    ROLLOUT_INTERRUPTED = "rollout-interrupted"
    STAGE_MISSED = "stage-missed"
    INTERNAL_ERROR = "internal-error"
    RUN_FAILED = "run-failed"
    RUN_MISSING = "run-missing"
    CONFIGDB_UNAVAILABLE = "configdb-unavailable"
    NODES_UNAVAILABLE = "nodes-unavailable"
    ENVIRONMENT_DELETED = "environment-deleted"
    PLUGIN_DISABLED = "plugin-disabled"
    NOT_WATCHED = "not-watched"


FILE_KINDS = frozenset({FindingKind.PENDING, FindingKind.DRIFT, FindingKind.WITHHELD, FindingKind.UNKNOWN_ORIGIN})
"""The kinds that concern one file of a node. Such a finding stays open until that file has been examined again."""
DIFFERING_FILE_KINDS = FILE_KINDS - {FindingKind.PENDING}
"""The finding kinds that indicate that a file contains values that are not in ConfigDB."""
JOURNAL_KINDS = frozenset({FindingKind.SERVICE_DOWN, FindingKind.ROLLOUT_INTERRUPTED})
"""The finding kinds that are derived from the rollout journal. They set the environment's status to ``ERROR``."""
FUEL_KINDS = JOURNAL_KINDS | {FindingKind.STAGE_MISSED, FindingKind.PLUGIN_DISABLED}
"""The finding kinds that come from Nailgun or the rollout journal. A sync plan cannot detect them."""
HOLD_KINDS = frozenset({FindingKind.VALUE_FAILED, FindingKind.ROLLOUT_UNFINISHED})
"""The finding kinds that explain why a change is held."""
ROLLOUT_KINDS = JOURNAL_KINDS | HOLD_KINDS | {FindingKind.STAGE_MISSED}
"""The finding kinds that result from a deployment.

These findings are detected and posted to the Fuel UI even if the watcher is not running. The ``status`` command shows
them.
"""
FAILED_CHECK_CODES = {
    FindingKind.NODES_UNAVAILABLE: ExitCode.NODES,
    FindingKind.CONFIGDB_UNAVAILABLE: ExitCode.CONFIGDB,
    FindingKind.NOT_WATCHED: ExitCode.PARTIAL,
}
"""The finding kinds that explain why no node could be compared with ConfigDB, and their exit codes."""
EVENT_KINDS = frozenset({FindingKind.EDIT_UPLOADED})
"""The finding kinds that record a past event. They are stored as already resolved, so they do not trigger alerts."""
HEADLINES = {
    FindingKind.PENDING: "changes are waiting for a sync",
    FindingKind.DRIFT: "files were changed on nodes",
    FindingKind.EDIT_UPLOADED: "edits from nodes were uploaded",
    FindingKind.WITHHELD: "changes are waiting for approval",
    FindingKind.UNKNOWN_ORIGIN: "a removed override or a restored backup needs a decision",
    FindingKind.NODE_FAILED: "nodes cannot be synced",
    FindingKind.NODE_WITHOUT_RUN: "nodes have not been synced recently",
    FindingKind.OVERRIDE_EXPIRED: "expired overrides are still on nodes",
    FindingKind.OVERRIDE_WITHOUT_EFFECT: "overrides have no effect",
    FindingKind.VALUE_HELD_BACK: "overrides hide values that Fuel has changed",
    FindingKind.VALUE_FAILED: "a change failed",
    FindingKind.ROLLOUT_UNFINISHED: "changes are held until a rollout succeeds",
    FindingKind.GLOBALS_STALE: "Fuel's globals task must run",
    FindingKind.ROLE_MISMATCH: "node roles differ between the Hiera files and Fuel",
    FindingKind.NOT_DEPLOYED: "changes are synced but not deployed",
    FindingKind.SERVICE_DOWN: "a deployment has left services down",
    FindingKind.ROLLOUT_INTERRUPTED: "a rollout was interrupted",
    FindingKind.STAGE_MISSED: "a deployment skipped one of the plugin's stages",
    FindingKind.INTERNAL_ERROR: "a sync had an internal error",
    FindingKind.RUN_FAILED: "the last run failed",
    FindingKind.RUN_MISSING: "there has been no recent run",
    FindingKind.CONFIGDB_UNAVAILABLE: "ConfigDB is unavailable",
    FindingKind.NODES_UNAVAILABLE: "the nodes are unreachable",
    FindingKind.ENVIRONMENT_DELETED: "the environment was deleted",
    FindingKind.PLUGIN_DISABLED: "Fuel's deployments remove the overrides",
    FindingKind.NOT_WATCHED: "the environment cannot be checked",
}
"""The notification headline for each finding kind."""
UNCHECKED_TEXT, ERASED_TEXT = "could not be checked", "erased or new, and waiting for a deployment"
"""The remarks about nodes that a check had to skip. They are not findings while other nodes respond."""
STOPPED_TEXT = "the watcher has stopped running"
DRIFT_CHOICES = {"sync": "accept the edits", "node restore": "undo the edits"}
"""The commands that resolve drift, and their effects. Hints always list both, because the operator must choose."""
NEXT_COMMANDS = {
    FindingKind.PENDING: "sync",
    FindingKind.WITHHELD: "plan",
    FindingKind.UNKNOWN_ORIGIN: "plan",
    FindingKind.OVERRIDE_EXPIRED: "sync",
    FindingKind.GLOBALS_STALE: "deploy",
    FindingKind.NOT_DEPLOYED: "deploy",
    FindingKind.SERVICE_DOWN: "deploy",
    FindingKind.ROLLOUT_UNFINISHED: "deploy",
    FindingKind.ROLLOUT_INTERRUPTED: "deploy",
    FindingKind.NODE_WITHOUT_RUN: "sync",
    FindingKind.RUN_FAILED: "sync",
    FindingKind.RUN_MISSING: "sync",
}
"""The suggested next command for each finding kind. Kinds without a suggestion are omitted."""
NO_EARLIER_VERSION = "there is no earlier version to restore"


class Finding(msgspec.Struct, frozen=True):
    """A problem in an environment. ``node``, ``data_source``, ``level`` and ``key`` are None if they do not apply.

    ``text`` is one line without secrets. ``count`` is the number of affected keys, problems or nodes. ``changes`` shows
    how a file differs, with one line per key and secrets masked.

    ``cause`` is what the finding has in common with the same problem elsewhere, if ``text`` names a node or a file.
    ``needs_manual_fix`` means that the usual remedy for this kind of finding does not apply. ``file`` and
    ``error_kind`` describe the error that a ``node-failed`` finding reports.
    """

    environment: int
    kind: FindingKind
    text: str
    node: str | None = None
    data_source: str | None = None
    level: str | None = None
    key: str | None = None
    count: int = 1
    changes: tuple[str, ...] = ()
    cause: str | None = None
    needs_manual_fix: bool = False
    file: str | None = None
    error_kind: str | None = None

    @property
    def is_pending_without_keys(self) -> bool:
        """Whether this finding reports a pending change that is not an override, such as a first upload.

        No overridden key is involved, so only a sync plan can show whether the change is still pending.
        """
        return self.kind is FindingKind.PENDING and not self.count

    @property
    def location(self) -> dict[str, str]:
        """The node, data source, level and key as a dictionary. Fields that do not apply are empty strings."""
        return {name: getattr(self, name) or "" for name in ("node", "data_source", "level", "key")}

    @property
    def id(self) -> str:
        """A stable ID, computed from the kind and location of the finding.

        The ID of a ``value-failed`` finding also depends on the finding's text. Rollouts can fail with several
        different values for the same key, and each failure needs a separate notification.
        """
        id_fields = [self.environment, self.kind.value, *self.location.values()]
        if self.kind is FindingKind.VALUE_FAILED:
            # The store adds --env to commands in the text. Do the same here, so that a stored finding keeps its ID.
            id_fields.append(add_environment(self.text, self.environment))
        return hash_value(id_fields)[:32]


class StoredFinding(Finding, frozen=True, kw_only=True):
    """A problem detected by a sync or the watcher. ``changes`` shows how a file differs, with secrets masked."""

    first_seen_at: datetime
    last_seen_at: datetime
    resolved_at: datetime | None


def group_findings[FindingT: Finding](findings: Iterable[FindingT]) -> list[list[FindingT]]:
    """Group the findings that report the same problem on different nodes or in different files.

    For example, an unsynced rule causes a finding on each of its nodes, and these findings form one group. The groups
    keep the order of ``findings``, except that pending changes come last, because they are part of normal operation.
    """
    groups = defaultdict(list)
    for finding in findings:
        cause = finding.cause or finding.text
        groups[finding.environment, finding.kind, finding.level, finding.key, cause].append(finding)
    return sorted(groups.values(), key=lambda group: group[0].kind is FindingKind.PENDING)


def is_irreversible(finding: Finding) -> bool:
    """Return whether a finding reports a changed file that ``node restore`` cannot restore."""
    return finding.kind is FindingKind.DRIFT and finding.needs_manual_fix


def is_erased_override(finding: Finding) -> bool:
    """Return whether a finding reports an override that a task erased. Its text contains the fix."""
    return finding.kind is FindingKind.NOT_DEPLOYED and finding.needs_manual_fix


def list_next_commands(finding: Finding) -> dict[str, str]:
    """Return the commands that resolve a finding, each with its purpose if the operator must choose."""
    if finding.kind is FindingKind.DRIFT:
        return {"sync": DRIFT_CHOICES["sync"]} if is_irreversible(finding) else DRIFT_CHOICES
    if finding.kind in NEXT_COMMANDS and not is_erased_override(finding):
        return {NEXT_COMMANDS[finding.kind]: ""}
    return {}


def describe_failed_value(finding: Finding) -> str:
    """Return the text of a ``value-failed`` finding, with the next step."""
    return f"{finding.text}. The change will not be applied to more nodes; {FAILURE_HINT}"


def describe_skipped_nodes(unchecked_ids: Collection[str], erased_ids: Collection[str]) -> str:
    """Name the nodes that the findings say nothing about. The result is empty if there are none.

    >>> describe_skipped_nodes(["10", "2", "3"], erased_ids=["3"])
    'nodes 2, 10: could not be checked; node 3: erased or new, and waiting for a deployment'
    """
    ids_by_text = {UNCHECKED_TEXT: set(unchecked_ids).difference(erased_ids), ERASED_TEXT: erased_ids}
    return "; ".join(f"{format_node_ids(node_ids)}: {text}" for text, node_ids in ids_by_text.items() if node_ids)


def describe_drift_choices(environment: object) -> str:
    """Return a sentence that explains how to resolve drift.

    ``environment`` is an environment ID, or a template placeholder when the sentence is used in an alert rule.
    """
    purposes = {f"configdb-sync {command} --env {environment}": purpose for command, purpose in DRIFT_CHOICES.items()}
    choices = (f"`{command}` to {purpose}" for command, purpose in purposes.items())
    return f"Run {', or '.join(choices)}."


def describe_differing_files(findings: Iterable[Finding], node_ids: Collection[str]) -> str:
    """Describe which files differ from ConfigDB on the given nodes, according to the open findings.

    The result lists files rather than keys, because findings do not record every key that differs.
    """
    node_ids_by_file = defaultdict(list)
    for finding in findings:
        if finding.kind in DIFFERING_FILE_KINDS and finding.node and finding.node in node_ids:
            node_ids_by_file[finding.data_source, finding.kind].append(finding.node)
    return format_names(
        f"{source} on node {format_names(ids)} ({kind})" for (source, kind), ids in node_ids_by_file.items()
    )
