"""The status of environments, nodes, runs and documents, for the ``status`` command and the status page."""
