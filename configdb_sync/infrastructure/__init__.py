"""The state database, HTTP servers and clients, and access control."""
