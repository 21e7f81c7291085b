"""The ConfigDB client, and operations on ConfigDB's documents. This package knows nothing about nodes or files."""
