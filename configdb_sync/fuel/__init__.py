"""Access to the nodes, and to the master's settings and services."""
