---
uid: '2'
fqdn: node-2.example.com
deployment_id: 5
role: compute
workers: 8
verbose: true
nova:
  db_password: new
  port: 1
rabbit:
  password: "old"
  heartbeat: 30
