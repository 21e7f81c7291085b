"""The core logic: override rules, syncs, rollouts, and queries on settings and their history."""
