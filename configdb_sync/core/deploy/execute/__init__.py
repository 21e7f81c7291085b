"""Step 2 of a rollout: run a batch on its nodes, with the tasks of Fuel or directly, and deal with its failure."""
