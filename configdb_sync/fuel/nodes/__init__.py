"""Access to files on nodes. This package is independent of ConfigDB and does not interpret file contents."""
