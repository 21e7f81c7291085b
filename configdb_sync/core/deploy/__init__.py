"""Redeploy the nodes whose overrides have changed, and track what is deployed (U34)."""
