include ::cloud::controller
