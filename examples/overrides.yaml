# Overrides for the example cloud: configdb-sync override apply examples/overrides.yaml
version: 2
name: compute
environment: 1
complete: true
overrides:
- key: debug
  value: true
  node: node-2
  reason: tracing for ticket 4711
- key: kombu_compression
  value: gzip
  all: true
- key: nova::logging::default_log_levels.amqp
  value: DEBUG
  role: compute
