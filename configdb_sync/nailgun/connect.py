"""Makes a client from plain settings: where Nailgun is, whose certificate it has, how to log in (U3, U12)."""

from __future__ import annotations

from collections.abc import Collection, Mapping
from pathlib import Path
from urllib.parse import urlsplit

from configdb_sync.errors import SettingsError
from configdb_sync.http.connections import HttpTransport
from configdb_sync.http.session import RetryPolicy, Timing
from configdb_sync.http.tokens import TokenSource
from configdb_sync.http.transport import TransferLimits, Transport
from configdb_sync.http.trust import Trust, is_server_certificate
from configdb_sync.http.urls import get_host
from configdb_sync.keystone.clouds import get_master_defaults
from configdb_sync.nailgun.client import NAILGUN, NailgunClient

MASTER_CERTIFICATE = Path("/var/lib/fuel/keys/master/nginx/nginx.crt")
"""The self-signed certificate of the master's web server, where the master itself keeps it."""

DEFAULT_LIMITS = TransferLimits(connect=5.0, read=120.0, total=240.0)
"""Nailgun computes deployment data when it is asked: a minute passes before the first byte."""


def get_keystone_trust(nailgun_trust: Trust, environ: Mapping[str, str], nailgun_url: str) -> Trust:
    """Return what verifies a login's Keystone: the same as Nailgun if both are on one host."""
    return nailgun_trust if get_host(environ.get("OS_AUTH_URL", "")) == get_host(nailgun_url) else Trust()


def is_master_web_server(url: str, master_hosts: Collection[str], nailgun_url: str | None) -> bool:
    """Return whether ``url`` is served by the master's nginx, and so under the master's self-signed certificate."""
    try:
        # Port 8000 redirects to 8443 when the master forces HTTPS.
        ports = {8000, 8443, *([urlsplit(nailgun_url).port] if nailgun_url else [])}
        return get_host(url) in master_hosts and urlsplit(url).port in ports
    except ValueError:
        return False


def get_nailgun_trust(ca_file: Path | None, master_certificate: Path = MASTER_CERTIFICATE) -> Trust:
    """Return what verifies Nailgun: the file that was named, else the master's own certificate if it is there."""
    if ca_file is not None:
        # Fuel writes the master's IP addresses into its certificate as DNS names, which no name check accepts.
        return Trust(ca_file, ignore_hostname=is_server_certificate(ca_file))
    return Trust(master_certificate, ignore_hostname=True) if master_certificate.is_file() else Trust()


def connect(
    url: str,
    *,
    environ: Mapping[str, str],
    ca_file: Path | None = None,
    master_certificate: Path = MASTER_CERTIFICATE,
    limits: TransferLimits = DEFAULT_LIMITS,
    policy: RetryPolicy | None = None,
    timing: Timing | None = None,
) -> NailgunClient:
    """Return a client of the Nailgun at ``where``; nothing is sent before the first call.

    ``ca_file`` holds the authorities to trust. Without it ``own_certificate`` is trusted if that file is there: it must
    then be the very certificate that the peer has, under whatever name it is reached (a master answers on several, and
    its certificate names one). The login is what ``OS_*`` or ``clouds.yaml`` of ``environ`` say. A user without a
    Keystone is one of the Keystone beside Nailgun, behind the same web server. Raises ``SettingsError``.
    """
    if ca_file is not None and not ca_file.is_file():
        raise SettingsError(f"the authority file {ca_file} isn't there", hint="see --nailgun-ca")
    trust = get_nailgun_trust(ca_file, master_certificate)

    def way(base: str) -> Transport:
        secure = trust.file if base.startswith("https:") else None
        return HttpTransport(
            base, limits=limits, ca_file=secure, ignore_hostname=trust.ignore_hostname, ca_option=NAILGUN.ca_option
        )

    def login(base: str) -> TokenSource | None:
        given = environ
        if not given.get("OS_AUTH_URL") and not given.get("OS_CLOUD"):
            if not given.get("OS_USERNAME") and not given.get("OS_USER_ID"):
                return None
            given = {**environ, "OS_AUTH_URL": f"{base}/keystone"}
        given = {**given, **get_master_defaults(given, {get_host(base)})}
        # Late: keystoneauth takes longer to load than a small run takes.
        from configdb_sync.keystone.login import read_login

        own = get_keystone_trust(trust, given, base)
        return read_login(given, default_ca=own.file, ignore_hostname=own.ignore_hostname, limits=limits)

    return NailgunClient(url, way, login, policy, timing)
