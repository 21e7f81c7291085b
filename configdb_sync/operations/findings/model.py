"""What a finding is. The store, the command line and the status API all use these types (U29)."""

from __future__ import annotations

import hashlib
from collections import defaultdict
from collections.abc import Collection, Iterable
from datetime import datetime
from enum import StrEnum

import msgspec

from configdb_sync.basics.common.hints import add_environment
from configdb_sync.basics.common.jsonvalues import dumps_canonical
from configdb_sync.basics.common.names import format_names


class FindingKind(StrEnum):
    """The kinds of problem that the watch or a sync reports."""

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
    RUN_FAILED = "run-failed"
    RUN_MISSING = "run-missing"
    CONFIGDB_UNAVAILABLE = "configdb-unavailable"
    NODES_UNAVAILABLE = "nodes-unavailable"
    ENVIRONMENT_DELETED = "environment-deleted"
    NOT_WATCHED = "not-watched"


FILE_KINDS = frozenset({FindingKind.PENDING, FindingKind.DRIFT, FindingKind.WITHHELD, FindingKind.UNKNOWN_ORIGIN})
"""The kinds that concern one file of a node. Such a finding stays open until that file has been examined again."""
DIFFERING_FILE_KINDS = FILE_KINDS - {FindingKind.PENDING}
"""The kinds that say that a file has values which ConfigDB does not know."""
JOURNAL_KINDS = frozenset({FindingKind.SERVICE_DOWN, FindingKind.ROLLOUT_INTERRUPTED})
"""The kinds that follow the journal of rollouts. They make an environment's status ``ERROR``."""
BLOCKED_KINDS = frozenset({FindingKind.VALUE_FAILED, FindingKind.ROLLOUT_UNFINISHED})
"""The kinds that say why nodes do not get a change (U39)."""
ROLLOUT_KINDS = JOURNAL_KINDS | BLOCKED_KINDS | {FindingKind.STAGE_MISSED}
"""The kinds that a deployment leaves behind. They are found and posted without the watch, and ``status`` shows them."""
EVENT_KINDS = frozenset({FindingKind.EDIT_UPLOADED})
"""The kinds that only record what has happened. They are stored as resolved, so they raise no alert."""
HEADLINES = {
    FindingKind.PENDING: "changes are waiting for a sync",
    FindingKind.DRIFT: "files were changed on nodes",
    FindingKind.EDIT_UPLOADED: "edits from nodes were uploaded",
    FindingKind.WITHHELD: "changes are waiting for approval",
    FindingKind.UNKNOWN_ORIGIN: "values of ended overrides are waiting for a decision",
    FindingKind.NODE_FAILED: "nodes cannot be synced",
    FindingKind.NODE_WITHOUT_RUN: "nodes have not been synced recently",
    FindingKind.OVERRIDE_EXPIRED: "expired overrides are still on nodes",
    FindingKind.OVERRIDE_WITHOUT_EFFECT: "overrides have no effect",
    FindingKind.VALUE_HELD_BACK: "overrides hold back values that Fuel has changed",
    FindingKind.VALUE_FAILED: "a change has failed, and no further node gets it",
    FindingKind.ROLLOUT_UNFINISHED: "changes are blocked until a rollout succeeds",
    FindingKind.GLOBALS_STALE: "Fuel's globals task must run",
    FindingKind.ROLE_MISMATCH: "nodes have other roles in their files than in Fuel",
    FindingKind.NOT_DEPLOYED: "changes are synced but not deployed",
    FindingKind.SERVICE_DOWN: "a deployment has left services down",
    FindingKind.ROLLOUT_INTERRUPTED: "a rollout was interrupted",
    FindingKind.STAGE_MISSED: "a deployment ran without one of the plugin's stages",
    FindingKind.RUN_FAILED: "the last run failed",
    FindingKind.RUN_MISSING: "there has been no recent run",
    FindingKind.CONFIGDB_UNAVAILABLE: "ConfigDB is unavailable",
    FindingKind.NODES_UNAVAILABLE: "the nodes are unreachable",
    FindingKind.ENVIRONMENT_DELETED: "the environment was deleted",
    FindingKind.NOT_WATCHED: "the environment cannot be checked",
}
"""What each kind means, for a notification."""
DRIFT_CHOICES = {"sync": "accept the edits", "node restore": "undo the edits"}
"""What each command does about drift. Only the operator knows which is right, so every advice names all of them."""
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
}
"""The command to run next, for the kinds that have one."""


class Finding(msgspec.Struct, frozen=True):
    """A problem in an environment. ``node``, ``data_source``, ``level`` and ``key`` are None if they do not apply.

    ``text`` is one line without secrets. ``count`` is the number of affected keys, problems or nodes. ``changes`` shows
    how a file differs, with one line per key and secrets masked.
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

    @property
    def is_pending_without_keys(self) -> bool:
        """Whether something other than an override waits for a sync, such as a first upload. Only a plan shows that."""
        return self.kind is FindingKind.PENDING and not self.count

    @property
    def location(self) -> dict[str, str]:
        """The node, data source, level and key by field name, with an empty string for those that do not apply."""
        return {name: getattr(self, name) or "" for name in ("node", "data_source", "level", "key")}

    @property
    def id(self) -> str:
        """A stable ID, computed from the kind and location of the finding.

        A key can have several failed values, at once or in turn, and each needs its own notification (U39).
        """
        id_fields = [self.environment, self.kind.value, *self.location.values()]
        if self.kind is FindingKind.VALUE_FAILED:
            id_fields.append(add_environment(self.text, self.environment))  # That is how the store returns it.
        return hashlib.sha256(dumps_canonical(id_fields).encode("ascii")).hexdigest()[:32]


class StoredFinding(Finding, frozen=True, kw_only=True):
    """A problem that the watch or a sync found. The changes show how a file differs, with secrets masked."""

    first_seen_at: datetime
    last_seen_at: datetime
    resolved_at: datetime | None


def describe_drift_choices(environment: object) -> str:
    """Return the advice for drift as a sentence. ``environment`` is an ID, or the placeholder of an alert rule."""
    purposes = {f"configdb-sync {command} --env {environment}": purpose for command, purpose in DRIFT_CHOICES.items()}
    choices = (f"`{command}` to {purpose}" for command, purpose in purposes.items())
    return f"Run {', or '.join(choices)}."


def describe_differing_files(findings: Iterable[Finding], node_ids: Collection[str]) -> str:
    """Return the names of these nodes' files that differ from ConfigDB according to the open findings, if any.

    A finding does not list all keys that its file has gained or changed, so it casts doubt on every key.
    """
    node_ids_by_file = defaultdict(list)
    for finding in findings:
        if finding.kind in DIFFERING_FILE_KINDS and finding.node and finding.node in node_ids:
            node_ids_by_file[finding.data_source, finding.kind].append(finding.node)
    return format_names(
        f"{source} on node {format_names(ids)} ({kind})" for (source, kind), ids in node_ids_by_file.items()
    )
