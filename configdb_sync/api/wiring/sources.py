"""The sources from which node data is read: the message bus, Nailgun, or a local directory.

A source directory contains a *node tree* for each node, which is a subdirectory with that node's files.

Each kind of source has a ``Provider``. Other code should not interpret source names itself. It should call
``get_provider``, or ``_parse_recorded_source`` for a source that was stored with a sync run.
"""

import logging
import os
import re
import socket
from abc import ABC, abstractmethod
from collections.abc import Callable, Iterator, Sequence
from contextlib import AbstractContextManager, ExitStack, closing, contextmanager, suppress
from dataclasses import dataclass, field, replace
from functools import partial
from pathlib import Path
from typing import ClassVar, NoReturn

from configdb_sync.api.wiring.session import Session
from configdb_sync.basics.common.jsonvalues import Document
from configdb_sync.basics.common.sorting import natural_sort_key
from configdb_sync.basics.common.wording import sanitize_line
from configdb_sync.basics.settings.loader import Settings
from configdb_sync.core.inventory.discovery import iter_environment_ids
from configdb_sync.core.inventory.nodes import Node
from configdb_sync.core.sync.options import RunOptions
from configdb_sync.core.sync.read.context import DocumentSource
from configdb_sync.core.sync.read.from_nailgun import NailgunSource
from configdb_sync.core.sync.stages import format_note_log_line
from configdb_sync.errors import ConfigDBError, EnvironmentMismatchError, NailgunError, NodeError, SettingsError
from configdb_sync.fuel.nailgun.client import NailgunClient
from configdb_sync.fuel.nailgun.node_list import NailgunNodeList, get_skip_reason
from configdb_sync.fuel.nodes.directory import DirectoryNodes
from configdb_sync.fuel.nodes.nailgun import NailgunNodes
from configdb_sync.fuel.nodes.node_files import BUS_LOCATION, DIRECTORY_LOCATION_PREFIX, NAILGUN_LOCATION, Nodes
from configdb_sync.fuel.nodes.selection import SelectedNodes
from configdb_sync.infrastructure.store.runs import RunStore
lazy from configdb_sync.fuel.mcollective import transport
lazy from configdb_sync.fuel.mcollective.bus_settings import BusLimits, BusSettings, read_config
lazy from configdb_sync.fuel.mcollective.client import BusRpc
lazy from configdb_sync.fuel.nodes.hiera_backend import BackendRemoval, RemovalRequest, remove_in_trees, remove_over_bus
lazy from configdb_sync.fuel.nodes.mcollective import MCollectiveNodes
lazy from configdb_sync.fuel.nodes.services import NodeServices

MCOLLECTIVE = "mcollective"
"""The source that reads the nodes over the message bus. For a directory with this name, use ``./mcollective``."""

NAILGUN = "nailgun"
"""The source that reads Nailgun's deployment data."""

_LOG = logging.getLogger(__name__)

NoteHandler = Callable[[str], None]


@dataclass(frozen=True)
class NodeSource:
    """An open source of node data, together with Nailgun's node list if it is available.

    ``nailgun`` is the authenticated client that fetched the node list. It remains open until the source is closed.
    """

    nodes: Nodes
    node_list: NailgunNodeList | None = None
    source: DocumentSource = field(default_factory=DocumentSource)
    load_nailgun_data: Callable[[str], Sequence[Document] | None] = lambda _: ()
    nailgun: NailgunClient | None = None


