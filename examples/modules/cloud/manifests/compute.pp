# Configures nova-compute and leaves it stopped, so that it gets no instances before the rest of the node is ready.
class cloud::compute {
  class { '::cloud::nova':
    options => {
      'DEFAULT/block_device_allocate_retries' => hiera('block_device_allocate_retries', 300),
      'DEFAULT/use_cow_images'                => hiera('use_cow_images'),
      'libvirt/virt_type'                     => hiera('libvirt_type'),
    },
  }

  cloud::service { 'nova-compute': state => 'stopped' }
}
