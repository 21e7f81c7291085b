"""A client for Nailgun's REST API: an environment's nodes, their status and their deployment data."""
