"""The ConfigDB client, and operations on ConfigDB documents. This package does not access nodes or their files."""
