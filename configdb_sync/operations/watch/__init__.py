"""Detect drift and other problems between runs, without changing anything (U29)."""
