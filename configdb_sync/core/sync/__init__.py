"""Synchronize nodes with ConfigDB: read, compare, upload, write back and report."""
