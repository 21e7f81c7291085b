"""Render plans and reports as text, Markdown and JSON."""
