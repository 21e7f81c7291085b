"""Step 1 of a rollout: find what each node needs, and make the plan. Nothing here changes a node (U34, U40)."""
