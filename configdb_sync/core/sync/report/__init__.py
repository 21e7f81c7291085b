"""Determine the outcome and exit code of a sync, and format plans and reports as text, Markdown or JSON."""
