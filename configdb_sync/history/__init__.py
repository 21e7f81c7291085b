"""Undo changes, and compare or restore the versions of raw documents (U17)."""
