"""The sources that nodes are read from: the message bus, Nailgun, or a directory of node trees."""

from __future__ import annotations

import os
import re
import socket
from collections.abc import Callable, Iterator, Sequence
from contextlib import ExitStack, closing, contextmanager
from dataclasses import dataclass, field
from functools import partial
from pathlib import Path
from typing import TYPE_CHECKING

from configdb_sync.api.session import Session
from configdb_sync.errors import SettingsError
from configdb_sync.mcollective.bus_settings import BusLimits, BusSettings, read_config
from configdb_sync.nailgun.client import NailgunClient
from configdb_sync.nailgun.roster import Roster, get_skip_reason
from configdb_sync.nodes.directory import DirectoryNodes
from configdb_sync.nodes.nailgun import NailgunNodes
from configdb_sync.nodes.node_files import BUS_LOCATION, DIRECTORY_LOCATION_PREFIX, NAILGUN_LOCATION, Nodes
from configdb_sync.nodes.selection import SelectedNodes
from configdb_sync.settings.loader import Settings
from configdb_sync.store.runs import RunStore
from configdb_sync.sync.deployment import format_note
from configdb_sync.sync.file_source import FileSource
from configdb_sync.sync.nailgun_source import NailgunSource
from configdb_sync.sync.node_work import DocumentSource
from configdb_sync.sync.run_options import RunOptions

if TYPE_CHECKING:
    from configdb_sync.mcollective.client import BusRpc

MCOLLECTIVE = "mcollective"
"""The source that reads the nodes over the message bus. A directory of that name is ``./mcollective``."""

NAILGUN = "nailgun"
"""The source that reads Nailgun's deployment data."""


@dataclass(frozen=True)
class NodeSource:
    """The nodes, what Nailgun knows about them, and the source of their documents."""

    nodes: Nodes
    roster: Roster | None = None
    source: DocumentSource = field(default_factory=FileSource)


def find_last_source(session: Session, environment_id: int) -> str | Path:
    """Return the source of an environment's last sync. Raises ``SettingsError`` if it was never synced.

    An upload from Nailgun writes to no node, so it counts only if no recorded sync read the nodes' files.
    """
    with closing(session.open_database()) as database:
        recorded_sources = RunStore(database, session.clock).list_sources(environment_id)
    for source in recorded_sources:
        if source == BUS_LOCATION:
            return MCOLLECTIVE
        if source.startswith(DIRECTORY_LOCATION_PREFIX):
            return Path(source.removeprefix(DIRECTORY_LOCATION_PREFIX))
    if NAILGUN_LOCATION in recorded_sources:
        return NAILGUN
    raise SettingsError(
        f"no source was given, and environment {environment_id} has not been synced yet",
        hint="set `source` to mcollective, nailgun or a directory of node trees",
    )


@contextmanager
def open_source(
    session: Session, source: str | Path, options: RunOptions, on_note: Callable[[str], None] | None = None
) -> Iterator[NodeSource]:
    """Yield the nodes of an environment from ``mcollective``, ``nailgun``, or a directory of node trees.

    If the settings name Nailgun, it provides the list of nodes (U4). Raises ``SettingsError``, ``NailgunError``,
    ``AccessError``, and ``EnvironmentMismatchError`` if Nailgun has no such environment.
    """
    with ExitStack() as stack:
        nailgun = session.connect_nailgun()
        roster = None
        if nailgun is not None:
            stack.enter_context(nailgun)
            roster = Roster(nailgun.url, options.environment, nailgun.list_nodes(options.environment))
        if source == NAILGUN:
            yield _open_nailgun_source(nailgun, roster)
        elif source == MCOLLECTIVE:
            bus = stack.enter_context(open_bus(session.settings))
            yield NodeSource(_select_on_bus(session, bus, roster, options, on_note), roster)
        else:
            nodes = DirectoryNodes(Path(source), env=options.environment, writable=session.settings.writable)
            nodes.list_ids()
            yield NodeSource(nodes if roster is None else SelectedNodes(nodes, roster, requested=options.nodes), roster)


def _select_on_bus(
    session: Session, bus: BusRpc, roster: Roster | None, options: RunOptions, on_note: Callable[[str], None] | None
) -> Nodes:
    """Return the environment's nodes among all nodes on the bus."""
    # Deferred: it loads stomp.py.
    from configdb_sync.nodes.mcollective import MCollectiveNodes

    env, settings = options.environment, session.settings
    connect_nodes = partial(MCollectiveNodes, bus, env=env, writable=settings.writable, timeout=settings.mco_timeout)
    if roster is not None:
        nodes = connect_nodes(expected_ids=_list_expected_ids(roster, options.nodes))
        return SelectedNodes(nodes, roster, roster.by_id.keys(), options.nodes)

    def report_ignored(node_ids: Sequence[str]) -> None:
        if on_note is not None:
            on_note(format_note(node_ids, f"skipped: it is not in environment {env}"))

    member_ids = session.list_member_ids(env)
    nodes = connect_nodes(expected_ids=options.nodes, awaited_ids=() if options.nodes else member_ids or ())
    return SelectedNodes(nodes, None, member_ids, options.nodes, report_ignored)


def _list_expected_ids(roster: Roster, requested_ids: tuple[str, ...]) -> tuple[str, ...]:
    """Return the IDs of the nodes that should respond: the requested ones, else all that are ready."""
    return tuple(
        node.uid
        for node in roster.nodes
        if get_skip_reason(node) is None and (not requested_ids or node.uid in requested_ids)
    )


def _open_nailgun_source(nailgun: NailgunClient | None, roster: Roster | None) -> NodeSource:
    if nailgun is None or roster is None:
        raise SettingsError("Nailgun's address is not set", hint="set `nailgun` to https://<master>:8443")
    nodes = NailgunNodes(nailgun, roster)
    nodes.list_ids()
    return NodeSource(nodes, roster, NailgunSource(nodes))


def open_bus(settings: Settings) -> BusRpc:
    """Return a client of the message bus, which connects on first use. Raises ``SettingsError``."""
    # Deferred: it loads stomp.py.
    from configdb_sync.mcollective.client import BusRpc

    return BusRpc(load_bus_settings(settings))


def load_bus_settings(settings: Settings) -> BusSettings:
    """Return MCollective's client settings, with the connection limits from ``settings``.

    Raises ``SettingsError``, also for unusable TLS files: a retry would not help.
    """
    # Deferred: it loads stomp.py.
    from configdb_sync.mcollective import transport

    settings.get_file("mco_config")
    limits = BusLimits(connect_timeout=settings.mco_connect_limit, attempts=settings.mco_attempts)
    # This is only a fallback: on a Fuel master, MCollective's settings include the identity.
    identity = re.sub(r"[^A-Za-z0-9_.-]", "-", socket.gethostname())[:200] or "localhost"
    config = read_config(settings.mco_config, os.environ, identity=identity, uid=os.getuid(), limits=limits)
    for number, host in enumerate(config.hosts, 1):
        try:
            if host.tls is not None:
                transport.create_tls_context(host.tls)
        except OSError as error:
            raise SettingsError(
                f"{settings.mco_config}: plugin.rabbitmq.pool.{number}.ssl: {error}",
                hint="check this setting and the file that it names",
            ) from None
    return config
