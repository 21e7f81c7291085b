"""The status of environments, nodes, runs and documents: as HTML pages, as JSON, and as standalone files."""
