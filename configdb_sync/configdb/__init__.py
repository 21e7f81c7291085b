"""The embedded ConfigDB server, and a client that works with both the embedded server and tuning-box."""
