"""Run the servers and the watch as systemd services on the master (U3, F7)."""
