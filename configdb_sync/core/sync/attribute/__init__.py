"""The second step of a sync: determine who wrote each value in a node's files, to tell base values from overrides.

``documents`` coordinates this step. ``origin`` handles the overridden keys, and ``manual_edits`` handles all other
keys.
"""
