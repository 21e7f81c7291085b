"""The names of the failpoints, by the operation that reaches them."""

RUN_NAMES = frozenset(
    {
        "run-started",
        "environment-created",
        "before-upload",
        "after-upload",
        "before-record",
        "after-record",
        "before-write",
        "after-write",
        "after-confirm",
        "node-done",
        "run-done",
    }
)
"""The failpoints in a sync, in order. From ``before-upload`` on, they are reached once per document or node."""

TENANT_NAMES = frozenset(
    {
        "tenant-marked",
        "tenant-purged",
        "tenant-moved",
        "component-created",
        "component-attached",
        "definition-moved",
        "definition-deleted",
        "outbox-done",
    }
)
"""The failpoints in a tenant change, which updates the tenant registry first and then ConfigDB."""

RULES_NAMES = frozenset({"rules-written", "render-announced", "render-written"})
"""The failpoints in changing and rendering rules. The ``render-*`` failpoints occur once per node and document."""

ENCRYPTION_NAMES = frozenset({"database-marked", "rows-converted", "database-converted"})
"""The steps of encrypting a database. ``rows-converted`` is reached after each batch of rows."""

RESTORE_NAMES = frozenset(
    {"backup-unpacked", "backup-verified", "database-kept", "secrets-restored", "database-emptied", "database-restored"}
)
"""The failpoints in restoring a backup. The ``database-*`` failpoints can be reached once per database."""

EXPORT_NAMES = frozenset({"backup-written", "dump-file-written"})
"""The steps at which a backup or a dump is still in its staging directory."""

DEPLOY_NAMES = frozenset({"transaction-recorded", "transaction-requested", "transaction-started", "transaction-ended"})
"""The failpoints in each Nailgun transaction that a rollout starts."""

ALL_NAMES = RUN_NAMES.union(RESTORE_NAMES, EXPORT_NAMES, TENANT_NAMES, RULES_NAMES, ENCRYPTION_NAMES, DEPLOY_NAMES)
