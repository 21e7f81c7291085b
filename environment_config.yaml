# The plugin's settings in the Fuel UI (docs/reference/plugin.md).
# Fuel 9.0 fails on braces, so neither this file nor any value that its patterns accept may contain one.
# Fields that do not apply are hidden. Fuel does not validate hidden fields.
# Patterns end in (?![\s\S]) because they run in both JavaScript and Python: in Python $ accepts a trailing newline, and
# JavaScript has no \Z.
attributes:
  metadata:
    group: other
    label: ConfigDB synchronization
    weight: 90
    toggleable: true
    # Do not set `enabled` here: Nailgun would copy it over the real state in the deployment data.
    # Additional data sources. A name that starts with - removes a default one.
    data_sources: []
    # The paths on nodes where files may be written. An empty list selects the defaults.
    writable: []
    # The same on every master.
    keystone_port: '5000'
    nailgun_port: '8443'
    interface: public

  configdb:
    type: radio
    label: ConfigDB location
    weight: 10
    value: catalog
    values:
      - data: catalog
        label: From the Keystone catalog
        description: The endpoint of type "config" or, if there is none, /api/v1/config on this master.
      - data: url
        label: At a URL
        description: Enter the URL below.
      - data: embedded
        label: On this master, without a service
        description: A database in the plugin's state directory. Nothing else needs to be installed.
    restrictions: &off
      - condition: "settings:configdb-sync.metadata.enabled != true"
        action: hide
  configdb_url:
    type: text
    label: ConfigDB URL
    weight: 20
    value: ''
    regex:
      source: '^https?://[^\s\x00-\x1f\x7f\x7b\x7d]+(?![\s\S])'
      error: 'Enter a URL such as https://configdb.example.com:8082'
    restrictions:
      - condition: "settings:configdb-sync.metadata.enabled != true"
        action: hide
      - condition: "settings:configdb-sync.configdb.value != 'url'"
        action: hide

  auth_url:
    type: text
    label: Keystone URL
    description: Leave it empty to use this master's Keystone.
    weight: 30
    value: ''
    regex:
      source: '^(https?://[^\s\x00-\x1f\x7f\x7b\x7d]+)?(?![\s\S])'
      error: 'Enter a URL such as http://10.20.0.2:5000, or leave it empty'
    restrictions: *off
  username:
    type: text
    label: User
    description: >-
      Logs in to Nailgun and to a served ConfigDB. With the ConfigDB on this master, a sync works without it, but
      "configdb-sync deploy" does not. Leave it empty if the login is in /etc/configdb-sync/settings.yaml.
    weight: 40
    value: ''
    regex: &word {source: '^[^\s\x00-\x1f\x7f\x7b\x7d]*(?![\s\S])', error: Spaces and braces are not allowed}
    restrictions: *off
  password:
    type: password
    label: Password
    description: >-
      Fuel writes it in plain text to a file on every node. To avoid that, leave it empty and set it in
      /etc/configdb-sync/settings.yaml on the master.
    weight: 50
    value: ''
    regex: &text
      source: '^([^\s\x00-\x1f\x7f\x7b\x7d]([^\x00-\x1f\x7f\x7b\x7d]*[^\s\x00-\x1f\x7f\x7b\x7d])?)?(?![\s\S])'
      error: Braces and leading or trailing spaces are not allowed
    restrictions: *off
  project:
    type: text
    label: Project
    weight: 60
    value: services
    regex:
      source: '^[^\s\x00-\x1f\x7f\x7b\x7d]([^\x00-\x1f\x7f\x7b\x7d]*[^\s\x00-\x1f\x7f\x7b\x7d])?(?![\s\S])'
      error: 'Enter a name without braces or leading or trailing spaces'
    restrictions: *off
  domain:
    type: text
    label: Domain
    description: Keystone domain of the user and the project. If empty, "fuel" on this master and "Default" elsewhere.
    weight: 65
    value: ''
    regex: *text
    restrictions: *off
  region:
    type: text
    label: Region
    description: Leave it empty to accept any region.
    weight: 70
    value: ''
    regex: *word
    restrictions: *off
  verify_tls:
    type: checkbox
    label: Verify certificates of Keystone and ConfigDB
    weight: 80
    value: true
    restrictions: *off
  ca_file:
    type: text
    label: CA bundle
    description: A file on the master. Leave it empty to use the system's CA certificates.
    weight: 90
    value: ''
    regex:
      source: '^(/([^\x00-\x1f\x7f\x7b\x7d]*[^\s\x00-\x1f\x7f\x7b\x7d])?)?(?![\s\S])'
      error: 'Enter the absolute path of a file on the master, or leave it empty'
    restrictions:
      - condition: "settings:configdb-sync.metadata.enabled != true"
        action: hide
      - condition: "settings:configdb-sync.verify_tls.value == false"
        action: hide

  tenant:
    type: text
    label: Tenant
    description: Becomes the owner of this environment's data on the first upload.
    weight: 100
    value: admin
    regex:
      source: '^[^\s/\x00-\x1f\x7f\x7b\x7d]([^/\x00-\x1f\x7f\x7b\x7d]*[^\s/\x00-\x1f\x7f\x7b\x7d])?(?![\s\S])'
      error: 'Enter a name without slashes, braces, or leading or trailing spaces'
    restrictions: *off
  parallel:
    type: text
    label: Nodes processed in parallel
    weight: 110
    value: '4'
    regex: {source: '^([1-9]|[1-5][0-9]|6[0-4])(?![\s\S])', error: Enter an integer from 1 to 64}
    restrictions: *off
  unsafe_share:
    type: text
    label: Largest fraction of a file's keys that one sync may remove
    description: Larger removals are withheld until you approve them on the master.
    weight: 120
    value: '0.5'
    regex: {source: '^(0(\.[0-9]+)?|1(\.0+)?)(?![\s\S])', error: Enter a number from 0 to 1}
    restrictions: *off
  page_url:
    type: text
    label: Status page
    description: >-
      The URL of the status page, such as https://10.20.0.2:8083. If it is set, the dashboard of this environment
      links to it.
    weight: 125
    value: ''
    regex:
      source: '^(https?://[^\s\x00-\x1f\x7f\x7b\x7d]+)?(?![\s\S])'
      error: 'Enter a URL such as https://10.20.0.2:8083, or leave it empty'
    restrictions: *off
  stop_deploying:
    type: checkbox
    label: Stop the deployment if a node that is being deployed fails
    weight: 130
    value: true
    restrictions: *off
  stop_configdb:
    type: checkbox
    label: Stop the deployment if ConfigDB is unavailable or rejects the login
    weight: 140
    value: true
    restrictions: *off
  stop_ready:
    type: checkbox
    label: Stop the deployment if an already deployed node fails
    weight: 150
    value: false
    restrictions: *off
  stop_post:
    type: checkbox
    label: Fail the deployment if the final sync fails
    weight: 160
    value: false
    restrictions: *off

  hiera_backend:
    type: checkbox
    label: Use the ConfigDB Hiera backend on the nodes
    description: >-
      Hiera queries ConfigDB, which the nodes must be able to reach. Before you disable the plugin or
      remove it, clear this and deploy, or run "configdb-sync admin hiera-backend remove" on the master. Otherwise the
      code and the password remain on the nodes.
    weight: 310
    value: false
    # Shown with the embedded ConfigDB too: a hidden checkbox keeps its value, and its task would fail.
    restrictions: *off
  hiera_username:
    type: text
    label: User for the nodes
    description: >-
      A user who can only read this environment in ConfigDB, with the role configdb-node-ID for the environment's ID.
      Leave it empty to use the user above.
    weight: 320
    value: ''
    regex: *word
    restrictions: &hiera
      - condition: "settings:configdb-sync.metadata.enabled != true"
        action: hide
      - condition: "settings:configdb-sync.configdb.value == 'embedded'"
        action: hide
      - condition: "settings:configdb-sync.hiera_backend.value != true"
        action: hide
  hiera_password:
    type: password
    label: Password for the nodes
    description: It is stored in plain text on every node.
    weight: 330
    value: ''
    regex: *text
    restrictions: *hiera
