# Stands for a service. It only records whether the service would be running or stopped.
define cloud::service ($state) {
  file { "/var/lib/small-cloud/${title}.state":
    content => "${state}\n",
  }
}
