"""Finds out from Puppet manifests which deployment tasks may read a key (U33)."""
