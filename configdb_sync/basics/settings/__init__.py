"""Load the settings from flags, environment variables and files. Also manage the state directory."""
