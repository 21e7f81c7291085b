"""Per-tenant tokens, for public endpoints that do not use Keystone."""

import hmac

from configdb_sync.tenants.rows import Tenant


def derive_token(key: bytes, tenant: Tenant | None) -> str:
    """Compute a tenant's token from the secret key and the tenant's row. Tokens are never stored.

    The token depends on the row number and the creation time, so a new tenant that reuses an ID receives a different
    token. A database never reuses a row number, and the creation time differs even if the database was rebuilt or
    restored.

    The token also depends on the time when it was last replaced, so storing a new time invalidates the old token.

    If ``tenant`` is None, the result is a dummy token that is never issued. A request for an unknown tenant is
    therefore rejected in the same way as a request with a wrong token.
    """
    identity = "/" if tenant is None else f"{tenant.number}/{tenant.created_at}/{tenant.id}"
    if tenant is not None and tenant.token_replaced_at is not None:
        identity += f"/{tenant.token_replaced_at}"
    return hmac.new(key, identity.encode("utf-8"), "sha256").hexdigest()
