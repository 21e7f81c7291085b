"""Build the URLs of the status API."""


def build_environment_url(environment_id: int) -> str:
    """Return the base URL of an environment's status resources."""
    return f"/environments/{environment_id}"
