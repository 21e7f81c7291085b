"""The states, warnings and results that tell a user what the rules do on the nodes."""
