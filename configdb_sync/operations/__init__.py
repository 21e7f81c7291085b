"""Monitor and maintain a running installation: status, drift checks, services, backups and encryption."""
