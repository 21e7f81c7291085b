include ::cloud::ntp_server
