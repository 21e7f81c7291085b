"""List the settings with their origins, and check each system that they refer to (U3, U8)."""
