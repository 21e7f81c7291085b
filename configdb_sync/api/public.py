"""The names that ``configdb_sync.api`` exports."""

from configdb_sync.api.environment import Environment
from configdb_sync.api.nodes import KnownNode, NodeDetails
from configdb_sync.api.overrides import REMOVE
from configdb_sync.api.tenants import Tenants
from configdb_sync.api.watch import Watcher
from configdb_sync.api.workspace import Workspace
from configdb_sync.basics.common.exit_codes import ExitCode
from configdb_sync.basics.common.jsonvalues import ABSENT
from configdb_sync.configdb.client.edits import NoSuchKeyError, NotOverriddenError
from configdb_sync.core.deploy.execute.rollout import RolloutListener
from configdb_sync.core.deploy.execute.saved_changes import UndeployedChangesError
from configdb_sync.core.deploy.interruption import Interruption, RolloutInterruptedError
from configdb_sync.core.deploy.noop_changes import PropertyChange
from configdb_sync.core.deploy.plan import Batch, ChangedKey, RolloutPlan
from configdb_sync.core.deploy.report import (
    DegradedClusterError,
    RolloutFailedError,
    RolloutReport,
    ServiceStoppedError,
    TaskResult,
    TransactionResult,
)
from configdb_sync.core.deploy.verify.health import HealthWait
from configdb_sync.core.history.entries import ChangeDetails, ChangeEntry, Log, RunDetails
from configdb_sync.core.history.undo import NoSuchEntryError, UndoConflictError
from configdb_sync.core.inventory.nodes import AmbiguousNodeError, Node, UnknownNodeError
from configdb_sync.core.overrides.model.history_entries import ArchivedChange, ArchivedRule, Change
from configdb_sync.core.overrides.model.rule_set import DamagedRulesError
from configdb_sync.core.overrides.model.rules import Rule, Scope
from configdb_sync.core.overrides.parse.commands import NoSuchRuleError, Replacement
from configdb_sync.core.overrides.parse.file import InvalidFileError
from configdb_sync.core.overrides.report.results import (
    ApplyResult,
    ChangeResult,
    ExportResult,
    OverrideStatus,
    RawResult,
    RemovedOverride,
    ValueChange,
)
from configdb_sync.core.overrides.report.warnings import OverrideWarning, WarningKind
from configdb_sync.core.overrides.tracking.states import DeploymentState, NodeState, State
from configdb_sync.core.overrides.validate.ownership import TakeoverError
from configdb_sync.core.overrides.validate.rules import RuleConflictError, UnknownKeyError
from configdb_sync.core.overrides.validate.values import InvalidRuleError, Secret, TypeMismatchError
from configdb_sync.core.queries.explanation import Explanation
from configdb_sync.core.queries.results import Comparison, LookupResult, MissingKeyError, SearchResult
from configdb_sync.core.queries.stored_keys import StoredKey
from configdb_sync.core.sync.plan import Plan
from configdb_sync.core.sync.report.outcome import Report
from configdb_sync.errors import (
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
from configdb_sync.fuel.nailgun.transactions import TaskStatus
from configdb_sync.infrastructure.store.approvals import APPROVAL_LIFETIME_RUNS
from configdb_sync.infrastructure.store.runs import RunNode, StoredRun
from configdb_sync.operations.findings.model import FindingKind, StoredFinding
from configdb_sync.operations.findings.store import SKIPPED
from configdb_sync.operations.status.views.environments import EnvironmentSummary
from configdb_sync.operations.watch.report import WatchReport
from configdb_sync.tenants.errors import TenantError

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
    "ExitCode",
    "Explanation",
    "ExportResult",
    "FindingKind",
    "HealthWait",
    "Interruption",
    "InvalidFileError",
    "InvalidRuleError",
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
    "ValueChange",
    "WarningKind",
    "WatchReport",
    "Watcher",
    "Workspace",
]
