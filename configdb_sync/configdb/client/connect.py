"""Creates a ConfigDB client from an endpoint, credentials and TLS options."""

import functools
import os
from collections.abc import Callable, Mapping
from pathlib import Path

from configdb_sync.basics.common import urls
from configdb_sync.configdb.client import api_paths
from configdb_sync.configdb.client.client import ConfigDBClient
from configdb_sync.configdb.client.connection import SerializingTransport
from configdb_sync.configdb.client.model import ChangeAuthor
from configdb_sync.errors import NotFoundError, SettingsError, UnexpectedResponseError
from configdb_sync.infrastructure.http import tokens
from configdb_sync.infrastructure.http.peer import Peer
from configdb_sync.infrastructure.http.session import ApiSession, RetryPolicy, Timing
from configdb_sync.infrastructure.http.transport import TransferLimits, Transport
lazy from configdb_sync.infrastructure.http.connections import HttpTransport
lazy from configdb_sync.infrastructure.http.trust import Trust
lazy from configdb_sync.infrastructure.keystone import authentication
lazy from configdb_sync.infrastructure.keystone.clouds import SERVICE_TYPE

CATALOG = "catalog"

CONFIGDB = Peer(
    "ConfigDB",
    example_url="https://host:port/path, without a query or fragment",
    credentials_hint="pass a token with --configdb-token-file FILE, or set Keystone credentials if the server uses"
    " Keystone",
    ca_option="--configdb-ca FILE",
)


def connect(
    endpoint: str,
    *,
    token_file: Path | None = None,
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

    If ``endpoint`` is a URL, the client authenticates with ``token_file``. If no file is given and the
    server requires a Keystone token, the client uses the credentials in ``environ``. No request is sent until the
    client is first used.

    If ``endpoint`` is ``catalog``, this function logs in to Keystone and looks up the ``config`` endpoint in the
    service catalog. The credentials come from the ``OS_*`` variables in ``environ``, or from ``clouds.yaml``.

    Args:
        fallback: A function that returns the URL to try if the catalog has no ``config`` endpoint.
        get_default_trust: A function that returns the trusted certificates for a URL when no CA file is set.

    Raises:
        SettingsError: The endpoint, token or CA file is invalid.
        ConfigDBError: Authentication failed, or the catalog does not contain exactly one ConfigDB endpoint.
    """
    token_source: tokens.TokenSource | None = None
    catalog_error: NotFoundError | None = None

    @functools.cache
    def load_keystone_session() -> authentication.KeystoneSession:
        variables = os.environ if environ is None else environ
        keystone_trust = get_default_trust(variables.get("OS_AUTH_URL", ""))
        return authentication.create_keystone_session(
            variables,
            ca_file=ca_file,
            default_ca=keystone_trust.file,
            ignore_hostname=keystone_trust.ignore_hostname,
            insecure=insecure,
            limits=limits or TransferLimits(),
        )

    if endpoint == CATALOG:
        login = load_keystone_session()
        endpoint, catalog_error = _discover_endpoint(login, fallback)
        token_source, ca_file, insecure = login, ca_file or login.cloud.ca_file, login.insecure
    elif token_file is not None:
        token_source = tokens.from_file(token_file)
    base_url = CONFIGDB.parse_base_url(endpoint)
    if ca_file is not None and not ca_file.is_file():
        raise SettingsError(f"the CA file {ca_file} is missing or inaccessible", hint="check --configdb-ca")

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
    client = open_client(
        transport,
        token_source,
        author,
        policy,
        timing,
        load_keystone_session=load_keystone_session if environ else None,
    )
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
    load_keystone_session: Callable[[], tokens.TokenSource] | None = None,
) -> ConfigDBClient:
    """Return a client over a transport. See ``ApiSession`` for ``load_keystone_session``."""
    author_headers = api_paths.build_author_headers(author or ChangeAuthor())
    return ConfigDBClient(
        ApiSession(
            transport,
            CONFIGDB,
            token,
            load_keystone_session=load_keystone_session,
            write_headers=author_headers,
            resolve_redirect=api_paths.resolve_redirect,
            policy=policy,
            timing=timing,
        )
    )


def _discover_endpoint(
    keystone: authentication.KeystoneSession, fallback: Callable[[], str | None] | None
) -> tuple[str, NotFoundError | None]:
    """Find the ConfigDB URL in the Keystone catalog or with ``fallback``, and return ``(url, error)``.

    ``error`` is None if the URL came from the catalog. Otherwise, the caller should raise ``error`` if the fallback URL
    turns out not to be a ConfigDB server.
    """
    keystone.get_token()
    region, interface = keystone.cloud.region, keystone.cloud.interface
    endpoint = keystone.find_endpoint(SERVICE_TYPE, interface, region)
    if endpoint is not None:
        return endpoint, None
    catalog_error = NotFoundError(
        f"the catalog of Keystone {keystone.display_url} has no {interface} endpoint of type {SERVICE_TYPE}"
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
    except NotFoundError, UnexpectedResponseError:
        client.close()
        raise catalog_error from None
    except BaseException:
        client.close()
        raise
