"""Authorization with oslo.policy (T12): an enforcer that any service can use, and the default rules."""
