# Writes nova.conf: the options that all of Nova's services share, those of one service, and the operator's.
class cloud::nova ($options) {
  include ::nova::logging

  $nova          = hiera_hash('nova')
  $rabbit        = hiera_hash('rabbit')
  $configuration = hiera_hash('configuration', {})

  $shared = {
    'DEFAULT/debug'                           => hiera('debug', false),
    'DEFAULT/default_log_levels'              => $::nova::logging::levels,
    'DEFAULT/state_path'                      => $nova['state_path'],
    'DEFAULT/use_stderr'                      => hiera('use_stderr', false),
    'oslo_messaging_rabbit/kombu_compression' => hiera('kombu_compression', ''),
    'oslo_messaging_rabbit/rabbit_password'   => $rabbit['password'],
  }

  file { '/var/lib/small-cloud/nova.conf':
    mode    => '0600',
    content => template('cloud/nova.conf.erb'),
  }
}
