"""Parse and resolve the node names, roles and key paths that users specify."""
