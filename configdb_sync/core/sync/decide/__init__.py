"""The third step of a sync: apply the rules to the node's own values, and decide what to upload and to write."""
