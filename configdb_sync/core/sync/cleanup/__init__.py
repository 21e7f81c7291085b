"""Delete what syncs have stored about nodes and tenants that are gone."""
