# As in OpenStack's module, no caller passes the parameter, so Puppet looks up nova::logging::default_log_levels.
class nova::logging ($default_log_levels = {}) {
  $levels = inline_template('<%= @default_log_levels.sort.map { |pair| pair.join("=") }.join(",") %>')
}
