# What the environment's settings in the Fuel UI show. docs/plugin.md says what each does.
# Nowhere in this file, nor in a value that its expressions let through, is there a brace: Fuel 9.0 would fail on it.
# What has no meaning at the moment is hidden, and hidden fields are not checked.
# Patterns begin with ^ and end in (?![\s\S]), "nothing follows": the browser checks them in JavaScript, Nailgun by a search
# in Python. There $ lets a line break through, and \Z would be a letter in JavaScript.
attributes:
  metadata:
    group: other
    label: ConfigDB synchronization
    weight: 90
    toggleable: true
    # Do not set `enabled` here: Nailgun would copy it over the real state in the deployment data.
    # Data sources that add to the product's own list; one that begins with - takes one out.
    data_sources: []
    # Paths on nodes where files may be written, in place of the product's own list; [] is that list.
    writable: []
    # What a master always has.
    keystone_port: '5000'
    nailgun_port: '8443'
    interface: public

  configdb:
    type: radio
    label: Where ConfigDB is
    weight: 10
    value: catalog
    values:
      - data: catalog
        label: As Keystone's catalog says
        description: The endpoint of type "config"; without one, /api/v1/config on this master.
      - data: url
        label: At an address
        description: Give the address below.
      - data: embedded
        label: On this master, without a service
        description: A database in the plugin's state directory. Nothing else needs to be installed.
    restrictions: &off
      - condition: "settings:configdb-sync.metadata.enabled != true"
        action: hide
  configdb_url:
    type: text
    label: ConfigDB's address
    weight: 20
    value: ''
    regex:
      source: '^https?://[^\s\x00-\x1f\x7f\x7b\x7d]+(?![\s\S])'
      error: 'Give an address like https://configdb.example.com:8082'
    restrictions:
      - condition: "settings:configdb-sync.metadata.enabled != true"
        action: hide
      - condition: "settings:configdb-sync.configdb.value != 'url'"
        action: hide

  auth_url:
    type: text
    label: Keystone's address
    description: Empty for this master's own Keystone.
    weight: 30
    value: ''
    regex:
      source: '^(https?://[^\s\x00-\x1f\x7f\x7b\x7d]+)?(?![\s\S])'
      error: 'Give an address like http://10.20.0.2:5000, or nothing'
    restrictions: *off
  username:
    type: text
    label: User
    description: >-
      Logs in to Nailgun and to a served ConfigDB; optional with the ConfigDB on this master. Leave it empty if the
      login is in /etc/configdb-sync/settings.yaml.
    weight: 40
    value: ''
    regex: &word {source: '^[^\s\x00-\x1f\x7f\x7b\x7d]*(?![\s\S])', error: No spaces and no braces}
    restrictions: *off
  password:
    type: password
    label: Password
    description: >-
      Fuel writes it in clear into a file on every node. Leave it empty and put it into
      /etc/configdb-sync/settings.yaml on the master if that must not be.
    weight: 50
    value: ''
    regex: &text
      source: '^([^\s\x00-\x1f\x7f\x7b\x7d]([^\x00-\x1f\x7f\x7b\x7d]*[^\s\x00-\x1f\x7f\x7b\x7d])?)?(?![\s\S])'
      error: No braces, and no blanks at the ends
    restrictions: *off
  project:
    type: text
    label: Project
    weight: 60
    value: services
    regex:
      source: '^[^\s\x00-\x1f\x7f\x7b\x7d]([^\x00-\x1f\x7f\x7b\x7d]*[^\s\x00-\x1f\x7f\x7b\x7d])?(?![\s\S])'
      error: 'Give a name without braces, and no blanks at its ends'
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
    description: Empty for any.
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
    label: Certificate authorities
    description: A file on the master, for certificates of your own. Empty for the usual authorities.
    weight: 90
    value: ''
    regex:
      source: '^(/([^\x00-\x1f\x7f\x7b\x7d]*[^\s\x00-\x1f\x7f\x7b\x7d])?)?(?![\s\S])'
      error: 'Give the path of a file on the master, or nothing'
    restrictions:
      - condition: "settings:configdb-sync.metadata.enabled != true"
        action: hide
      - condition: "settings:configdb-sync.verify_tls.value == false"
        action: hide

  tenant:
    type: text
    label: Tenant
    description: Owner of this environment's data, when it is first uploaded.
    weight: 100
    value: admin
    regex:
      source: '^[^\s/\x00-\x1f\x7f\x7b\x7d]([^/\x00-\x1f\x7f\x7b\x7d]*[^\s/\x00-\x1f\x7f\x7b\x7d])?(?![\s\S])'
      error: 'Give a name without slashes and braces, and no blanks at its ends'
    restrictions: *off
  parallel:
    type: text
    label: Nodes worked on at once
    weight: 110
    value: '4'
    regex: {source: '^([1-9]|[1-5][0-9]|6[0-4])(?![\s\S])', error: Give a whole number from 1 to 64}
    restrictions: *off
  unsafe_share:
    type: text
    label: Share of its keys that a file may lose in one run
    description: What would take more is withheld until it is approved on the master.
    weight: 120
    value: '0.5'
    regex: {source: '^(0(\.[0-9]+)?|1(\.0+)?)(?![\s\S])', error: Give a number from 0 to 1}
    restrictions: *off
  page_url:
    type: text
    label: Status page
    description: >-
      Where the status page is served for your browser, such as https://10.20.0.2:8083. The dashboard of this
      environment then leads there. Empty for none.
    weight: 125
    value: ''
    regex:
      source: '^(https?://[^\s\x00-\x1f\x7f\x7b\x7d]+)?(?![\s\S])'
      error: 'Give an address like https://10.20.0.2:8083, or nothing'
    restrictions: *off
  stop_deploying:
    type: checkbox
    label: Stop the deployment if a node that is being deployed fails
    weight: 130
    value: true
    restrictions: *off
  stop_configdb:
    type: checkbox
    label: Stop the deployment if ConfigDB is away or refuses the login
    weight: 140
    value: true
    restrictions: *off
  stop_ready:
    type: checkbox
    label: Stop the deployment if a node that is deployed already fails
    weight: 150
    value: false
    restrictions: *off
  stop_post:
    type: checkbox
    label: Fail the deployment if the run at its end fails
    weight: 160
    value: false
    restrictions: *off

  hiera_backend:
    type: checkbox
    label: Hiera on the nodes asks ConfigDB
    description: >-
      Instead of reading the nodes' files alone. ConfigDB must be served to them. Before you switch the plugin off or
      remove it: switch this off and deploy, or run "configdb-sync admin hiera-backend remove" on the master. Otherwise code
      and password stay on the nodes.
    weight: 310
    value: false
    # Shown with the embedded ConfigDB too: a hidden checkbox keeps its value, and its task would fail.
    restrictions: *off
  hiera_username:
    type: text
    label: User for the nodes
    description: Who may read from ConfigDB and no more. Empty for the user above.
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
    description: It lies in clear on every node.
    weight: 330
    value: ''
    regex: *text
    restrictions: *hiera
