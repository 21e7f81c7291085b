"""Render the status as HTML or Markdown text. Serving it is up to ``tenant_service``."""
