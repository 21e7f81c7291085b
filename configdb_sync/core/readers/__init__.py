"""Scan Puppet manifests to find the *readers* of a key: the deployment tasks that may look it up."""
