"""Per-tenant tokens, for public endpoints that do not use Keystone (T12)."""

import hmac


def derive_token(key: bytes, tenant_id: str) -> str:
    """Return a tenant's token. It depends only on the key and the ID, so it does not have to be stored."""
    return hmac.new(key, tenant_id.encode("utf-8"), "sha256").hexdigest()
