# Overridden by configdb-sync (keep this line): 7b226164646564223a5b5b226e65775f6b6579225d5d7d
---
debug: false
neutron_config:
  database:
    passwd: old-Neutron-pw-1
new_key: 1
