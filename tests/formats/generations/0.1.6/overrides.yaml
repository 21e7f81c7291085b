version: 2
name: tuning
environment: 1
complete: true
overrides:
- key: public_ssl.horizon
  value: true
  all: true
  until: '2099-01-02T00:00:00+00:00'
- key: libvirt_type
  value: qemu
  role: compute
  until: '2026-01-01T01:00:00+00:00'
- key: debug
  value: true
  node: '2'
  reason: ticket 4711
- key: in_a_new_file
  value: 1
  node: '1'
  new_key: true
- key: mysql.root_password
  value:
    env: OVERRIDE_NODE_1_MYSQL_ROOT_PASSWORD
  node: '1'
