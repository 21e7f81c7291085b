"""A shared HTTP client for JSON APIs: transports, sessions with retries, tokens and response bodies."""
