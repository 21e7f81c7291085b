"""Per-tenant tokens, for public endpoints that do not use Keystone (T12, T16, T17)."""

import hmac

from configdb_sync.tenants.rows import Tenant


def derive_token(key: bytes, tenant: Tenant | None) -> str:
    """Return a tenant's token. It is computed from the key and the tenant's row, so it does not have to be stored.

    A later tenant with the same ID gets another token. Its row number differs because a database never reuses one, and
    its creation time differs even if the database was rebuilt or restored in between. Replacing the token changes it
    too, as an ID contains no slash.

    For None, the result is a token that nobody was given, so that an unknown tenant is refused like a wrong token.
    """
    identity = "/" if tenant is None else f"{tenant.number}/{tenant.created_at}/{tenant.id}"
    if tenant is not None and tenant.token_replaced_at is not None:
        identity += f"/{tenant.token_replaced_at}"
    return hmac.new(key, identity.encode("utf-8"), "sha256").hexdigest()
