"""Detect, store and report findings, which are the known problems in an environment (U29).

Only the ``lifecycle`` module opens and resolves findings.
"""
