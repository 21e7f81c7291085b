"""Internal helpers that build clients, sync runs and override editors from the settings.

The public API and the ``admin`` package use these helpers.
"""
