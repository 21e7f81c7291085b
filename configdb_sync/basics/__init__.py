"""YAML as Ruby reads it, settings, masking and shared phrases."""
