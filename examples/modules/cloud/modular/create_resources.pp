include ::cloud::create_resources
