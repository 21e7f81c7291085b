"""The second step of a sync: determine who wrote each value in a node's files, to tell base values from overrides.

The ``documents`` module coordinates this step. The ``origin`` module handles the overridden keys, and the
``manual_edits`` module handles all other keys.
"""