class Provider(ABC):
    """The interface for accessing nodes through one kind of source, such as MCollective or a directory.

    To find out what a provider supports, check its boolean attributes instead of its class.
    """

    supports_writes: ClassVar[bool] = True
    """Whether the provider reads the nodes' actual files and can change them."""
    is_remote: ClassVar[bool] = False
    """Whether the provider contacts each node. Such a provider is slow, and does not list unresponsive nodes."""
    omits_departing_nodes: ClassVar[bool] = False
    """Whether the provider omits nodes that Nailgun still lists but that are about to be deleted."""

    @abstractmethod
    def open(
        self, session: Session, options: RunOptions, nailgun: NailgunNodes | None, on_note: NoteHandler | None, /
    ) -> AbstractContextManager[NodeSource]:
        """Connect to the nodes. See ``open_source``."""

    @abstractmethod
    def remove_backend(
        self, session: Session, program: bytes, node_ids: Sequence[str], request: RemovalRequest, /
    ) -> Iterator[BackendRemoval | NodeError]:
        """Run the Hiera backend's removal program on the given nodes, or on all nodes if ``node_ids`` is empty."""

    def open_all_existing_nodes(self, environment_id: int | None) -> Nodes | None:
        """Return all existing nodes, or None if this provider cannot guarantee a complete list.

        Callers may assume that any node missing from the result has been removed.
        """
        del environment_id
        return None

    def get_services(self, session: Session) -> NodeServices | None:
        """Return a client for the services on the nodes, or None if the provider has no access to running nodes."""
        del session
        return None


class _BusProvider(Provider):
    is_remote = True

    @contextmanager
    def open(
        self, session: Session, options: RunOptions, nailgun: NailgunNodes | None, on_note: NoteHandler | None
    ) -> Iterator[NodeSource]:
        environment_id, settings = options.environment, session.settings
        node_list = None if nailgun is None else nailgun.node_list

        def report_skipped_nodes(node_ids: Sequence[str]) -> None:
            if on_note is not None:
                on_note(format_note_log_line(node_ids, f"skipped: not in environment {environment_id}"))

        with open_bus(settings) as bus:
            connect_nodes = _bind_bus_nodes(bus, settings, environment_id)
            if node_list is not None:
                nodes = connect_nodes(expected_ids=_list_expected_ids(node_list, options.nodes))
                yield NodeSource(SelectedNodes(nodes, node_list, node_list.by_id.keys(), options.nodes), node_list)
            else:
                member_ids = session.master.list_node_ids(environment_id)
                nodes = connect_nodes(expected_ids=options.nodes, awaited_ids=() if options.nodes else member_ids or ())
                yield NodeSource(SelectedNodes(nodes, None, member_ids, options.nodes, report_skipped_nodes))

    def remove_backend(
        self, session: Session, program: bytes, node_ids: Sequence[str], request: RemovalRequest
    ) -> Iterator[BackendRemoval | NodeError]:
        environment_id, settings = request.environment, session.settings
        expected_ids = [] if node_ids else [node.id for node in list_nailgun_nodes(session, environment_id) or ()]
        with open_bus(settings) as bus:
            if not node_ids:
                nodes = _bind_bus_nodes(bus, settings, environment_id)(expected_ids=expected_ids)
                node_ids = sorted({*nodes.list_ids(), *expected_ids}, key=natural_sort_key)
            yield from remove_over_bus(bus, program, node_ids, request, timeout=settings.mco_timeout)

    def get_services(self, session: Session) -> NodeServices:
        return NodeServices(partial(open_bus, session.settings), session.settings.mco_timeout)


def _bind_bus_nodes(bus: BusRpc, settings: Settings, environment_id: int) -> Callable[..., MCollectiveNodes]:
    return partial(MCollectiveNodes, bus, env=environment_id, writable=settings.writable, timeout=settings.mco_timeout)


class _NailgunProvider(Provider):
    supports_writes = False
    omits_departing_nodes = True

    @contextmanager
    def open(
        self, _session: Session, _options: RunOptions, nailgun: NailgunNodes | None, _on_note: NoteHandler | None
    ) -> Iterator[NodeSource]:
        if nailgun is None:
            raise SettingsError("Nailgun's address is not set", hint="set `nailgun` to https://<master>:8443")
        nailgun.list_ids()  # Fail early if the nodes cannot be listed.
        yield NodeSource(nailgun, nailgun.node_list, NailgunSource(nailgun))

    def remove_backend(self, *_: object) -> NoReturn:
        raise SettingsError("Nailgun cannot change files on nodes", hint="set `source` to mcollective or a directory")


