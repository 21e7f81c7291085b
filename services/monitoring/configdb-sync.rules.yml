# Alert rules for Prometheus on what the watch of configdb-sync finds (docs/watch.md). The same numbers may come from both
# services and from the node exporter: each rule looks at their maximum or minimum by environment.
groups:
  - name: configdb-sync
    rules:
      - alert: ConfigDBSyncWatchStopped
        expr: time() - max by (environment, tenant) (configdb_sync_watch_timestamp_seconds) > 3600
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: Nobody has watched environment {{ $labels.environment }} for {{ $value | humanizeDuration }}
          description: "`systemctl status configdb-sync-watch.timer` on the Fuel master, and `configdb-sync watch`."
      - alert: ConfigDBSyncWatchAbsent
        expr: absent(configdb_sync_watch_timestamp_seconds)
        for: 1h
        labels: {severity: warning}
        annotations:
          summary: There are no numbers of the watch
          description: Is the watch switched on, and are its metrics scraped?
      - alert: ConfigDBSyncNotWatched
        expr: min by (environment, tenant) (configdb_sync_watch_success) == 0
        for: 30m
        labels: {severity: critical}
        annotations:
          summary: Environment {{ $labels.environment }} cannot be looked at
          description: ConfigDB, the message bus or Nailgun does not answer; `configdb-sync watch --last` says which.
      - alert: ConfigDBSyncRunFailed
        expr: min by (environment, tenant) (configdb_sync_last_run_success) == 0
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: The last run on environment {{ $labels.environment }} failed
          description: "`configdb-sync history list` names the run, and `history show ID` shows why."
      - alert: ConfigDBSyncNodesFailed
        expr: max by (environment, tenant) (configdb_sync_nodes_failed) > 0
        for: 30m
        labels: {severity: warning}
        annotations:
          summary: "{{ $value }} nodes of environment {{ $labels.environment }} cannot be worked on"
          description: "`configdb-sync watch --last` says which and why."
      - alert: ConfigDBSyncDrift
        expr: max by (environment, tenant) (configdb_sync_keys_drifted) > 0
        for: 1h
        labels: {severity: warning}
        annotations:
          summary: "{{ $value }} keys of environment {{ $labels.environment }} differ from ConfigDB"
          description: "`configdb-sync plan` shows them, `configdb-sync sync` settles them."
      - alert: ConfigDBSyncChangesWithheld
        expr: max by (environment, tenant) (configdb_sync_findings{kind="withheld"}) > 0
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: Changes of environment {{ $labels.environment }} are withheld
          description: Someone must look at them and approve them with `configdb-sync approve`.
      - alert: ConfigDBSyncWithoutRun
        expr: max by (environment, tenant, kind) (configdb_sync_findings{kind=~"run-missing|node-without-run"}) > 0
        for: 1h
        labels: {severity: warning}
        annotations:
          summary: No run has been made on environment {{ $labels.environment }}, or on nodes of it, for a long time
          description: "`configdb-sync watch --last` says since when."
      - alert: ConfigDBSyncOverridesEnded
        expr: max by (environment, tenant) (configdb_sync_overrides_expired) > 0
        for: 1h
        labels: {severity: warning}
        annotations:
          summary: "{{ $value }} overrides of environment {{ $labels.environment }} have expired and are still on nodes"
          description: The next `configdb-sync sync` takes their values out of the files.
      - alert: ConfigDBSyncOverridesExpiring
        expr: max by (environment, tenant) (configdb_sync_overrides_expiring) > 0
        for: 1h
        labels: {severity: info}
        annotations:
          summary: "{{ $value }} overrides of environment {{ $labels.environment }} expire soon"
          description: "`configdb-sync override list --expiring 7d` lists them."
      - alert: ConfigDBSyncOverridesWithoutEffect
        expr: max by (environment, tenant) (configdb_sync_overrides_without_effect) > 0
        for: 1d
        labels: {severity: info}
        annotations:
          summary: "{{ $value }} overrides of environment {{ $labels.environment }} have no effect"
          description: "`configdb-sync override list` says why."
      - alert: ConfigDBSyncStaleValues
        expr: max by (environment, tenant) (configdb_sync_findings{kind=~"value-held-back|globals-stale"}) > 0
        for: 1h
        labels: {severity: warning}
        annotations:
          summary: Overrides keep outdated values on nodes of environment {{ $labels.environment }}
          description: "`configdb-sync watch --last` names the keys and the fix."
