include ::cloud::enable_compute
