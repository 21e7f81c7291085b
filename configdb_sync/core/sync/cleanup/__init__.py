"""Delete the sync data of nodes and tenants that no longer exist."""
