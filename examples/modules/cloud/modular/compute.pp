include ::cloud::compute
