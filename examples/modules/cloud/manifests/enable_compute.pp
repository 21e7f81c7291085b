# Starts nova-compute, which cloud::compute has left stopped.
class cloud::enable_compute {
  cloud::service { 'nova-compute': state => 'running' }
}
