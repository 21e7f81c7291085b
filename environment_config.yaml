# The plugin's settings in the Fuel UI (docs/reference/plugin.md).
#
# Each pattern is evaluated twice: the browser validates the visible fields, and Nailgun validates all fields. An
# invalid value in a hidden field must not block saving, so each pattern has two alternatives:
# The first alternative is for Nailgun. It starts with \A^, which matches only in Python, and rejects only braces. A
# brace prevents Fuel 9.0 from showing the environment's settings, so no text in this file may contain a brace either.
# The second alternative is for the browser, and checks the field's actual format.
# configdb_sync/fuel/plugin/fuel_settings.py ignores invalid values that are saved as a result.
attributes:
  metadata:
    group: other
    label: ConfigDB synchronization
    weight: 90
    toggleable: true
    # Do not set `enabled` here: Nailgun would copy it over the real state in the deployment data.
    # Additional data sources. Prefix a name with - to exclude a default data source.
    data_sources: []
    # The paths on nodes where files may be written. An empty list selects the defaults.
    writable: []
    # These values are the same on every master.
    keystone_port: '5000'
    nailgun_port: '8443'
    interface: public

  configdb:
    type: radio
    label: ConfigDB location
    description: Where the nodes' settings and your overrides are stored.
    weight: 10
    value: embedded
    values:
      - data: embedded
        label: On this master
        description: A database that comes with the plugin. There is nothing else to set up.
      - data: catalog
        label: From the Keystone catalog
        description: A ConfigDB service that you have registered with the type "config", or added to Nailgun.
      - data: url
        label: At a URL
        description: A ConfigDB service that you already run.
    restrictions:
      - &if_disabled
        condition: "settings:configdb-sync.metadata.enabled != true"
        action: hide
  configdb_url:
    type: text
    label: ConfigDB URL
    description: The address of the service, such as https://configdb.example.com:8082.
    weight: 20
    value: ''
    regex:
      source: '\A^[^\x7b\x7d]+\Z|^https?://([\w.-]+|\[[\da-fA-F:.]+\])(:([1-9]\d?\d?\d?|[1-5]\d\d\d\d|6[0-4]\d\d\d|65[0-4]\d\d|655[0-2]\d|6553[0-5]))?(/[\w.~%/-]*)?$'
      error: 'Enter a URL such as https://configdb.example.com:8082'
    restrictions:
      - *if_disabled
      - condition: "settings:configdb-sync.configdb.value != 'url'"
        action: hide

  username:
    type: text
    label: Keystone user
    description: >-
      The account for ConfigDB and Nailgun. Leave the user and the password empty to use the fuel client's credentials.
    weight: 30
    value: ''
    regex: &word
      source: '\A^[^\x7b\x7d]+\Z|^[^\s\x00-\x1f\x7f\x7b\x7d]*$'
      error: Spaces and braces are not allowed
    restrictions:
      - *if_disabled
      - &if_embedded
        condition: "settings:configdb-sync.configdb.value == 'embedded'"
        action: hide
  password:
    type: password
    label: Keystone password
    description: >-
      Fuel writes this password in plain text to a file on every node. To avoid this, leave the field empty and set the
      password in /etc/configdb-sync/settings.yaml on the master.
    weight: 40
    value: ''
    regex: &text
      source: '\A^[^\x7b\x7d]+\Z|^([^\s\x00-\x1f\x7f\x7b\x7d]([^\x00-\x1f\x7f\x7b\x7d]*[^\s\x00-\x1f\x7f\x7b\x7d])?)?$'
      error: Braces and leading or trailing spaces are not allowed
    restrictions: [*if_disabled, *if_embedded]
  project:
    type: text
    label: Keystone project of the user
    description: The project that the user logs in to. For Fuel's admin, it is "admin".
    weight: 50
    value: services
    regex:
      source: '\A^[^\x7b\x7d]+\Z|^[^\s\x00-\x1f\x7f\x7b\x7d]([^\x00-\x1f\x7f\x7b\x7d]*[^\s\x00-\x1f\x7f\x7b\x7d])?$'
      error: Enter a name without braces or leading or trailing spaces
    restrictions: [*if_disabled, *if_embedded]

  advanced:
    type: checkbox
    label: Advanced
    description: Show the settings that few clouds need. They still apply when you hide them again.
    weight: 60
    value: false
    restrictions: [*if_disabled]

  auth_url:
    type: text
    label: Keystone URL
    description: Leave it empty to use this master's Keystone.
    weight: 70
    value: ''
    regex:
      source: '\A^[^\x7b\x7d]+\Z|^(https?://([\w.-]+|\[[\da-fA-F:.]+\])(:([1-9]\d?\d?\d?|[1-5]\d\d\d\d|6[0-4]\d\d\d|65[0-4]\d\d|655[0-2]\d|6553[0-5]))?(/[\w.~%/-]*)?)?$'
      error: 'Enter a URL such as http://10.20.0.2:5000, or leave it empty'
    restrictions:
      - *if_disabled
      - *if_embedded
      - &unless_advanced
        condition: "settings:configdb-sync.advanced.value != true"
        action: hide
  domain:
    type: text
    label: Keystone domain
    description: The domain of the user and the project. Defaults to "fuel" on this master, otherwise "Default".
    weight: 75
    value: ''
    regex: *text
    restrictions: [*if_disabled, *if_embedded, *unless_advanced]
  region:
    type: text
    label: Keystone region
    description: Required only if the Keystone catalog lists ConfigDB in several regions.
    weight: 80
    value: ''
    regex: *word
    restrictions: [*if_disabled, *if_embedded, *unless_advanced]
  verify_tls:
    type: checkbox
    label: Verify certificates of Keystone and ConfigDB
    description: Without this check, anyone on the network can pose as these services and receive the cloud's passwords.
    weight: 85
    value: true
    restrictions: [*if_disabled, *if_embedded, *unless_advanced]
  ca_file:
    type: text
    label: CA bundle
    description: The path of a CA bundle on the master. Leave it empty to use the system's CA certificates.
    weight: 90
    value: ''
    regex:
      source: '\A^[^\x7b\x7d]+\Z|^(/([^\x00-\x1f\x7f\x7b\x7d]*[^\s\x00-\x1f\x7f\x7b\x7d])?)?$'
      error: 'Enter the absolute path of a file on the master, or leave it empty'
    restrictions:
      - *if_disabled
      - *if_embedded
      - *unless_advanced
      - condition: "settings:configdb-sync.verify_tls.value == false"
        action: hide

  tenant:
    type: text
    label: Owner of the data (tenant)
    description: >-
      The team or customer that owns this environment's data in ConfigDB. The owner is assigned at the first upload.
      This name is not part of any credentials.
    weight: 100
    value: admin
    regex:
      source: '\A^[^\x7b\x7d]+\Z|^[^/\s\x00-\x1f\x7f\x7b\x7d]([^/\x00-\x1f\x7f\x7b\x7d]*[^/\s\x00-\x1f\x7f\x7b\x7d])?$'
      error: 'Enter a name without slashes, braces, or leading or trailing spaces'
    restrictions: [*if_disabled, *unless_advanced]
  parallel:
    type: text
    label: Nodes processed in parallel
    description: From 1 to 64. Higher values use more memory on the master.
    weight: 110
    value: '8'
    regex:
      source: '\A^[^\x7b\x7d]+\Z|^([1-9]|[1-5][0-9]|6[0-4])$'
      error: Enter an integer from 1 to 64
    restrictions: [*if_disabled, *unless_advanced]
  unsafe_share:
    type: text
    label: Largest fraction of a file's keys that one sync may remove
    description: From 0 to 1. If a sync would remove more keys, the deployment stops until you approve it on the master.
    weight: 120
    value: '0.5'
    regex:
      source: '\A^[^\x7b\x7d]+\Z|^(0(\.[0-9]+)?|1(\.0+)?)$'
      error: Enter a number from 0 to 1
    restrictions: [*if_disabled, *unless_advanced]
  stop_deploying:
    type: checkbox
    label: Stop the deployment if a node that is being deployed cannot be synced
    description: If unchecked, the node may be deployed without your overrides.
    weight: 130
    value: true
    restrictions: [*if_disabled, *unless_advanced]
  stop_configdb:
    type: checkbox
    label: Stop the deployment if ConfigDB is unavailable or rejects the credentials
    description: If unchecked, all nodes may be deployed without your overrides.
    weight: 140
    value: true
    restrictions: [*if_disabled, *unless_advanced]
  stop_ready:
    type: checkbox
    label: Stop the deployment if any other deployed node cannot be synced
    description: If unchecked, the deployment continues, and the node receives its overrides in a later sync.
    weight: 150
    value: false
    restrictions: [*if_disabled, *unless_advanced]
  stop_post:
    type: checkbox
    label: Fail the deployment if the final sync fails
    description: If unchecked, a later sync uploads the files that the deployment wrote.
    weight: 160
    value: false
    restrictions: [*if_disabled, *unless_advanced]

  hiera_backend:
    type: checkbox
    label: Use the ConfigDB Hiera backend on the nodes
    description: >-
      Hiera queries ConfigDB, which the nodes must be able to reach. Before you disable the plugin or
      remove it, uninstall the backend: uncheck this box and deploy, or run "configdb-sync admin hiera-backend remove"
      on the master. Otherwise, the backend's code and password remain on the nodes.
    weight: 310
    value: false
    restrictions: [*if_disabled, *if_embedded, *unless_advanced]
  hiera_username:
    type: text
    label: Keystone user for the nodes
    description: >-
      A user with read-only access to this environment in ConfigDB. The user needs the role configdb-node-ID, where ID
      is the environment ID. If this field is empty, the nodes keep reading their files.
    weight: 320
    value: ''
    regex: *word
    restrictions:
      - *if_disabled
      - *if_embedded
      - *unless_advanced
      - &unless_hiera_backend
        condition: "settings:configdb-sync.hiera_backend.value != true"
        action: hide
  hiera_password:
    type: password
    label: Keystone password for the nodes
    description: This password is stored in plain text on every node.
    weight: 330
    value: ''
    regex: *text
    restrictions: [*if_disabled, *if_embedded, *unless_advanced, *unless_hiera_backend]
