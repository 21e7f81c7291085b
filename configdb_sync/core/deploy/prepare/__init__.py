"""Step 1 of a rollout: find the changes for each node and build the plan, without modifying any node."""
