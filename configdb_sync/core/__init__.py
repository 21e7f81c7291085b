"""Rules, syncs and rollouts, and the questions that operators ask about them."""
