# The deployment tasks of the example cloud. They use the format and the IDs of Fuel 9.2's, but only write a few files.
- id: globals
  type: puppet
  version: 2.2.0
  tags: [primary-controller, controller, compute]
  condition:
    yaql_exp: changed($)
  parameters:
    puppet_manifest: /etc/puppet/modules/cloud/modular/globals.pp

- id: logging
  type: puppet
  version: 2.2.0
  tags: [primary-controller, controller, compute]
  requires: [globals]
  condition:
    yaql_exp: changedAny($.debug, $.syslog)
  parameters:
    puppet_manifest: /etc/puppet/modules/cloud/modular/logging.pp

- id: primary-database
  type: puppet
  version: 2.2.0
  tags: [primary-database]
  requires: [logging]
  condition:
    yaql_exp: changedAny($.mysql, $.nova)
  parameters:
    puppet_manifest: /etc/puppet/modules/cloud/modular/database.pp

- id: primary-openstack-controller
  type: puppet
  version: 2.2.0
  tags: [primary-controller]
  requires: [primary-database]
  condition:
    yaql_exp: changedAny($.configuration, $.debug, $.nova, $.rabbit)
  parameters:
    puppet_manifest: /etc/puppet/modules/cloud/modular/controller.pp

- id: top-role-compute
  type: puppet
  version: 2.2.0
  tags: [compute]
  requires: [logging]
  cross-depends:
    - name: primary-openstack-controller
  condition:
    yaql_exp: changedAny($.configuration, $.debug, $.libvirt_type, $.nova, $.rabbit)
  parameters:
    puppet_manifest: /etc/puppet/modules/cloud/modular/compute.pp

# It reads no key. Only its condition, the same as that of top-role-compute, ties the two together.
- id: enable_nova_compute_service
  type: puppet
  version: 2.2.0
  tags: [compute]
  requires: [top-role-compute]
  condition:
    yaql_exp: changedAny($.configuration, $.debug, $.libvirt_type, $.nova, $.rabbit)
  parameters:
    puppet_manifest: /etc/puppet/modules/cloud/modular/enable_compute.pp

- id: ntp-server
  type: puppet
  version: 2.1.0
  role: [primary-controller, controller]
  requires: [globals]
  condition:
    yaql_exp: changed($.external_ntp)
  parameters:
    puppet_manifest: /etc/puppet/modules/cloud/modular/ntp_server.pp

- id: ntp-client
  type: puppet
  version: 2.1.0
  role: [compute]
  requires: [globals]
  cross-depends:
    - name: ntp-server
  condition:
    yaql_exp: changed($.get('ntp_servers'))
  parameters:
    puppet_manifest: /etc/puppet/modules/cloud/modular/ntp_client.pp

- id: create_resources
  type: puppet
  version: 2.1.0
  role: ['/.*/']
  requires: [primary-openstack-controller, enable_nova_compute_service]
  parameters:
    puppet_manifest: /etc/puppet/modules/cloud/modular/create_resources.pp
