"""Utilities that every layer uses: JSON values, names, masking, time and file permissions."""
