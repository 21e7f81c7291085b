"""Run the servers and the ``watch`` command as systemd services on the Fuel master."""
