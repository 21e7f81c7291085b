"""The ``Workspace`` class, which is the entry point of the Python API.

The methods import their implementations lazily, to keep startup fast.
"""

import os
from contextlib import AbstractContextManager, closing
from pathlib import Path
from typing import Self

from configdb_sync.api.wiring.session import Session, open_session
from configdb_sync.basics.common.clock import Clock
from configdb_sync.basics.settings import parsers
from configdb_sync.basics.settings.loader import MAX_ENVIRONMENT_ID, check_setting_names
from configdb_sync.core.inventory.nodes import is_node_id
from configdb_sync.core.inventory.selection import Names, Selection, parse_selection
from configdb_sync.errors import SettingsError
from configdb_sync.infrastructure.store.runs import RunStore
from configdb_sync.operations.findings.store import FindingStore
lazy from configdb_sync.api.environment import Environment
lazy from configdb_sync.api.history import History
lazy from configdb_sync.api.status import export_status
lazy from configdb_sync.api.tenants import Tenants
lazy from configdb_sync.api.wiring.fuel_state import is_deleted_in_fuel
lazy from configdb_sync.api.wiring.node_selection import select_node_ids
lazy from configdb_sync.api.wiring.sources import MCOLLECTIVE, read_environment_ids
lazy from configdb_sync.fuel.nailgun.model import MASTER_UID
lazy from configdb_sync.infrastructure.store.approvals import APPROVAL_LIFETIME_RUNS, Approvals
lazy from configdb_sync.operations.status.views.environments import EnvironmentSummary

__all__ = ["APPROVAL_LIFETIME_RUNS", "Workspace"]


