"""Shared foundations: Ruby-compatible YAML handling, settings, secret masking and message formatting."""
