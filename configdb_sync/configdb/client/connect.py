"""Creates a ConfigDB client from an endpoint, credentials and TLS options (U5)."""

from __future__ import annotations

import functools
import os
from collections.abc import Callable, Mapping
from pathlib import Path
from typing import TYPE_CHECKING

from configdb_sync.configdb.client import api_paths
from configdb_sync.configdb.client.client import ConfigDBClient
from configdb_sync.configdb.client.connection import SerializingTransport
from configdb_sync.configdb.client.model import ChangeAuthor
from configdb_sync.errors import NotFoundError, SettingsError, UnexpectedResponseError
from configdb_sync.infrastructure.http import tokens, urls
from configdb_sync.infrastructure.http.session import ApiSession, RetryPolicy, Timing
from configdb_sync.infrastructure.http.transport import TransferLimits, Transport
from configdb_sync.infrastructure.http.trust import Trust
from configdb_sync.infrastructure.keystone.clouds import SERVICE_TYPE

if TYPE_CHECKING:
    from configdb_sync.infrastructure.keystone.authentication import Login

CATALOG = "catalog"

CONFIGDB = urls.Peer(
    "ConfigDB",
    example_url="https://host:port/path, without a query or fragment",
    login_hint="pass a token with --configdb-token-file FILE, or set a Keystone login if the server uses Keystone",
    ca_option="--configdb-ca FILE",
)


def connect(
    endpoint: str,
    *,
    token_file: Path | None = None,
    token: str | None = None,
    author: ChangeAuthor | None = None,
    limits: TransferLimits | None = None,
    workers: int = 4,
    ca_file: Path | None = None,
    insecure: bool = False,
    environ: Mapping[str, str] | None = None,
    fallback: Callable[[], str | None] | None = None,
    get_default_trust: Callable[[str], Trust] = lambda _url: Trust(),
    policy: RetryPolicy | None = None,
    timing: Timing | None = None,
) -> ConfigDBClient:
    """Return a client for the ConfigDB at ``endpoint``, which is a URL or ``catalog``.

    With a URL, the client uses ``token`` or ``token_file``. Without either, it logs in with ``environ`` if the server
    asks for a Keystone token. Nothing is sent before the first call.

    With ``catalog``, this logs in to Keystone with the ``OS_*`` variables or ``clouds.yaml`` of ``environ``, and uses
    the endpoint of type ``config``. If there is none, it tries the URL that ``fallback`` returns.

    ``get_default_trust`` returns the certificates that verify a URL when no CA file is set.

    Raises:
        SettingsError: The endpoint, token or CA file is invalid.
        ConfigDBError: The login failed, or the catalog has no ConfigDB endpoint or several.
    """
    token_source: tokens.TokenSource | None = None
    catalog_error: NotFoundError | None = None

    @functools.cache
    def load_login() -> Login:
        # Imported here because keystoneauth takes longer to load than everything else together.
        from configdb_sync.infrastructure.keystone.authentication import read_login

        variables = os.environ if environ is None else environ
        keystone_trust = get_default_trust(variables.get("OS_AUTH_URL", ""))
        return read_login(
            variables,
            ca_file=ca_file,
            default_ca=keystone_trust.file,
            ignore_hostname=keystone_trust.ignore_hostname,
            insecure=insecure,
            limits=limits or TransferLimits(),
        )

    if endpoint == CATALOG:
        login = load_login()
        endpoint, catalog_error = _discover_endpoint(login, fallback)
        token_source, ca_file, insecure = login, ca_file or login.cloud.ca_file, login.insecure
    elif token is not None:
        token_source = tokens.FixedToken(token)
    elif token_file is not None:
        token_source = tokens.from_file(token_file)
    base_url = CONFIGDB.parse_base_url(endpoint)
    if ca_file is not None and not ca_file.is_file():
        raise SettingsError(f"the CA file {ca_file} does not exist", hint="check --configdb-ca")
    # Imported here because requests is slow to load, and the embedded server does not need it.
    from configdb_sync.infrastructure.http.connections import HttpTransport

    trust = Trust(ca_file) if ca_file is not None or insecure else get_default_trust(base_url)
    http_transport = HttpTransport(
        base_url,
        limits=limits,
        workers=workers,
        ca_file=trust.file,
        ignore_hostname=trust.ignore_hostname,
        insecure=insecure,
        ca_option=CONFIGDB.ca_option,
        upgrade_to_tls=True,
    )
    transport = SerializingTransport(http_transport, timeout=(limits or TransferLimits()).read)
    client = open_client(transport, token_source, author, policy, timing, load_login=load_login if environ else None)
    if catalog_error is not None:
        _verify_fallback_url(client, catalog_error)
    return client


def open_client(
    transport: Transport,
    token: tokens.TokenSource | None = None,
    author: ChangeAuthor | None = None,
    policy: RetryPolicy | None = None,
    timing: Timing | None = None,
    *,
    load_login: Callable[[], tokens.TokenSource] | None = None,
) -> ConfigDBClient:
    """Return a client over a transport. See ``ApiSession`` for ``load_login``."""
    author_headers = api_paths.build_author_headers(author or ChangeAuthor())
    return ConfigDBClient(
        ApiSession(
            transport,
            CONFIGDB,
            token,
            load_login=load_login,
            write_headers=author_headers,
            resolve_redirect=api_paths.resolve_redirect,
            policy=policy,
            timing=timing,
        )
    )


def _discover_endpoint(login: Login, fallback: Callable[[], str | None] | None) -> tuple[str, NotFoundError | None]:
    """Return ConfigDB's URL from the catalog, or else from ``fallback``.

    The second item is None for a URL from the catalog. For a fallback URL, it is the error to raise if that URL turns
    out not to serve ConfigDB.
    """
    login.get_token()
    region, interface = login.cloud.region, login.cloud.interface
    endpoint = login.find_endpoint(SERVICE_TYPE, interface, region)
    if endpoint is not None:
        return endpoint, None
    catalog_error = NotFoundError(
        f"the catalog of Keystone {login.display_url} has no {interface} endpoint of type {SERVICE_TYPE}"
        f"{f' in region {region}' if region else ''}",
        hint="run `configdb-sync admin keystone register --url URL`, or pass --configdb URL",
    )
    endpoint = None if fallback is None else fallback()
    if endpoint is None:
        raise catalog_error
    catalog_error.message += f", and {urls.redact_url(endpoint)} is not a ConfigDB"
    return endpoint, catalog_error


def _verify_fallback_url(client: ConfigDBClient, catalog_error: NotFoundError) -> None:
    """Close the client and raise ``catalog_error`` unless the fallback URL really serves a ConfigDB."""
    try:
        client.get_capabilities()
    except (NotFoundError, UnexpectedResponseError):
        client.close()
        raise catalog_error from None
    except BaseException:
        client.close()
        raise
