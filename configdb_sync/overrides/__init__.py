"""Override rules: what users ask for, and the ConfigDB overrides that are rendered from it (U32)."""
