"""Service options: the rules for Fuel's ``configuration`` key, which Puppet writes to files such as nova.conf."""
