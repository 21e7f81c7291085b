"""Format the rollout output: the plan, progress updates, the report and revert instructions."""
