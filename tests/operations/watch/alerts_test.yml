rule_files: [configdb-sync.rules.yml]
evaluation_interval: 5m
tests:
  - name: no alerts when healthy
    interval: 5m
    input_series:
      - {series: 'configdb_sync_watch_timestamp_seconds{environment="1"}', values: "0+300x100"}
      - {series: 'configdb_sync_watch_success{environment="1"}', values: "1x100"}
      - {series: 'configdb_sync_last_run_success{environment="1"}', values: "1x100"}
      - {series: 'configdb_sync_keys_drifted{environment="1"}', values: "0x100"}
      - {series: 'configdb_sync_nodes_failed{environment="1"}', values: "0x100"}
      - {series: 'configdb_sync_overrides_expired{environment="1"}', values: "0x100"}
      - {series: 'configdb_sync_findings{environment="1",kind="withheld"}', values: "0x100"}
    alert_rule_test:
      - {eval_time: 8h, alertname: ConfigDBSyncWatchStopped}
      - {eval_time: 8h, alertname: ConfigDBSyncWatchAbsent}
      - {eval_time: 8h, alertname: ConfigDBSyncNotWatched}
      - {eval_time: 8h, alertname: ConfigDBSyncRunFailed}
      - {eval_time: 8h, alertname: ConfigDBSyncDrifted}
      - {eval_time: 8h, alertname: ConfigDBSyncNodesFailed}
      - {eval_time: 8h, alertname: ConfigDBSyncOverridesExpired}
      - {eval_time: 8h, alertname: ConfigDBSyncChangesWithheld}
  - name: drift from both services is one alert, after an hour
    interval: 5m
    input_series:
      - {series: 'configdb_sync_keys_drifted{environment="1",tenant="a",job="configdb"}', values: "0 4x40"}
      - {series: 'configdb_sync_keys_drifted{environment="1",tenant="a",job="tenants"}', values: "0 4x40"}
    alert_rule_test:
      - {eval_time: 1h, alertname: ConfigDBSyncDrifted}
      - eval_time: 70m
        alertname: ConfigDBSyncDrifted
        exp_alerts:
          - exp_labels: {severity: warning, environment: "1", tenant: a}
            exp_annotations:
              summary: 4 keys of environment 1 were changed on the nodes
              description: >-
                Review them with `configdb-sync plan --env 1`. Run `configdb-sync sync --env 1` to accept the edits, or
                `configdb-sync node restore --env 1` to undo the edits.
  - name: files that wait for a sync have not drifted
    interval: 5m
    input_series:
      - {series: 'configdb_sync_findings{environment="1",kind="pending"}', values: "2x40"}
    alert_rule_test:
      - {eval_time: 70m, alertname: ConfigDBSyncDrifted}
      - eval_time: 70m
        alertname: ConfigDBSyncPending
        exp_alerts:
          - exp_labels: {severity: warning, environment: "1"}
            exp_annotations:
              summary: 2 files of environment 1 are waiting for a sync
              description: >-
                Review them with `configdb-sync plan --env 1`, and apply them with `configdb-sync sync --env 1`.
  - name: the watch has stopped
    interval: 5m
    input_series:
      - {series: 'configdb_sync_watch_timestamp_seconds{environment="1"}', values: "0x40"}
    alert_rule_test:
      - {eval_time: 1h, alertname: ConfigDBSyncWatchStopped}
      - eval_time: 80m
        alertname: ConfigDBSyncWatchStopped
        exp_alerts:
          - exp_labels: {severity: warning, environment: "1"}
            exp_annotations:
              summary: Environment 1 has not been checked for 1h 20m 0s
              description: On the master, run `systemctl status configdb-sync-watch.timer` and `configdb-sync watch`.
  - name: failures
    interval: 5m
    input_series:
      - {series: 'configdb_sync_watch_success{environment="1"}', values: "0x40"}
      - {series: 'configdb_sync_last_run_success{environment="1"}', values: "0x40"}
      - {series: 'configdb_sync_nodes_failed{environment="1"}', values: "2x40"}
      - {series: 'configdb_sync_findings{environment="1",kind="node-without-run"}', values: "2x40"}
    alert_rule_test:
      - eval_time: 2h
        alertname: ConfigDBSyncWatchAbsent
        exp_alerts:
          - exp_labels: {severity: warning}
            exp_annotations:
              summary: The drift check reports no metrics
              description: Check that the watch service is enabled and that its metrics are scraped.
      - eval_time: 2h
        alertname: ConfigDBSyncNotWatched
        exp_alerts:
          - exp_labels: {severity: critical, environment: "1"}
            exp_annotations:
              summary: Environment 1 cannot be checked
              description: No node responds, or ConfigDB or Nailgun is unavailable. See `configdb-sync watch --last`.
      - eval_time: 2h
        alertname: ConfigDBSyncRunFailed
        exp_alerts:
          - exp_labels: {severity: critical, environment: "1"}
            exp_annotations:
              summary: The last sync of environment 1 failed
              description: >-
                Find the sync's ID with `configdb-sync history list --env 1`, then see
                `configdb-sync history show ID --env 1`.
      - eval_time: 2h
        alertname: ConfigDBSyncNodesFailed
        exp_alerts:
          - exp_labels: {severity: warning, environment: "1"}
            exp_annotations:
              summary: 2 nodes of environment 1 cannot be synced
              description: Run `configdb-sync watch --last` to see the nodes and their errors.
      - eval_time: 2h
        alertname: ConfigDBSyncWithoutRun
        exp_alerts:
          - exp_labels: {severity: warning, environment: "1", kind: node-without-run}
            exp_annotations:
              summary: Environment 1 or some of its nodes have not been synced for a long time
              description: Run `configdb-sync watch --last` to see when they were last synced.
  - name: a raw override holds back a value
    interval: 5m
    input_series:
      - {series: 'configdb_sync_findings{environment="1",kind="value-held-back"}', values: "1x30"}
    promql_expr_test:
      - expr: count(ALERTS{alertname="ConfigDBSyncStaleValues",alertstate="firing"})
        eval_time: 2h
        exp_samples: [{labels: "{}", value: 1}]
  - name: a node that claims another role
    interval: 5m
    input_series:
      - {series: 'configdb_sync_findings{environment="1",kind="role-mismatch"}', values: "1x30"}
    promql_expr_test:
      - expr: count(ALERTS{alertname="ConfigDBSyncRoleMismatch",alertstate="firing"})
        eval_time: 2h
        exp_samples: [{labels: "{}", value: 1}]
  - name: a service that a rollout has left down
    interval: 5m
    input_series:
      - {series: 'configdb_sync_findings{environment="1",kind="service-down"}', values: "1x10"}
    promql_expr_test:
      - expr: count(ALERTS{alertname="ConfigDBSyncServiceDown",alertstate="firing"})
        eval_time: 15m
        exp_samples: [{labels: "{}", value: 1}]
  - name: a rollout that was interrupted
    interval: 5m
    input_series:
      - {series: 'configdb_sync_findings{environment="1",kind="rollout-interrupted"}', values: "1x10"}
    promql_expr_test:
      - expr: count(ALERTS{alertname="ConfigDBSyncRolloutInterrupted",alertstate="firing"})
        eval_time: 15m
        exp_samples: [{labels: "{}", value: 1}]
  - name: a value that has failed
    interval: 5m
    input_series:
      - {series: 'configdb_sync_failed_value_info{environment="1",key="a",details="a = 1 failed on node 2"}', values: "1x10"}
    alert_rule_test:
      - eval_time: 15m
        alertname: ConfigDBSyncValueFailed
        exp_alerts:
          - exp_labels: {severity: warning, environment: "1", key: a, details: a = 1 failed on node 2}
            exp_annotations:
              summary: In environment 1, a = 1 failed on node 2
              description: >-
                Run `configdb-sync status` to see whether the value is held. Set a different value, or retry with
                `configdb-sync deploy --retry --env 1`.
  - name: changes that are not deployed, and an environment where that is unknown
    interval: 5m
    input_series:
      - {series: 'configdb_sync_findings{environment="1",kind="not-deployed"}', values: "2x400"}
      - {series: 'configdb_sync_deployment_known{environment="1"}', values: "1x400"}
      - {series: 'configdb_sync_findings{environment="2",kind="not-deployed"}', values: "0x400"}
      - {series: 'configdb_sync_deployment_known{environment="2"}', values: "0x400"}
    alert_rule_test:
      - {eval_time: 3h, alertname: ConfigDBSyncNotDeployed}
      - eval_time: 5h
        alertname: ConfigDBSyncNotDeployed
        exp_alerts:
          - exp_labels: {severity: warning, environment: "1"}
            exp_annotations:
              summary: 2 changed keys of environment 1 have not reached the services
              description: >-
                Review them with `configdb-sync deploy --dry-run --env 1`, and apply them with
                `configdb-sync deploy --env 1`.
      - eval_time: 25h
        alertname: ConfigDBSyncDeploymentUnknown
        exp_alerts:
          - exp_labels: {severity: info, environment: "2"}
            exp_annotations:
              summary: It is unknown whether the overrides of environment 2 are deployed
              description: This check requires access to Nailgun. Run `configdb-sync status` to see what is missing.
