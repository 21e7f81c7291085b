"""The fourth step of a sync, and the only one that changes anything: upload values, and write files and records."""