@dataclass(frozen=True)
class _DirectoryProvider(Provider):
    root: Path

    @contextmanager
    def open(
        self, session: Session, options: RunOptions, nailgun: NailgunNodes | None, _on_note: NoteHandler | None
    ) -> Iterator[NodeSource]:
        node_list = None if nailgun is None else nailgun.node_list
        nodes = DirectoryNodes(self.root, env=options.environment, writable=session.settings.writable)
        nodes.list_ids()  # Fail early if the directory cannot be listed.
        yield NodeSource(
            nodes if node_list is None else SelectedNodes(nodes, node_list, requested=options.nodes), node_list
        )

    def remove_backend(
        self, _session: Session, program: bytes, node_ids: Sequence[str], request: RemovalRequest
    ) -> Iterator[BackendRemoval | NodeError]:
        all_ids = self.open_all_existing_nodes(request.environment).list_ids()
        return remove_in_trees(self.root, program, node_ids or all_ids, request)

    def open_all_existing_nodes(self, environment_id: int | None) -> Nodes:
        return DirectoryNodes(self.root, env=environment_id)


_PROVIDERS: dict[str | Path, Provider] = {MCOLLECTIVE: _BusProvider(), NAILGUN: _NailgunProvider()}
_SOURCES_BY_LOCATION = {BUS_LOCATION: MCOLLECTIVE, NAILGUN_LOCATION: NAILGUN}


def get_provider(source: str | Path) -> Provider:
    """Return the provider for a source. A ``Path`` or an unrecognized name is treated as a directory."""
    return _PROVIDERS.get(source) or _DirectoryProvider(Path(source))


def _parse_recorded_source(location: str) -> str | Path | None:
    """Convert the ``location`` that a run recorded back to a source. Return None if it is not recognized."""
    if location.startswith(DIRECTORY_LOCATION_PREFIX):
        return Path(location.removeprefix(DIRECTORY_LOCATION_PREFIX))
    return _SOURCES_BY_LOCATION.get(location)


def find_last_source(session: Session, environment_id: int) -> str | Path:
    """Return the source of an environment's last sync.

    Runs that did not sync any node are ignored. The ``nailgun`` source cannot write to the nodes, so an earlier sync
    from MCollective or a directory is preferred to a later sync from Nailgun. Raises ``SettingsError`` if the
    environment was never synced.
    """
    with closing(session.open_database()) as database:
        locations = RunStore(database, session.clock).list_sources(environment_id)
    sources = [source for source in map(_parse_recorded_source, locations) if source is not None]
    if not sources:
        raise SettingsError(
            f"no source was given, and environment {environment_id} has not been synced yet",
            hint="set `source` to mcollective, nailgun or a directory of node trees",
        )
    return next((source for source in sources if get_provider(source).supports_writes), sources[0])


def read_environment_ids(source: str | Path | None) -> list[int]:
    """Return the environment IDs that appear in the node files of a source directory.

    The list is empty if the source is not a directory. Raises ``SettingsError`` if the directory cannot be read.
    """
    nodes = None if source is None else get_provider(source).open_all_existing_nodes(None)
    return [] if nodes is None else sorted(set(iter_environment_ids(nodes)))


def can_forget_nodes(session: Session, environment_id: int, source: str | Path | None = None) -> bool:
    """Return whether removed nodes can be detected reliably, which requires Nailgun or a source directory.

    ``source`` defaults to the source of the last sync.
    """
    if session.settings.nailgun is not None:
        return True
    try:
        provider = get_provider(source or find_last_source(session, environment_id))
    except SettingsError:
        return False
    return provider.open_all_existing_nodes(environment_id) is not None


