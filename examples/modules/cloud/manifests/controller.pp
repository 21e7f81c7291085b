# Configures Nova's API.
class cloud::controller {
  class { '::cloud::nova':
    options => {
      'DEFAULT/osapi_compute_workers' => hiera('workers_max', 4),
      'database/max_pool_size'        => hiera('max_pool_size'),
    },
  }
}
