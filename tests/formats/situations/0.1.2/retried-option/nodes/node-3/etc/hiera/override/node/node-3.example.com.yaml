# Overridden by configdb-sync (keep this line): {"added": [["configuration"]]}
---
configuration:
  nova_config:
    DEFAULT/instance_build_timeout:
      value: 600
      ensure: "present"
