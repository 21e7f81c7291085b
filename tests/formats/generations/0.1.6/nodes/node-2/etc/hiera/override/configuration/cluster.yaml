---
configuration:
  nova_config:
    DEFAULT/cpu_allocation_ratio:
      value: 2.0
    DEFAULT/reserved_host_memory_mb:
      value: 1024
