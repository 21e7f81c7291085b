# Writes the list of time servers.
define cloud::ntp ($servers) {
  file { "/var/lib/small-cloud/ntp-${title}.conf":
    content => inline_template("<% @servers.each do |server| %>server <%= server %>\n<% end %>"),
  }
}
