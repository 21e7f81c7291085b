# Overridden by configdb-sync (keep this line): 7b226368616e676564223a5b5b226e6f7661222c22706f7274225d5d7d
---
uid: '1'
fqdn: node-1.example.com
user_node_name: Server 1
deployment_id: 5
role: primary-controller
roles:
- primary-controller
workers: 2
nova:
  db_password: old
  port: 999
debug: false
external_ntp: a
use_cow_images: true
quantum_settings:
  database:
    passwd: old-Neutron-pw-1
