# Stands for Fuel's task that creates the service options that no other task manages.
class cloud::create_resources {
  $configuration = hiera_hash('configuration', {})

  file { '/var/lib/small-cloud/resources.yaml':
    mode    => '0600',
    content => inline_template('<%= @configuration.to_yaml %>'),
  }
}
