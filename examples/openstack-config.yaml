# Options for `fuel openstack-config`. To import them:
# configdb-sync override apply examples/openstack-config.yaml --role compute --env 1
configuration:
  nova_config:
    DEFAULT/cpu_allocation_ratio:
      value: 2
    DEFAULT/ram_allocation_ratio:
      value: 1.2
