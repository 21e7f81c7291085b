"""Integration with the Fuel master: plugin settings, systemd units and the link in the Fuel UI."""
