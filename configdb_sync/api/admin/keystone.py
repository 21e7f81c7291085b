"""Register ConfigDB in Keystone's service catalog."""

import dataclasses
from collections.abc import Iterator

from configdb_sync.api.wiring.session import Session
from configdb_sync.configdb.client.connect import CONFIGDB
from configdb_sync.errors import SettingsError
from configdb_sync.infrastructure.http.transport import TransferLimits
from configdb_sync.infrastructure.keystone.authentication import KeystoneSession, create_keystone_session
from configdb_sync.infrastructure.keystone.registration import INTERFACES, Registration, RegistrationStep, register

__all__ = ["INTERFACES", "Registration", "RegistrationStep", "log_in", "register_configdb"]

_LIMITS = TransferLimits(connect=5.0, read=30.0, total=60.0)


def log_in(session: Session) -> KeystoneSession:
    """Return a ``KeystoneSession`` for the session's credentials.

    The object connects to Keystone on first use. Raises ``SettingsError`` if the credentials are missing or malformed.
    """
    trust = session.get_default_trust(session.environ.get("OS_AUTH_URL", ""))
    return create_keystone_session(
        session.environ, default_ca=trust.file, ignore_hostname=trust.ignore_hostname, limits=_LIMITS
    )


def register_configdb(session: Session, registration: Registration) -> Iterator[RegistrationStep]:
    """Create or update ConfigDB's service, endpoints and user in Keystone, and yield each step.

    The session must have administrator credentials. By default, the region in those credentials is used. Errors from
    ``infrastructure.keystone.registration.register`` are propagated.
    """
    if registration.user is None and (registration.password is not None or registration.new_password):
        raise SettingsError("a password was given without a user", hint="pass `user`")
    login = log_in(session)
    registration = dataclasses.replace(
        registration, url=CONFIGDB.parse_base_url(registration.url), region=registration.region or login.cloud.region
    )
    return register(login, registration)
