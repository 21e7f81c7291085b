"""Step 3: compute the new rules and holds, and their effect on the nodes, without storing anything."""
