"""Detect, store and report findings, which are the known problems in an environment.

Only the ``lifecycle`` module opens and resolves findings.
"""
