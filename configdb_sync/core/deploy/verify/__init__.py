"""Step 3 of a rollout: check that the nodes are as healthy after a batch as they were before it."""
