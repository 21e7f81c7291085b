"""Authorization with oslo.policy for the ConfigDB and tenant APIs: the enforcer and the default rules."""
