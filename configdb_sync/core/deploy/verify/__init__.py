"""Step 3 of a rollout: judge whether the nodes are as healthy after a batch as they were before it (U37)."""
