"""The third step of a sync: apply the rules to the node's base values, and decide what to upload and write."""
