"""The first step of a sync: identify a node from its files, and find its documents in ConfigDB."""
