"""Back up the databases, tokens and keys to a single file, and restore them."""
