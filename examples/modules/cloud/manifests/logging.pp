# Forwards the node's logs. Puppet looks up a class parameter by itself: cloud::logging::keep_days.
class cloud::logging ($keep_days = 7) {
  $syslog = hiera('syslog')
  $level  = hiera('debug', false) ? { true => 'debug', default => 'info' }

  if hiera('use_syslog', true) {
    file { '/var/lib/small-cloud/rsyslog.conf':
      content => "# Kept for ${keep_days} days\n*.${level} @${syslog['syslog_server']}:${syslog['syslog_port']}\n",
    }
  }
}
