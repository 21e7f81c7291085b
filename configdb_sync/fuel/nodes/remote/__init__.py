"""File access through Fuel's two MCollective agents: the commands that run on nodes and the parsers of their output."""
