"""Step 2 of a rollout: apply a batch by running Fuel tasks or writing service options, and handle failures."""
