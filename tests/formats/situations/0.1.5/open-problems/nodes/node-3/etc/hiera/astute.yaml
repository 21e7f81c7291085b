---
uid: '3'
fqdn: node-3.example.com
user_node_name: Server 3
deployment_id: 5
role: compute
roles:
- compute
workers: 2
nova:
  db_password: old
  port: 1
debug: false
external_ntp: a
use_cow_images: true
quantum_settings:
  database:
    passwd: old-Neutron-pw-1
