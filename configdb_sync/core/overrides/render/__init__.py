"""Step 5: apply the rules to a node's values, and determine which of them take effect."""
