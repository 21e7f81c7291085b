"""Detect drift and other problems between syncs, without changing anything."""
