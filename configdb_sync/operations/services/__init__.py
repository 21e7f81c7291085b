"""Run the servers and the ``watch`` command as systemd services on the Fuel master (U3, F7)."""
