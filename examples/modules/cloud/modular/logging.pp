include ::cloud::logging
