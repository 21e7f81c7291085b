"""Back up the state (databases, tokens and keys) to a single file, and restore it."""
