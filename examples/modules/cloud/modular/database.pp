include ::cloud::database
