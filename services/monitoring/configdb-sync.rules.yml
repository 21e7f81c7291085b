# Prometheus alert rules for the findings of `configdb-sync watch`. Both services and the node exporter may report the
# same metric, so each rule takes the maximum or minimum per environment.
groups:
  - name: configdb-sync
    rules:
      - alert: ConfigDBSyncWatchStopped
        expr: time() - max by (environment, tenant) (configdb_sync_watch_timestamp_seconds) > 3600
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: Environment {{ $labels.environment }} has not been checked for {{ $value | humanizeDuration }}
          description: On the master, run `systemctl status configdb-sync-watch.timer` and `configdb-sync watch`.
      - alert: ConfigDBSyncWatchAbsent
        expr: absent(configdb_sync_watch_timestamp_seconds)
        for: 1h
        labels: {severity: warning}
        annotations:
          summary: The drift check reports no metrics
          description: Check that the watch service is enabled and that its metrics are scraped.
      - alert: ConfigDBSyncNotWatched
        expr: min by (environment, tenant) (configdb_sync_watch_success) == 0
        for: 30m
        labels: {severity: critical}
        annotations:
          summary: Environment {{ $labels.environment }} cannot be checked
          description: No node responds, or ConfigDB or Nailgun is unavailable. See `configdb-sync watch --last`.
      - alert: ConfigDBSyncRunFailed
        expr: min by (environment, tenant) (configdb_sync_last_run_success) == 0
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: The last sync of environment {{ $labels.environment }} failed
          description: >-
            Find the sync's ID with `configdb-sync history list --env {{ $labels.environment }}`, then see
            `configdb-sync history show ID --env {{ $labels.environment }}`.
      - alert: ConfigDBSyncNodesFailed
        expr: max by (environment, tenant) (configdb_sync_nodes_failed) > 0
        for: 30m
        labels: {severity: warning}
        annotations:
          summary: "{{ $value }} nodes of environment {{ $labels.environment }} cannot be synced"
          description: Run `configdb-sync watch --last` to see the nodes and their errors.
      - alert: ConfigDBSyncPending
        expr: max by (environment, tenant) (configdb_sync_findings{kind="pending"}) > 0
        for: 1h
        labels: {severity: warning}
        annotations:
          summary: "{{ $value }} files of environment {{ $labels.environment }} are waiting for a sync"
          description: >-
            Review them with `configdb-sync plan --env {{ $labels.environment }}`, and apply them with
            `configdb-sync sync --env {{ $labels.environment }}`.
      - alert: ConfigDBSyncDrifted
        expr: max by (environment, tenant) (configdb_sync_keys_drifted) > 0
        for: 1h
        labels: {severity: warning}
        annotations:
          summary: "{{ $value }} keys of environment {{ $labels.environment }} were changed on the nodes"
          description: >-
            Review them with `configdb-sync plan --env {{ $labels.environment }}`.
            Run `configdb-sync sync --env {{ $labels.environment }}` to accept the edits, or
            `configdb-sync node restore --env {{ $labels.environment }}` to undo the edits.
      - alert: ConfigDBSyncChangesWithheld
        expr: max by (environment, tenant) (configdb_sync_findings{kind=~"withheld|unknown-origin"}) > 0
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: Changes to environment {{ $labels.environment }} are waiting for approval
          description: >-
            Review them with `configdb-sync plan --env {{ $labels.environment }}`, which prints the command that
            resolves them.
      - alert: ConfigDBSyncWithoutRun
        expr: max by (environment, tenant, kind) (configdb_sync_findings{kind=~"run-missing|node-without-run"}) > 0
        for: 1h
        labels: {severity: warning}
        annotations:
          summary: Environment {{ $labels.environment }} or some of its nodes have not been synced for a long time
          description: Run `configdb-sync watch --last` to see when they were last synced.
      - alert: ConfigDBSyncOverridesExpired
        expr: max by (environment, tenant) (configdb_sync_overrides_expired) > 0
        for: 1h
        labels: {severity: warning}
        annotations:
          summary: "{{ $value }} overrides of environment {{ $labels.environment }} have expired and are still on nodes"
          description: >-
            Run `configdb-sync sync --env {{ $labels.environment }}` to remove their values from the nodes' files.
      - alert: ConfigDBSyncOverridesExpiring
        expr: max by (environment, tenant) (configdb_sync_overrides_expiring) > 0
        for: 1h
        labels: {severity: info}
        annotations:
          summary: "{{ $value }} overrides of environment {{ $labels.environment }} expire soon"
          description: List them with `configdb-sync override list --expiring 7d --env {{ $labels.environment }}`.
      - alert: ConfigDBSyncOverridesWithoutEffect
        expr: max by (environment, tenant) (configdb_sync_overrides_without_effect) > 0
        for: 1d
        labels: {severity: info}
        annotations:
          summary: "{{ $value }} overrides of environment {{ $labels.environment }} have no effect"
          description: Run `configdb-sync override list --env {{ $labels.environment }}` to see why.
      - alert: ConfigDBSyncStaleValues
        expr: max by (environment, tenant) (configdb_sync_findings{kind=~"value-held-back|globals-stale"}) > 0
        for: 1h
        labels: {severity: warning}
        annotations:
          summary: Overrides keep outdated values on nodes of environment {{ $labels.environment }}
          description: Run `configdb-sync watch --last` to see the keys and how to fix them.
      - alert: ConfigDBSyncRoleMismatch
        expr: max by (environment, tenant) (configdb_sync_findings{kind="role-mismatch"}) > 0
        for: 1h
        labels: {severity: warning}
        annotations:
          summary: Nodes of environment {{ $labels.environment }} have different roles in their Hiera files and in Fuel
          description: Run `configdb-sync watch --last` to see the nodes, and find out who changed their files.
      - alert: ConfigDBSyncServiceDown
        expr: max by (environment, tenant) (configdb_sync_findings{kind="service-down"}) > 0
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: A deployment has left services down in environment {{ $labels.environment }}
          description: Run `configdb-sync watch --last` to see the nodes and the services.
      - alert: ConfigDBSyncRolloutInterrupted
        expr: max by (environment, tenant) (configdb_sync_findings{kind="rollout-interrupted"}) > 0
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: A rollout in environment {{ $labels.environment }} stopped before checking the health of a batch
          description: Run `configdb-sync deploy` to finish the batch or roll it back.
      - alert: ConfigDBSyncValueFailed
        expr: max by (environment, tenant, key, details) (configdb_sync_failed_value_info) > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: In environment {{ $labels.environment }}, {{ $labels.details }}
          description: >-
            Run `configdb-sync status` to see whether the value is held. Set a different value, or retry with
            `configdb-sync deploy --retry --env {{ $labels.environment }}`.
      - alert: ConfigDBSyncNotDeployed
        # The finding stays open while Nailgun is down, whereas configdb_sync_keys_undeployed disappears.
        expr: max by (environment, tenant) (configdb_sync_findings{kind="not-deployed"}) > 0
        for: 4h
        labels: {severity: warning}
        annotations:
          summary: "{{ $value }} changed keys of environment {{ $labels.environment }} have not reached the services"
          description: >-
            Review them with `configdb-sync deploy --dry-run --env {{ $labels.environment }}`, and apply them with
            `configdb-sync deploy --env {{ $labels.environment }}`.
      - alert: ConfigDBSyncDeploymentUnknown
        expr: min by (environment, tenant) (configdb_sync_deployment_known) == 0
        for: 1d
        labels: {severity: info}
        annotations:
          summary: It is unknown whether the overrides of environment {{ $labels.environment }} are deployed
          description: This check requires access to Nailgun. Run `configdb-sync status` to see what is missing.
