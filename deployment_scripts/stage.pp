# Runs one of the plugin's stages on the master (F10).
#
# Astute would write a shell task to a script that is named after the task alone, so that the deployment of another
# environment could replace it before it is read. A Puppet task has no script. It has no arguments either, but its
# module path is a part of Puppet's own command line. So that path, which need not exist, names the stage and the
# environment.
if "${settings::modulepath}" =~ /^(\/[\w.\/-]+)\/stage\/(pre|main|post)\/([0-9]+)$/ {
  $scripts = "${1}/deployment_scripts"
  $stage_name = $2
  $environment_id = $3
} else {
  fail("the module path ${settings::modulepath} does not end in /stage/STAGE/ENVIRONMENT")
}

# Fuel 9 reads Puppet's summary first, and only then checks whether Puppet still runs. If Puppet writes the summary and
# exits in between, the task counts as failed (Launchpad bug 1593166). So Puppet stays for a second after writing it.
# No resource can do that, because the summary is written after the last one.
$exit_delay = inline_template('<% at_exit { sleep 1 } %>')

Exec {
  path => '/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin',
}

exec { 'configdb-sync':
  command   => "${scripts}/upload_data_to_configdb --stage ${stage_name} --env ${environment_id}",
  logoutput => true,
  timeout   => 1800,
}

# The master runs one Puppet at a time, and Fuel's own tasks wait only ten seconds for it. Restarting services and
# watching them takes longer, so that goes on after this task has ended.
if $stage_name == 'post' {
  $arguments = "admin finish-nodes --from mcollective --env ${environment_id}"
  $log_directory = '/var/log/configdb-sync'

  # The shell skips a command whose output it cannot redirect, and in the background nobody would notice. So the log is
  # tried first. If it is unusable, the job still runs, because it also reports its failures as findings.
  exec { 'configdb-sync-new-nodes':
    command   => "log=${log_directory}/new-nodes.log
      if ! (umask 077 && mkdir -p ${log_directory} && [ \$(stat -c %u ${log_directory}) = \$(id -u) ] && : >>\$log); then
        echo \"warning: the new nodes are checked without a log; make ${log_directory} a writable directory of root\"
        log=/dev/null
      fi
      setsid ${scripts}/configdb-sync ${arguments} </dev/null >>\$log 2>&1 &",
    provider  => shell,
    logoutput => true,
    require   => Exec['configdb-sync'],
  }
}
