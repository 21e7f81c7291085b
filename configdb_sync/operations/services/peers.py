"""Detect servers that share a PostgreSQL database, but not their keys and tokens.

A server's *peers* are the other running servers of the same service and database. Each server sets the
``application_name`` of its connections to a *label*, which contains short fingerprints of its files. PostgreSQL lists
the labels of all open connections. Nothing is stored, so a stopped server or a replaced key cannot cause a warning.
"""

import base64
import hmac
import logging
import re
import socket
from collections import defaultdict
from collections.abc import Collection
from contextlib import closing
from typing import Literal, NamedTuple

import sqlalchemy as sa

from configdb_sync.errors import StateError
from configdb_sync.infrastructure.store.database import Database
from configdb_sync.infrastructure.store.engine import is_postgresql_url

log = logging.getLogger(__name__)

DIFFERENCE_HINT = (
    "use the same database settings on all servers, copy *.key and *.token from the original server's state directory"
    " to the others, and restart their services"
)
_LABEL = re.compile(r"configdb-sync (configdb|tenants) ([\w-]*),([\w-]*),([\w-]*),([\w-]*) (.*)")
_MAX_LABEL_CHARS = 63
"""The length at which PostgreSQL truncates an ``application_name``."""
_SELECT_LABELS = sa.text("SELECT DISTINCT application_name FROM pg_stat_activity WHERE datname = current_database()")


class Server(NamedTuple):
    """A running server. The fields between ``service`` and ``host`` are fingerprints, which are empty if unused."""

    service: str
    mask_key: str
    token: str
    tenants_key: str
    other_database: str
    host: str

    @property
    def label(self) -> str:
        """The ``application_name`` of the server's connections. A long host name is truncated."""
        fingerprints = f"{self.mask_key},{self.token},{self.tenants_key},{self.other_database}"
        return f"configdb-sync {self.service} {fingerprints} {self.host}"[:_MAX_LABEL_CHARS]


def describe_server(
    service: Literal["configdb", "tenants"],
    *,
    mask_key: bytes,
    token: str | None,
    tenants_key: bytes | None,
    other_database_url: str | None,
) -> Server:
    """Return the fingerprints of a server on this machine. Pass None for anything that the server does not use.

    ``other_database_url`` is the ConfigDB server's state database, or the tenant service's ConfigDB database.
    """
    host, other_database = socket.gethostname(), ""
    if other_database_url is not None:
        # Different URLs can lead to the same PostgreSQL database, but an SQLite file belongs to one machine.
        location = "shared" if is_postgresql_url(other_database_url) else f"{host} {other_database_url}"
        other_database = _compute_fingerprint(b"", location)
    return Server(
        service,
        _compute_fingerprint(mask_key),
        # An operator may have chosen a weak token. Without the masking key, a database user cannot test guesses.
        "" if token is None else _compute_fingerprint(mask_key, token),
        "" if tenants_key is None else _compute_fingerprint(tenants_key),
        other_database,
        host,
    )


def _compute_fingerprint(key: bytes, text: str = "") -> str:
    # The prefix distinguishes the message from those of tenant tokens and masked values, which use the same keys.
    digest = hmac.digest(key, f"server fingerprint {text!a}".encode(), "sha256")
    return base64.urlsafe_b64encode(digest[:3]).decode("ascii")


def describe_differences(servers: Collection[Server]) -> list[str]:
    """Return one message for each file that differs between servers of the same service."""
    messages = []
    for service, other_setting in (("configdb", "database"), ("tenants", "configdb_database")):
        peers = [server for server in servers if server.service == service]
        names = {"mask_key": "mask.key", "tenants_key": "tenants-public.key", "other_database": f"'{other_setting}'"}
        # The fingerprints of tokens are comparable only if they were computed with the same masking key.
        if len({server.mask_key for server in peers}) == 1:
            names["token"] = f"{service}.token (or 'token_file')"
        for field, name in names.items():
            hosts_by_fingerprint = defaultdict(set)
            for server in peers:
                if fingerprint := getattr(server, field):
                    hosts_by_fingerprint[fingerprint].add(server.host)
            if len(hosts_by_fingerprint) > 1:
                groups = sorted(", ".join(sorted(hosts)) for hosts in hosts_by_fingerprint.values())
                messages.append(f"{name} differs between the {service} services on {' and on '.join(groups)}")
    return messages


def list_servers(database_url: str) -> list[Server]:
    """Return the servers that are connected to a database, or an empty list for SQLite. Raises ``StateError``."""
    if not is_postgresql_url(database_url):
        return []
    with closing(Database(database_url, description="the database", connections=1)) as database:
        labels = database.read(lambda connection: connection.execute(_SELECT_LABELS).scalars().all())
    return [Server(*match.groups()) for label in labels if (match := _LABEL.fullmatch(label or ""))]


def warn_about_differences(database_url: str) -> None:
    """Log a warning for each file that differs between a database's servers.

    Call this after the workers have connected. If two servers start together, at least one then sees the other.
    """
    for message in describe_differences(_list_servers_or_warn(database_url)):
        log.warning("%s; %s", message, DIFFERENCE_HINT)


def warn_about_tenants_key(database_url: str, key: bytes) -> None:
    """Log a warning if a running server would reject the tenant tokens that are derived from ``key``."""
    servers = _list_servers_or_warn(database_url)
    if hosts := {server.host for server in servers if server.tenants_key not in {"", _compute_fingerprint(key)}}:
        log.warning(
            "the tenants service on %s will reject this token, because it uses another tenants-public.key; %s",
            ", ".join(sorted(hosts)),
            DIFFERENCE_HINT,
        )


def _list_servers_or_warn(database_url: str) -> list[Server]:
    try:
        return list_servers(database_url)
    except StateError as error:
        log.warning("cannot compare this machine's keys with those of other servers: %s", error)
        return []
