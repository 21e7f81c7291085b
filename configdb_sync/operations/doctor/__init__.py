"""The logic of the ``doctor`` command: list the settings and check each configured system."""
