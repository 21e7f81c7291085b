# Overridden by configdb-sync (keep this line): 7b226368616e676564223a5b5b226d7973716c222c22726f6f745f70617373776f7264225d2c5b227075626c69635f73736c222c22686f72697a6f6e225d5d7d
access:
  email: admin@cloud.example.com
  password: not-a-real-password
  tenant: admin
  user: admin
auto_assign_floating_ip: false
cinder:
  db_password: not-real-cinder-db
  user_password: not-real-cinder
cluster:
  id: 1
  mode: ha_compact
  name: small-cloud
  net_provider: neutron
  status: operational
configuration: {}
debug: false
deployment_id: 1
deployment_mode: ha_compact
external_ntp:
  ntp_list:
  - ntp1.example.com
  - ntp2.example.com
fqdn: node-1.cloud.example.com
fuel_version: '9.0'
keystone:
  admin_token: not-a-real-token
  db_password: not-real-keystone-db
libvirt_type: kvm
master_ip: 10.20.0.2
mysql:
  root_password: not-a-real-override
network_metadata:
  nodes:
    node-1:
      fqdn: node-1.cloud.example.com
      name: node-1
      network_roles:
        admin/pxe: 10.20.0.11
        ex: 172.16.0.11
        management: 192.168.0.11
        neutron/private: null
        storage: 192.168.1.11
      node_roles:
      - primary-controller
      - primary-database
      - primary-keystone
      - primary-neutron
      - primary-rabbitmq
      nova_cpu_pinning_enabled: false
      nova_hugepages_enabled: false
      swift_zone: '1'
      uid: '1'
      user_node_name: The controller node
    node-2:
      fqdn: node-2.cloud.example.com
      name: node-2
      network_roles:
        admin/pxe: 10.20.0.12
        management: 192.168.0.12
        neutron/private: null
        storage: 192.168.1.12
      node_roles:
      - compute
      nova_cpu_pinning_enabled: false
      nova_hugepages_enabled: false
      swift_zone: '2'
      uid: '2'
      user_node_name: The compute node
    node-3:
      fqdn: node-3.cloud.example.com
      name: node-3
      network_roles:
        admin/pxe: 10.20.0.13
        management: 192.168.0.13
        neutron/private: null
        storage: 192.168.1.13
      node_roles:
      - compute
      nova_cpu_pinning_enabled: false
      nova_hugepages_enabled: false
      swift_zone: '3'
      uid: '3'
      user_node_name: The second compute node
  vips:
    management:
      ipaddr: 192.168.0.2
      is_user_defined: false
      namespace: haproxy
      network_role: mgmt/vip
      node_roles:
      - controller
      - primary-controller
      vendor_specific: null
    public:
      ipaddr: 172.16.0.2
      is_user_defined: false
      namespace: haproxy
      network_role: public/vip
      node_roles:
      - controller
      - primary-controller
      vendor_specific: null
nodes:
- fqdn: node-1.cloud.example.com
  internal_address: 192.168.0.11
  internal_netmask: 255.255.255.0
  name: node-1
  public_address: 172.16.0.11
  public_netmask: 255.255.255.0
  role: primary-controller
  storage_address: 192.168.1.11
  storage_netmask: 255.255.255.0
  swift_zone: '1'
  uid: '1'
  user_node_name: The controller node
- fqdn: node-1.cloud.example.com
  internal_address: 192.168.0.11
  internal_netmask: 255.255.255.0
  name: node-1
  public_address: 172.16.0.11
  public_netmask: 255.255.255.0
  role: primary-database
  storage_address: 192.168.1.11
  storage_netmask: 255.255.255.0
  swift_zone: '1'
  uid: '1'
  user_node_name: The controller node
- fqdn: node-1.cloud.example.com
  internal_address: 192.168.0.11
  internal_netmask: 255.255.255.0
  name: node-1
  public_address: 172.16.0.11
  public_netmask: 255.255.255.0
  role: primary-keystone
  storage_address: 192.168.1.11
  storage_netmask: 255.255.255.0
  swift_zone: '1'
  uid: '1'
  user_node_name: The controller node
- fqdn: node-1.cloud.example.com
  internal_address: 192.168.0.11
  internal_netmask: 255.255.255.0
  name: node-1
  public_address: 172.16.0.11
  public_netmask: 255.255.255.0
  role: primary-neutron
  storage_address: 192.168.1.11
  storage_netmask: 255.255.255.0
  swift_zone: '1'
  uid: '1'
  user_node_name: The controller node
- fqdn: node-1.cloud.example.com
  internal_address: 192.168.0.11
  internal_netmask: 255.255.255.0
  name: node-1
  public_address: 172.16.0.11
  public_netmask: 255.255.255.0
  role: primary-rabbitmq
  storage_address: 192.168.1.11
  storage_netmask: 255.255.255.0
  swift_zone: '1'
  uid: '1'
  user_node_name: The controller node
- fqdn: node-2.cloud.example.com
  internal_address: 192.168.0.12
  internal_netmask: 255.255.255.0
  name: node-2
  role: compute
  storage_address: 192.168.1.12
  storage_netmask: 255.255.255.0
  swift_zone: '2'
  uid: '2'
  user_node_name: The compute node
- fqdn: node-3.cloud.example.com
  internal_address: 192.168.0.13
  internal_netmask: 255.255.255.0
  name: node-3
  role: compute
  storage_address: 192.168.1.13
  storage_netmask: 255.255.255.0
  swift_zone: '3'
  uid: '3'
  user_node_name: The second compute node
nova:
  db_password: not-real-nova-db
  state_path: /var/lib/nova
  user_password: not-real-nova
online: true
openstack_version: mitaka-9.0
plugins:
- name: backup
  repositories: []
  scripts:
  - local_path: /etc/fuel/plugins/backup-1.0/
    remote_url: rsync://10.20.0.2:/plugins/backup-1.0/deployment_scripts/
public_ssl:
  horizon: true
  hostname: cloud.example.com
  services: false
puppet_debug: true
quantum: true
rabbit:
  password: not-real-rabbit
roles:
- primary-controller
- primary-database
- primary-keystone
- primary-neutron
- primary-rabbitmq
status: ready
storage:
  images_ceph: false
  objects_ceph: false
  osd_pool_size: '3'
  volumes_lvm: true
syslog:
  metadata:
    enabled: false
  syslog_port: '514'
  syslog_server: ''
  syslog_transport: tcp
uid: '1'
use_cow_images: true
user_node_name: The controller node
vms_conf: []
workloads_collector:
  enabled: false
  password: not-real-collector
  tenant: services
  username: collector
