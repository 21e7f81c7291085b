"""Undo changes, and compare the versions of raw documents."""
