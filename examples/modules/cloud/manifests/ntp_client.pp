# The other nodes get the time from the controllers. No file has ntp_servers until you override it.
class cloud::ntp_client {
  cloud::ntp { 'client': servers => hiera_array('ntp_servers', [hiera('management_vip')]) }
}
