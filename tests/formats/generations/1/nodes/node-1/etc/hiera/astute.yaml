---
uid: '1'
fqdn: node-1.example.com
deployment_id: 5
role: compute
workers: 2
verbose: false
nova:
  db_password: "old"
  port: 2
rabbit:
  password: "old"
  heartbeat: 30
