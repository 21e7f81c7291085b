"""The tenant REST API and the status page."""
