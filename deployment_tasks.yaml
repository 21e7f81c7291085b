# Astute runs three tasks on the master. docs/design/plugin.md explains their position in the graph.
# They are no shell tasks, which two environments cannot safely run at once; see deployment_scripts/stage.pp.
# `timeout` includes the wait for the master's Puppet, which lasts up to `puppet_start_timeout`.
# `retries` is one more than Fuel's default, because another environment's task may delete the result of a good try.
# A real failure uses up all the retries, so each further one would delay its report by a whole try.
# A string must contain no braces except {CLUSTER_ID}, or Nailgun expands nothing in it.
# `requires` and `required_for` must name tasks that exist in every release, or Nailgun cannot draw the graph.
# Only the cross relations accept regular expressions.

# Before the deployment, so that `hiera` and `globals` read the effective data.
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

# Waits until every node has written its settings or has failed. Any other type of task would fail with that node, and so
# stop all the others, even if Fuel tolerates the failure.
- id: configdb_globals_end
  type: stage
  version: 2.1.0
  requires: [deploy_start]
  cross-depends:
    - name: globals
    # The tasks that write the nodes' settings: the first in Fuel 9, the others in Fuel 10 and later.
    - name: /^(upload_configuration|upload_node_configuration|copy_cluster_configuration)$/

# After `globals` on every node, and before all other deployment tasks.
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

# At the end, for the files that the deployment wrote, and for the options that `create_resources` wrote on new nodes.
# A relation to that task itself would fail this one with any node whose failure Fuel tolerates.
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
# This task precedes `plugins_rsync`, which would otherwise get the previous deployment's plugins from ConfigDB.
# changed() is also true for new, failed and forced nodes, whose history Nailgun ignores. So the node decides: only
# `hiera_backend on` creates the link below, and without it none of the plugin's code runs.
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
