"""Builds clients, runs and editors from the settings, for the facade and for ``admin``. None of this is public."""
