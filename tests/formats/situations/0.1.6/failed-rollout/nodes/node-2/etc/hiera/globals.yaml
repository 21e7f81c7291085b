---
debug: false
neutron_config:
  database:
    passwd: old-Neutron-pw-1
