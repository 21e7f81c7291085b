"""Settings from flags, environment variables and files, and the state directory."""
