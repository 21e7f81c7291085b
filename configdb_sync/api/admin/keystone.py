"""Register ConfigDB in Keystone's service catalog (U5)."""

from __future__ import annotations

import dataclasses
from collections.abc import Iterator

from configdb_sync.api.wiring.session import Session
from configdb_sync.configdb.client.connect import CONFIGDB
from configdb_sync.errors import SettingsError
from configdb_sync.infrastructure.http.transport import TransferLimits
from configdb_sync.infrastructure.keystone.authentication import Login, read_login
from configdb_sync.infrastructure.keystone.registration import INTERFACES, Registration, RegistrationStep, register

__all__ = ["INTERFACES", "Registration", "RegistrationStep", "log_in", "register_configdb"]

_LIMITS = TransferLimits(connect=5.0, read=30.0, total=60.0)


def log_in(session: Session) -> Login:
    """Return the session's Keystone login, which connects on first use. Raises ``SettingsError``."""
    trust = session.get_default_trust(session.environ.get("OS_AUTH_URL", ""))
    return read_login(session.environ, default_ca=trust.file, ignore_hostname=trust.ignore_hostname, limits=_LIMITS)


def register_configdb(session: Session, registration: Registration) -> Iterator[RegistrationStep]:
    """Create or update ConfigDB's service, endpoints and user, yielding a step for each.

    The session's login must be an administrator's. The region defaults to that of the login. Raises the errors of
    ``infrastructure.keystone.registration.register``.
    """
    if registration.user is None and (registration.password is not None or registration.new_password):
        raise SettingsError("a password was given without a user", hint="pass `user`")
    login = log_in(session)
    registration = dataclasses.replace(
        registration, url=CONFIGDB.parse_base_url(registration.url), region=registration.region or login.cloud.region
    )
    return register(login, registration)
