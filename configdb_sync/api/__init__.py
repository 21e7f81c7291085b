"""The public Python API.

The API connects the other packages, which implement the features. It returns values and never prints.

- The modules directly in this package are the public interface. The entry point is the ``workspace`` module.
- The ``wiring`` subpackage builds the clients, sync runs and override editors that the public interface uses.
- The ``admin`` subpackage implements the commands that have no public class.

The exported names are imported on first use, because every command loads this package but needs only a part of it.
"""

lazy from configdb_sync.api.environment import Environment
lazy from configdb_sync.api.nodes import KnownNode, NodeDetails
lazy from configdb_sync.api.overrides import REMOVE
lazy from configdb_sync.api.tenants import Tenants
lazy from configdb_sync.api.watch import Watcher
lazy from configdb_sync.api.workspace import Workspace
lazy from configdb_sync.basics.common.exit_codes import ExitCode
lazy from configdb_sync.basics.common.jsonvalues import ABSENT
lazy from configdb_sync.configdb.client.edits import NoSuchKeyError, NotOverriddenError
lazy from configdb_sync.core.deploy.execute.rollout import RolloutListener
lazy from configdb_sync.core.deploy.execute.saved_changes import UndeployedChangesError
lazy from configdb_sync.core.deploy.interruption import Interruption, RolloutInterruptedError
lazy from configdb_sync.core.deploy.noop_changes import PropertyChange
lazy from configdb_sync.core.deploy.plan import Batch, ChangedKey, RolloutPlan
lazy from configdb_sync.core.deploy.report import (
    DegradedClusterError,
    RolloutFailedError,
    RolloutReport,
    ServiceStoppedError,
    TaskResult,
    TransactionResult,
)
lazy from configdb_sync.core.deploy.verify.health import HealthWait
lazy from configdb_sync.core.history.entries import ChangeDetails, ChangeEntry, Log, RunDetails
lazy from configdb_sync.core.history.undo import NoSuchEntryError, UndoConflictError
lazy from configdb_sync.core.history.value_erasure import Erasure
lazy from configdb_sync.core.inventory.nodes import AmbiguousNodeError, Node, UnknownNodeError
lazy from configdb_sync.core.overrides.model.history_entries import ArchivedChange, ArchivedRule, Change
lazy from configdb_sync.core.overrides.model.key_changes import KeyChange, KeyEntry
lazy from configdb_sync.core.overrides.model.rule_set import DamagedRulesError
lazy from configdb_sync.core.overrides.model.rules import Rule, Scope
lazy from configdb_sync.core.overrides.parse.commands import NoSuchRuleError, Replacement
lazy from configdb_sync.core.overrides.parse.file import InvalidFileError
lazy from configdb_sync.core.overrides.report.results import (
    ApplyResult,
    ChangeResult,
    ExportResult,
    OverrideStatus,
    RawResult,
    RemovedOverride,
    ValueChange,
)
lazy from configdb_sync.core.overrides.report.warnings import OverrideWarning, WarningKind
lazy from configdb_sync.core.overrides.tracking.states import DeploymentState, NodeState, State
lazy from configdb_sync.core.overrides.validate.ownership import TakeoverError
lazy from configdb_sync.core.overrides.validate.rules import RuleConflictError
lazy from configdb_sync.core.overrides.validate.values import (
    InvalidRuleError,
    Secret,
    TypeMismatchError,
    UnknownKeyError,
)
lazy from configdb_sync.core.queries.explanation import Explanation
lazy from configdb_sync.core.queries.results import Comparison, LookupResult, MissingKeyError, SearchResult
lazy from configdb_sync.core.queries.stored_keys import StoredKey
lazy from configdb_sync.core.sync.plan import Plan
lazy from configdb_sync.core.sync.report.outcome import Report
lazy from configdb_sync.core.sync.upload_history import Upload
lazy from configdb_sync.errors import (
    BusyError,
    ConfigDBError,
    ConfigDBSyncError,
    NailgunError,
    NewerFormatError,
    PlanChangedError,
    SettingsError,
    UnknownNameError,
    UnsafeError,
)
lazy from configdb_sync.fuel.nailgun.transactions import TaskStatus
lazy from configdb_sync.infrastructure.store.approvals import APPROVAL_LIFETIME_RUNS
lazy from configdb_sync.infrastructure.store.runs import RunNode, StoredRun
lazy from configdb_sync.operations.findings.model import FindingKind, StoredFinding
lazy from configdb_sync.operations.findings.store import SKIPPED
lazy from configdb_sync.operations.status.views.environments import EnvironmentSummary
lazy from configdb_sync.operations.watch.report import WatchReport
lazy from configdb_sync.tenants.errors import TenantError

__all__ = [
    "ABSENT",
    "APPROVAL_LIFETIME_RUNS",
    "REMOVE",
    "SKIPPED",
    "AmbiguousNodeError",
    "ApplyResult",
    "ArchivedChange",
    "ArchivedRule",
    "Batch",
    "BusyError",
    "Change",
    "ChangeDetails",
    "ChangeEntry",
    "ChangeResult",
    "ChangedKey",
    "Comparison",
    "ConfigDBError",
    "ConfigDBSyncError",
    "DamagedRulesError",
    "DegradedClusterError",
    "DeploymentState",
    "Environment",
    "EnvironmentSummary",
    "Erasure",
    "ExitCode",
    "Explanation",
    "ExportResult",
    "FindingKind",
    "HealthWait",
    "Interruption",
    "InvalidFileError",
    "InvalidRuleError",
    "KeyChange",
    "KeyEntry",
    "KnownNode",
    "Log",
    "LookupResult",
    "MissingKeyError",
    "NailgunError",
    "NewerFormatError",
    "NoSuchEntryError",
    "NoSuchKeyError",
    "NoSuchRuleError",
    "Node",
    "NodeDetails",
    "NodeState",
    "NotOverriddenError",
    "OverrideStatus",
    "OverrideWarning",
    "Plan",
    "PlanChangedError",
    "PropertyChange",
    "RawResult",
    "RemovedOverride",
    "Replacement",
    "Report",
    "RolloutFailedError",
    "RolloutInterruptedError",
    "RolloutListener",
    "RolloutPlan",
    "RolloutReport",
    "Rule",
    "RuleConflictError",
    "RunDetails",
    "RunNode",
    "Scope",
    "SearchResult",
    "Secret",
    "ServiceStoppedError",
    "SettingsError",
    "State",
    "StoredFinding",
    "StoredKey",
    "StoredRun",
    "TakeoverError",
    "TaskResult",
    "TaskStatus",
    "TenantError",
    "Tenants",
    "TransactionResult",
    "TypeMismatchError",
    "UndeployedChangesError",
    "UndoConflictError",
    "UnknownKeyError",
    "UnknownNameError",
    "UnknownNodeError",
    "UnsafeError",
    "Upload",
    "ValueChange",
    "WarningKind",
    "WatchReport",
    "Watcher",
    "Workspace",
]
