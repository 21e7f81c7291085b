# Overridden by configdb-sync (keep this line): 7b226368616e676564223a5b5b226d7973716c222c22726f6f745f70617373776f7264225d5d7d
--- 
  access: 
    email: "admin@cloud.example.com"
    password: not-a-real-password
    tenant: admin
    user: admin
  amqp_hosts: "192.168.0.11:5673"
  amqp_port: "5673"
  apache_ports: 
    - "192.168.0.11:80"
    - "192.168.0.11:5000"
    - "192.168.0.11:35357"
  base_mac: "fa:16:3e:00:00:00"
  cinder: 
    db_password: not-real-cinder-db
    user_password: not-real-cinder
    cinder_report_interval: "10"
  cinder_rate_limits: 
    POST: "100000"
    PUT: "100000"
    GET: "100000"
  database_vip: "192.168.0.2"
  debug: false
  default_log_levels: &id001
    amqp: WARN
    sqlalchemy: WARN
  deployment_mode: ha_compact
  dns_nameservers: []
  idle_timeout: "3600"
  keystone: 
    admin_token: not-a-real-token
    db_password: not-real-keystone-db
    service_token_off: false
  kombu_compression: ""
  manage_volumes: iscsi
  management_vip: "192.168.0.2"
  master_ip: "10.20.0.2"
  max_overflow: 20
  max_pool_size: 20
  max_retries: "-1"
  multi_host: true
  mysql: 
    root_password: not-a-real-override
  node: 
    fqdn: "node-1.cloud.example.com"
    name: node-1
    network_roles: 
      admin/pxe: "10.20.0.11"
      ex: "172.16.0.11"
      management: "192.168.0.11"
      neutron/private: 
      storage: "192.168.1.11"
    node_roles: &id002
      - primary-controller
      - primary-database
      - primary-keystone
      - primary-neutron
      - primary-rabbitmq
    nova_cpu_pinning_enabled: false
    nova_hugepages_enabled: false
    swift_zone: "1"
    uid: "1"
    user_node_name: "The controller node"
  node_name: node-1
  nova: 
    db_password: not-real-nova-db
    state_path: /var/lib/nova
    user_password: not-real-nova
    vncproxy_protocol: http
    nova_report_interval: "60"
    nova_service_down_time: "180"
    network_manager: !ruby/sym undef
  "nova::logging::default_log_levels": *id001
  nova_db_password: not-real-nova-db
  openstack_version: "mitaka-9.0"
  primary_controller: true
  public_vip: "172.16.0.2"
  rabbit: 
    password: not-real-rabbit
    user: nova
  roles: *id002
  sql_connection: "mysql://nova:not-real-nova-db@192.168.0.2/nova"
  storage: 
    images_ceph: false
    objects_ceph: false
    osd_pool_size: "3"
    volumes_lvm: true
  syslog: 
    syslog_port: "514"
    syslog_server: ""
    syslog_transport: tcp
    metadata: 
      enabled: false
  use_neutron: true
  use_syslog: true
  verbose: true
