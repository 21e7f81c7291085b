# Computes values that several tasks share. Fuel's task writes many more, to /etc/hiera/globals.yaml.
class cloud::globals {
  $debug      = hiera('debug', false)
  $nova       = hiera_hash('nova')
  $log_levels = { 'amqp' => $debug ? { true => 'DEBUG', default => 'WARN' } }

  $globals = {
    'debug'                             => $debug,
    'default_log_levels'                => $log_levels,
    'nova'                              => $nova,
    'nova::logging::default_log_levels' => $log_levels,
    'nova_db_password'                  => $nova['db_password'],
    'workers_max'                       => 4 * hiera('workers_ratio', 1),
  }

  file { '/var/lib/small-cloud/globals.yaml':
    mode    => '0600',
    content => inline_template('<%= @globals.to_yaml %>'),
  }
}
