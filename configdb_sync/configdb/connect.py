"""Makes a client from plain settings: where ConfigDB is, how to log in, who writes (U5)."""

from __future__ import annotations

import functools
import os
from collections.abc import Callable, Mapping
from pathlib import Path
from typing import TYPE_CHECKING

from configdb_sync.configdb import api_paths
from configdb_sync.configdb.client import ConfigDBClient
from configdb_sync.configdb.model import ChangeAuthor
from configdb_sync.errors import NotFoundError, SettingsError, UnexpectedResponseError
from configdb_sync.http import tokens, urls
from configdb_sync.http.session import ApiSession, RetryPolicy, Timing
from configdb_sync.http.transport import TransferLimits, Transport
from configdb_sync.http.trust import Trust
from configdb_sync.keystone.clouds import SERVICE_TYPE

if TYPE_CHECKING:
    from configdb_sync.keystone.login import Login

CATALOG = "catalog"

CONFIGDB = urls.Peer(
    "ConfigDB",
    example_url="https://host:port/path, without ? and #",
    login_hint="give a token: --configdb-token-file FILE; or a Keystone login, if the server uses Keystone",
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
    require_tls: bool = False,
    environ: Mapping[str, str] | None = None,
    region: str | None = None,
    interface: str | None = None,
    fallback: Callable[[], str | None] | None = None,
    get_default_trust: Callable[[str], Trust] = lambda _url: Trust(),
    policy: RetryPolicy | None = None,
    timing: Timing | None = None,
) -> ConfigDBClient:
    """Return a client of the ConfigDB at ``where``: ``catalog`` or an address.

    An address takes the token of ``token_file`` (or ``token``), if any.
    ``catalog`` logs in to Keystone by ``OS_*`` or ``clouds.yaml`` of ``environ`` and takes the endpoint of type
    ``config``; without one, the address that ``fallback`` gives, if a ConfigDB answers there. Nothing is sent before
    the first call, but ``catalog`` logs in. Raises ``SettingsError``; ``AccessError``, ``UnavailableError``,
    ``UnexpectedAnswerError`` and ``MissingError`` of Keystone and of what the fallback names, ``ConfigDBError`` if the
    catalog has several endpoints.

    An address without a token uses the login in ``environ`` if the server asks for a Keystone token.
    ``get_default_trust`` returns what verifies a URL for which no CA file is set.
    """
    source: tokens.TokenSource | None = None
    missing: NotFoundError | None = None

    @functools.cache
    def load_login() -> Login:
        # Late: keystoneauth takes longer to load than all the rest.
        from configdb_sync.keystone.login import read_login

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
        endpoint, missing = _discover_endpoint(login, region, interface, fallback)
        source, ca_file, insecure = login, ca_file or login.cloud.ca_file, login.insecure
    elif token is not None:
        source = tokens.FixedToken(token)
    elif token_file is not None:
        source = tokens.from_file(token_file)
    base = CONFIGDB.parse_base_url(endpoint)
    if require_tls and not base.startswith("https:") and not urls.is_loopback(base):
        raise SettingsError(f"{base} is not https, and TLS is required", hint="give an https address")
    if ca_file is not None and not ca_file.is_file():
        raise SettingsError(f"the authority file {ca_file} isn't there", hint="see --configdb-ca")
    # Late: a server in this process needs none of it.
    from configdb_sync.http.connections import HttpTransport

    trust = Trust(ca_file) if ca_file is not None or insecure else get_default_trust(base)
    transport = HttpTransport(
        base,
        limits=limits,
        workers=workers,
        ca_file=trust.file,
        ignore_hostname=trust.ignore_hostname,
        insecure=insecure,
        ca_option=CONFIGDB.ca_option,
        upgrade_to_tls=True,
    )
    client = open_client(transport, source, author, policy, timing, load_login=load_login if environ else None)
    if missing is not None:
        _verify_fallback(client, missing)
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
    changing = api_paths.build_author_headers(author or ChangeAuthor())
    return ConfigDBClient(
        ApiSession(
            transport,
            CONFIGDB,
            token,
            load_login=load_login,
            write_headers=changing,
            resolve_redirect=api_paths.resolve_redirect,
            policy=policy,
            timing=timing,
        )
    )


def _discover_endpoint(
    login: Login, region: str | None, interface: str | None, fallback: Callable[[], str | None] | None
) -> tuple[str, NotFoundError | None]:
    """Return the catalog's address of ConfigDB; else the fallback's, and the error if no ConfigDB is there."""
    login.get_token()
    region = region or login.cloud.region
    interface = interface or login.cloud.interface
    endpoint = login.find_endpoint(SERVICE_TYPE, interface, region)
    if endpoint is not None:
        return endpoint, None
    missing = NotFoundError(
        f"the catalog of Keystone {login.display_url} has no {interface} endpoint of type {SERVICE_TYPE}"
        f"{f' in region {region}' if region else ''}",
        hint="`configdb-sync admin keystone register` adds it; or give ConfigDB's address with --configdb URL",
    )
    endpoint = None if fallback is None else fallback()
    if endpoint is None:
        raise missing
    missing.message += f", and {urls.redact_url(endpoint)} is no ConfigDB"
    return endpoint, missing


def _verify_fallback(client: ConfigDBClient, missing: NotFoundError) -> None:
    """Raise ``missing`` if no ConfigDB is where it is only supposed to be."""
    try:
        client.get_capabilities()
    except (NotFoundError, UnexpectedResponseError):
        client.close()
        raise missing from None
    except BaseException:
        client.close()
        raise
