"""Observe and protect a running installation."""
