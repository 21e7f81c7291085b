"""Run the tasks that read changed keys, and track which changes are deployed (U34)."""
