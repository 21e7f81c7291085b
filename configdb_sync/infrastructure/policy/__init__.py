"""Authorization with oslo.policy (T12, T16): the enforcer and the default rules of both services."""
