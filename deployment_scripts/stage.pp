# Runs one of the plugin's stages on the master.
#
# The stages are Puppet tasks because shell tasks are unsafe here. Astute writes a shell task to a script whose name
# depends only on the task, so a concurrent deployment of another environment could overwrite the script before it runs.
# Puppet tasks do not use such a script, but they do not accept arguments either. The stage and the environment ID are
# therefore encoded in the module path, which is passed on Puppet's command line and does not have to exist.
if "${settings::modulepath}" =~ /^(\/[\w.\/-]+)\/stage\/(pre|main|post)\/([0-9]+)$/ {
  $scripts = "${1}/deployment_scripts"
  $stage_name = $2
  $environment_id = $3
} else {
  fail("the module path ${settings::modulepath} does not end in /stage/STAGE/ENVIRONMENT")
}

# Fuel 9 reads Puppet's run summary first, and then checks whether Puppet is still running. If Puppet writes the summary
# and exits between these steps, Fuel marks the task as failed (Launchpad bug 1593166). To avoid this race, delay
# Puppet's exit by one second. A resource cannot add the delay, because the summary is written after all resources are
# applied.
$exit_delay = inline_template('<% at_exit { sleep 1 } %>')

# The stage prints UTF-8. If the master lacks the locale that Fuel asks for, Puppet reads the output as ASCII, and any
# other character would fail the task.
$output_encoding = inline_template('<% Encoding.default_external = "UTF-8" %>')

Exec {
  path => '/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin',
}

exec { 'configdb-sync':
  command   => "${scripts}/upload_data_to_configdb --stage ${stage_name} --env ${environment_id}",
  logoutput => true,
  timeout   => 1800,
}

# The master runs one Puppet process at a time, and Fuel's tasks wait only ten seconds for their turn. Restarting and
# monitoring services takes longer, so this work continues in the background after the task has finished.
if $stage_name == 'post' {
  $arguments = "admin finish-nodes --from mcollective --env ${environment_id}"
  $log_directory = '/var/log/configdb-sync'

  # If the shell cannot redirect a command's output, it skips the command, which would go unnoticed in the background.
  # So check first that the log is writable. If it is not, run the job without a log, because the job also reports its
  # failures as findings.
  exec { 'configdb-sync-new-nodes':
    command   => "log=${log_directory}/new-nodes.log
      if ! (umask 077 && mkdir -p ${log_directory} && [ \$(stat -c %u ${log_directory}) = \$(id -u) ] && : >>\$log); then
        echo \"warning: the new nodes are checked without a log; make ${log_directory} writable and owned by root\"
        log=/dev/null
      fi
      setsid ${scripts}/configdb-sync ${arguments} </dev/null >>\$log 2>&1 &",
    provider  => shell,
    logoutput => true,
    require   => Exec['configdb-sync'],
  }
}
