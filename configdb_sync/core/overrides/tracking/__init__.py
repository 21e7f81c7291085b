"""Whether an overridden key is pending, synced or deployed on a node (U34)."""
