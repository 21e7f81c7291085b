include ::cloud::ntp_client
