"""The last step of a sync: its outcome and exit code, and plans and reports as text, Markdown and JSON."""
