"""Override rules, and the ConfigDB overrides that are rendered from them."""
