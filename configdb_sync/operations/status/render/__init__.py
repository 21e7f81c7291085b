"""Render the status as HTML. The ``tenant_service`` package serves the rendered pages."""