class Workspace(AbstractContextManager["Workspace"]):
    """The entry point of the Python API. A workspace consists of a state directory and its settings.

    Args:
        state: The path of the state directory.
        settings_file: The path of the settings file.
        author: The name to record in the history. The default is the local user.
        clock: The clock to use. The default is the system clock.
        **settings: Other settings, with the same names as in the settings file. Like command-line options, they take
            precedence over ``CONFIGDB_SYNC_*`` environment variables and the settings file.

    Raises:
        SettingsError: A setting is unknown or has an invalid value.
    """

    def __init__(
        self,
        state: str | Path | None = None,
        *,
        settings_file: str | Path | None = None,
        author: str | None = None,
        clock: Clock | None = None,
        **settings: object,
    ) -> None:
        check_setting_names(settings)
        if author is not None:
            author = parsers.parse_setting("Workspace", "author", author, parsers.parse_string)
        explicit_settings = {
            name: os.fspath(value) if isinstance(value, os.PathLike) else value
            for name, value in {"state": state, **settings}.items()
        }
        self.session = open_session(explicit_settings, settings_file, author=author, clock=clock)
        """The workspace's settings and clients. Each environment has a session of its own."""

    @classmethod
    def from_session(cls, session: Session) -> Self:
        """Return a workspace that uses an existing session."""
        workspace = cls.__new__(cls)
        workspace.session = session
        return workspace

    @property
    def history(self) -> History:
        """The history of sync runs and changes. It covers all environments, unless the ``env`` setting selects one."""
        return History(None, self.session, lambda: self.environment().id)

    @property
    def tenants(self) -> Tenants:
        """The tenants, and the environments and data sources that they own."""
        return Tenants(self.session, lambda: self.environment().id)

    def __exit__(self, *_: object) -> None:
        """Do nothing, because each call closes the connections that it opens."""

    def environment(self, id: int | None = None, source: str | Path | None = None) -> Environment:  # noqa: A002
        """Return an ``Environment`` object. The environment does not have to exist in ConfigDB yet.

        On a Fuel master, the environment's plugin settings are applied.

        If you omit ``id``, the first of the following that applies is used:

        1. The ``env`` setting.
        2. The environment of the nodes in the ``source`` directory, if they all belong to the same environment.
        3. The only environment that exists in ConfigDB or has been synced. Environments that were deleted in Fuel are
           not counted.

        Args:
            id: The environment's ID in Fuel.
            source: Where to read the nodes' files from: ``"mcollective"``, ``"nailgun"``, or a directory with one
                subdirectory per node. A ``Path`` always means a directory. The default is the source of the
                environment's last sync.

        Raises:
            SettingsError: An argument is invalid, or there is no default environment.
            ConfigDBError: ConfigDB is needed to find the default environment, but is unavailable.
        """
        if isinstance(source, str) and parsers.is_empty(source):
            raise SettingsError("`source` is an empty string", hint="give mcollective, nailgun or a directory")
        if id is None:
            environment_id = self.session.settings.env or self._find_only_environment_id(source)
        else:
            environment_id = parsers.parse_setting(
                "environment", "id", id, parsers.create_int_parser(0, MAX_ENVIRONMENT_ID)
            )
        session = self.session.for_environment(environment_id)
        return Environment(environment_id, session, source)

    def environments(self) -> list[Environment]:
        """Return all environments that exist in ConfigDB or have been synced, ordered by ID.

        Raises:
            ConfigDBError: A request to ConfigDB failed.
        """
        return [self.environment(environment_id) for environment_id in self.list_environment_ids()]

    def status(self, environment_id: int | None = None) -> list[EnvironmentSummary]:
        """Return the status of every synced environment, or only of ``environment_id`` if it is given.

        Raises:
            SettingsError: No status is recorded for the requested environment.
        """
        session = self.session if environment_id is None else self.environment(environment_id).session
        return export_status(session, environment_id).summaries

    def approve(self, digest: str) -> int | None:
        """Approve a set of unsafe changes that a sync would otherwise withhold.

        A change is unsafe if, for example, it would remove too many of a document's keys. The approval is used once, by
        the next sync that finds exactly the same set of changes.

        Args:
            digest: The ``unsafe_digest`` of a plan or report.

        Returns:
            The number of approved changes. If no sync has withheld changes with this digest yet, the number is unknown
            and None is returned, but the approval is still recorded.

        Raises:
            SettingsError: The digest is malformed.
        """
        with closing(self.session.open_database()) as database:
            return Approvals(database, self.session.clock).approve(digest, self.session.author)

    def list_environment_ids(self) -> list[int]:
        """Return the sorted IDs of all environments that exist in ConfigDB or have been synced.

        Raises:
            ConfigDBError: A request to ConfigDB failed.
        """
        with self.session.open_client() as client:
            stored_ids = client.list_fuel_environment_ids()
        # Include the environments of past syncs, because their plugin settings may specify a different ConfigDB.
        with closing(self.session.open_database()) as database:
            return sorted(stored_ids | RunStore(database, self.session.clock).list_synced_environments())

    def select_bus_identities(
        self, environment_id: int | None, *, node: Names | None, role: Names | None
    ) -> tuple[str, ...]:
        """Return the MCollective identities of the selected nodes.

        Node IDs and the name ``master`` are returned unchanged. The environment is only needed to resolve other names
        and roles.
        """
        names, roles = parse_selection(node, role)
        identities = tuple(name for name in names if name == MASTER_UID or is_node_id(name))
        other_names = tuple(name for name in names if name not in identities)
        if other_names or roles:
            env, unresolved = self.environment(environment_id), Selection(other_names, roles)
            identities += select_node_ids(env.session, env.id, MCOLLECTIVE, unresolved, prefer_stored=True)
        return tuple(dict.fromkeys(identities))

    def _find_only_environment_id(self, source: str | Path | None) -> int:
        file_ids = []
        if source is not None:  # Without a source, the slow import of the sources module is avoided.
            file_ids = read_environment_ids(source)
        if len(file_ids) == 1:
            return file_ids[0]
        with closing(self.session.open_database()) as database:
            deleted_ids = FindingStore(database, self.session.clock).list_deleted()
        environment_ids = [known_id for known_id in self.list_environment_ids() if known_id not in deleted_ids]
        if len(environment_ids) > 1:
            environment_ids = [
                known_id for known_id in environment_ids if not is_deleted_in_fuel(self.session, known_id)
            ]
        if len(environment_ids) == 1:
            return environment_ids[0]
        reason = "all were deleted in Fuel" if self.list_environment_ids() else "no environment has been synced yet"
        if candidate_ids := file_ids or environment_ids:
            reason = f"there are several: {', '.join(map(str, candidate_ids))}"
        elif source is not None and Path(source).is_dir():
            reason = "no node has an etc/hiera/astute.yaml with the keys uid and deployment_id"
        raise SettingsError(
            f"no environment was given, and {reason}",
            hint="give `env`, or set CONFIGDB_SYNC_ENV",
        )
