"""The second step of a sync: find out who wrote each value in a node's files, and so which are the node's own.

``documents`` has the flow. ``origin`` decides for the overridden keys, and ``hand_edits`` for all others.
"""
