"""Serves the status as JSON and as pages, with sign-in. The ``status`` package reads and renders it."""
