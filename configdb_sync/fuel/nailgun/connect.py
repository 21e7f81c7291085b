"""Creates a Nailgun client from a URL, a CA file and credentials in environment variables."""

import threading
from collections.abc import Collection, Mapping
from pathlib import Path
from urllib.parse import urlsplit

from configdb_sync.basics.common.paths import is_file
from configdb_sync.basics.common.urls import get_host
from configdb_sync.errors import SettingsError
from configdb_sync.fuel.nailgun.client import NailgunClient
from configdb_sync.fuel.nailgun.connection import NAILGUN
from configdb_sync.infrastructure.http.connections import HttpTransport
from configdb_sync.infrastructure.http.session import RetryPolicy, Timing
from configdb_sync.infrastructure.http.timeout_breaker import TimeoutBreaker
from configdb_sync.infrastructure.http.tokens import TokenSource
from configdb_sync.infrastructure.http.transport import TransferLimits, Transport
from configdb_sync.infrastructure.http.trust import Trust, is_server_certificate
from configdb_sync.infrastructure.keystone.clouds import get_master_defaults
lazy from configdb_sync.infrastructure.keystone import authentication

MASTER_CERTIFICATE = Path("/var/lib/fuel/keys/master/nginx/nginx.crt")
"""The path of the web server's self-signed certificate on a Fuel master."""

DEFAULT_LIMITS = TransferLimits(connect=5.0, read=120.0, total=240.0)
"""The default timeouts. Nailgun computes deployment data on demand, so it can take a minute to respond."""


def get_keystone_trust(nailgun_trust: Trust, environ: Mapping[str, str], nailgun_url: str) -> Trust:
    """Return the TLS verification settings for Keystone.

    If Keystone and Nailgun are on the same host, Nailgun's settings are used. Otherwise, the system CAs are used.
    """
    return nailgun_trust if get_host(environ.get("OS_AUTH_URL", "")) == get_host(nailgun_url) else Trust()


def is_master_web_server(url: str, master_hosts: Collection[str], nailgun_url: str | None) -> bool:
    """Return whether ``url`` is served by the master's nginx, which uses the master's self-signed certificate."""
    try:
        # Port 8000 redirects to 8443 when the master forces HTTPS.
        ports = {8000, 8443, *([urlsplit(nailgun_url).port] if nailgun_url else [])}
        return get_host(url) in master_hosts and urlsplit(url).port in ports
    except ValueError:
        return False


def get_nailgun_trust(ca_file: Path | None, master_certificate: Path = MASTER_CERTIFICATE) -> Trust:
    """Return the TLS verification settings for Nailgun.

    The first available source of trusted certificates is used: ``ca_file``, then the ``master_certificate`` file, then
    the system CAs.
    """
    if ca_file is not None:
        # Fuel lists the master's IP addresses in the certificate as DNS names, so host name verification would fail.
        return Trust(ca_file, ignore_hostname=is_server_certificate(ca_file))
    return Trust(master_certificate, ignore_hostname=True) if is_file(master_certificate) else Trust()


def connect(
    url: str,
    *,
    environ: Mapping[str, str],
    ca_file: Path | None = None,
    master_certificate: Path = MASTER_CERTIFICATE,
    limits: TransferLimits = DEFAULT_LIMITS,
    policy: RetryPolicy | None = None,
    timing: Timing | None = None,
    has_timed_out: threading.Event | None = None,
) -> NailgunClient:
    """Return a Nailgun client that connects on first use.

    Args:
        url: Nailgun's base URL.
        environ: The environment variables. Credentials are read from the ``OS_*`` variables or from ``clouds.yaml``. If
            no auth URL is set, the Keystone behind Nailgun's web server is used.
        ca_file: A file that contains the CA certificates to trust.
        master_certificate: The path of the master's certificate. If this file exists and ``ca_file`` is None, only this
            certificate is trusted. The host name is then not verified, because a master has several names and its
            certificate lists only one.
        has_timed_out: An event that is set when a request times out. All clients that share the event then fail
            immediately instead of waiting for Nailgun again. A timeout that is shorter than the default does not
            set the event, because the master may just be busy.

    Raises:
        SettingsError: A setting, such as the URL or the CA file, is invalid.
    """
    if ca_file is not None and not ca_file.is_file():
        raise SettingsError(f"the CA file {ca_file} is missing or inaccessible", hint="check --nailgun-ca")
    trust = get_nailgun_trust(ca_file, master_certificate)

    def create_transport(base_url: str) -> Transport:
        trusted_file = trust.file if base_url.startswith("https:") else None
        transport = HttpTransport(
            base_url,
            limits=limits,
            ca_file=trusted_file,
            ignore_hostname=trust.ignore_hostname,
            ca_option=NAILGUN.ca_option,
        )
        if has_timed_out is None:
            return transport
        return TimeoutBreaker(transport, has_timed_out, DEFAULT_LIMITS.read, (timing or Timing()).monotonic)

    def create_token_source(base_url: str) -> TokenSource | None:
        login_environ = environ
        if not login_environ.get("OS_AUTH_URL") and not login_environ.get("OS_CLOUD"):
            if not login_environ.get("OS_USERNAME") and not login_environ.get("OS_USER_ID"):
                return None
            login_environ = {**environ, "OS_AUTH_URL": f"{base_url}/keystone"}
        login_environ = {**login_environ, **get_master_defaults(login_environ, {get_host(base_url)})}

        keystone_trust = get_keystone_trust(trust, login_environ, base_url)
        return authentication.create_keystone_session(
            login_environ, default_ca=keystone_trust.file, ignore_hostname=keystone_trust.ignore_hostname, limits=limits
        )

    return NailgunClient(url, create_transport, create_token_source, policy, timing)