@contextmanager
def open_source(
    session: Session, source: str | Path, options: RunOptions, on_note: NoteHandler | None = None
) -> Iterator[NodeSource]:
    """Open a source (``mcollective``, ``nailgun`` or a directory), and yield the environment's nodes.

    If Nailgun is configured, it provides the node list. If Nailgun fails during a stage, the stage continues
    without it, because a stage needs only the nodes' files.

    Raises:
        SettingsError: The source or its settings are invalid.
        NailgunError: A request to Nailgun failed.
        AccessError: The credentials were rejected.
        EnvironmentMismatchError: The environment does not exist in Nailgun.
    """
    provider = get_provider(source)
    with ExitStack() as connections:
        nailgun, has_nailgun_failed = None, False
        try:
            if (client := session.connect_nailgun()) is not None:
                connections.enter_context(client)
                nailgun = NailgunNodes(client, _fetch_node_list(client, options.environment))
        except (NailgunError, ConfigDBError, SettingsError) as error:  # Keystone's errors are ConfigDB errors.
            if options.stage is None or not provider.supports_writes:
                raise
            _LOG.warning("continuing without Nailgun: %s", error)
            has_nailgun_failed = True
        node_source = connections.enter_context(provider.open(session, options, nailgun, on_note))
        if nailgun is not None:
            node_source = replace(node_source, load_nailgun_data=nailgun.find_data, nailgun=client)
        elif has_nailgun_failed:
            # Return None to distinguish an unavailable Nailgun from an unconfigured one. Nailgun's data might have
            # shown that the base value of an overridden password is obsolete.
            node_source = replace(node_source, load_nailgun_data=lambda _: None)
        yield node_source


def list_nailgun_nodes(session: Session, environment_id: int, *, confirm: bool = False) -> list[Node] | None:
    """Fetch an environment's nodes from Nailgun.

    Return None if Nailgun is not configured or the environment does not exist. Set ``confirm`` to verify with a second
    request that the list is complete. Always do so before deleting the data of nodes that are missing from the list.
    """
    nailgun, nodes = session.connect_nailgun(), None
    if nailgun is None:
        return None
    with nailgun:
        with suppress(EnvironmentMismatchError):
            nodes = [
                Node(node.uid, (), node.fqdn, node.name, node.roles) for node in nailgun.list_nodes(environment_id)
            ]
        if confirm:
            nailgun.confirm_node_list(environment_id, [node.id for node in nodes or ()])
    return nodes


def _fetch_node_list(nailgun: NailgunClient, environment_id: int) -> NailgunNodeList:
    """Return Nailgun's list of an environment's nodes."""
    nodes = nailgun.list_nodes(environment_id)
    cluster, tags_by_role = nailgun.get_cluster(environment_id), nailgun.get_role_tags(environment_id)
    return NailgunNodeList(
        nailgun.url, environment_id, nodes, tags_by_role, sanitize_line(cluster.name), cluster.status
    )


def _list_expected_ids(node_list: NailgunNodeList, requested_ids: tuple[str, ...]) -> tuple[str, ...]:
    """Return the IDs of the nodes that should respond according to Nailgun, limited to ``requested_ids`` if given."""
    return tuple(
        node.uid
        for node in node_list.nodes
        if get_skip_reason(node) is None and (not requested_ids or node.uid in requested_ids)
    )


def open_bus(settings: Settings) -> BusRpc:
    """Return a client of the message bus, which connects on first use. Raises ``SettingsError``."""
    return BusRpc(load_bus_settings(settings))


def load_bus_settings(settings: Settings) -> BusSettings:
    """Return MCollective's client settings, with the connection limits from ``settings``.

    Raises ``SettingsError`` if the configuration is invalid. Unusable TLS files are also reported as a settings error,
    because retrying the connection would not help.
    """
    settings.get_file("mco_config")  # Raises if the file is missing.
    limits = BusLimits(connect_timeout=settings.mco_connect_limit, attempts=settings.mco_attempts)
    # This is only a fallback: on a Fuel master, MCollective's settings include the identity.
    identity = re.sub(r"[^A-Za-z0-9_.-]", "-", socket.gethostname())[:200] or "localhost"
    bus_settings = read_config(settings.mco_config, os.environ, identity=identity, uid=os.getuid(), limits=limits)
    for pool_number, host in enumerate(bus_settings.hosts, 1):
        with SettingsError.wrap(
            OSError,
            f"{settings.mco_config}: plugin.rabbitmq.pool.{pool_number}.ssl",
            hint="check this setting and the file that it refers to",
        ):
            if host.tls is not None:
                transport.create_tls_context(host.tls)
    return bus_settings
