"""The embedded ConfigDB server, and the client for any server."""
