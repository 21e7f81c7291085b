"""HTTP handlers for the status page and its JSON API.

The ``status`` package reads the data and renders the HTML.
"""
