# Astute runs three tasks on the master. docs/design/plugin.md explains their position in the graph.
# - They are Puppet tasks, because concurrent shell tasks are unsafe (see deployment_scripts/stage.pp).
# - `timeout` includes up to `puppet_start_timeout` seconds of waiting for other Puppet runs on the master.
#   Astute 9.0, 9.1 and the tag 10.0.0 ignore that parameter, so a stage is shorter there (see core/sync/limits.py).
# - `retries` is one more than Fuel's default, because another environment's task may delete the result of a successful
#   attempt. A higher value would delay the report of a real failure, which uses up all retries.
# - Nailgun expands {CLUSTER_ID} only in strings that contain no other braces.
# - `requires` and `required_for` must list tasks that exist in every release, or Nailgun cannot draw the graph.
# - Only `cross-depends` and `cross-depended-by` accept regular expressions.

# Runs before the deployment, so that the `hiera` and `globals` tasks read the effective data.
- id: upload_data_to_configdb_pre
  type: puppet
  version: 2.1.0
  role: [master]
  requires: [pre_deployment_end]
  required_for: [deploy_start]
  parameters:
    puppet_manifest: /var/www/nailgun/plugins/configdb-sync-0.1/deployment_scripts/stage.pp
    puppet_modules: /var/www/nailgun/plugins/configdb-sync-0.1/stage/pre/{CLUSTER_ID}
    cwd: /var/www/nailgun/plugins/configdb-sync-0.1
    retries: 3
    puppet_start_timeout: 1800
    timeout: 3600

# Waits until every node has written its settings or has failed. The type must be `stage`. A task of any other type
# would fail as soon as one node fails, which would stop all other nodes even if Fuel tolerates the failure.
- id: configdb_globals_end
  type: stage
  version: 2.1.0
  requires: [deploy_start]
  cross-depends:
    - name: globals
    # The tasks that write the nodes' settings: the first in Fuel 9, the others in Fuel 10 and later.
    - name: /^(upload_configuration|upload_node_configuration|copy_cluster_configuration)$/

# Runs after `globals` has finished on every node, and before all other deployment tasks.
- id: upload_data_to_configdb
  type: puppet
  version: 2.1.0
  role: [master]
  requires: [configdb_globals_end]
  required_for: [deploy_end]
  cross-depended-by:
    - name: logging
  parameters:
    puppet_manifest: /var/www/nailgun/plugins/configdb-sync-0.1/deployment_scripts/stage.pp
    puppet_modules: /var/www/nailgun/plugins/configdb-sync-0.1/stage/main/{CLUSTER_ID}
    cwd: /var/www/nailgun/plugins/configdb-sync-0.1
    retries: 3
    puppet_start_timeout: 1800
    timeout: 3600

# Runs last, to process the files that the deployment wrote and the service options that `create_resources` wrote on new
# nodes. This task does not depend on `create_resources` directly, because it would then fail whenever a node fails,
# even if Fuel tolerates the failure.
- id: upload_data_to_configdb_post
  type: puppet
  version: 2.1.0
  role: [master]
  requires: [post_deployment_end]
  parameters:
    puppet_manifest: /var/www/nailgun/plugins/configdb-sync-0.1/deployment_scripts/stage.pp
    puppet_modules: /var/www/nailgun/plugins/configdb-sync-0.1/stage/post/{CLUSTER_ID}
    cwd: /var/www/nailgun/plugins/configdb-sync-0.1
    retries: 3
    puppet_start_timeout: 1800
    timeout: 3600

# The optional Hiera backend (docs/how-to/hiera-backend.md). Nodes read their files while a deployment writes and uploads the
# settings, and query ConfigDB once `upload_data_to_configdb` has finished.
#
# This task precedes `plugins_rsync`, which would otherwise read the previous deployment's plugin list from ConfigDB.
# The condition can match nodes that never used the backend, because changed() is always true for new, failed and
# force-deployed nodes. The command therefore runs plugin code only if `hiera_backend on` has created the link below.
- id: configdb_hiera_off
  type: shell
  version: 2.1.0
  role: ['/.*/']
  condition:
    yaql_exp: "$.get('configdb-sync').get('hiera_backend') or changed($.get('configdb-sync').get('hiera_backend'))"
  requires: [pre_hiera_config]
  required_for: [override_configuration, plugins_rsync]
  parameters:
    cmd: if test -e /etc/configdb-sync/hiera_backend; then /etc/configdb-sync/hiera_backend off; fi
    cwd: /
    retries: 2
    timeout: 180

- id: configdb_hiera_on
  type: shell
  version: 2.1.0
  role: ['/.*/']
  # With the embedded ConfigDB, the checkbox is hidden but keeps its value.
  condition: "settings:configdb-sync.hiera_backend.value == true and settings:configdb-sync.configdb.value != 'embedded'"
  requires: [globals]
  required_for: [logging, deploy_end]
  cross-depends:
    - name: upload_data_to_configdb
      role: master
  parameters:
    cmd: ./hiera_backend on
    cwd: /etc/fuel/plugins/configdb-sync-0.1
    retries: 2
    timeout: 300
