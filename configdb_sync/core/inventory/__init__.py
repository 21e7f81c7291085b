"""Names that users type: nodes, roles and key paths."""
