"""HTTP building blocks shared by the services: authentication, request parsing and the server process."""
