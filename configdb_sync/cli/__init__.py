"""The ``configdb-sync`` command. Each subcommand parses its arguments, calls the API and prints the result."""
