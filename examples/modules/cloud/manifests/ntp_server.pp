# Controllers get the time from outside.
class cloud::ntp_server {
  $external_ntp = hiera('external_ntp')

  cloud::ntp { 'server': servers => $external_ntp['ntp_list'] }
}
