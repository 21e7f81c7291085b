"""Synchronize nodes with ConfigDB: read, compare, upload, write back and report.

``docs/design/sync.md`` has the overview. ``origin`` tells a hand edit of an overridden key from Fuel's write, and
``node_changes`` handles the changes to all other keys.
"""
