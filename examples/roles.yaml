# Overrides by role for the example cloud: configdb-sync override apply examples/roles.yaml --env 1
version: 2
name: roles
overrides:
- key: debug
  value: true
  role: controller
  reason: tracing for ticket 4712
- key: kombu_compression
  value: gzip
  role: compute
- key: nova::logging::default_log_levels.amqp
  value: DEBUG
  role: compute
