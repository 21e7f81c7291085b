"""Hooks that the ConfigDB server calls when it handles requests from other tools.

The hooks resolve node names, and pass writes to the same code as the ``config`` commands.
"""

from collections.abc import Callable, Collection, Iterator
from contextlib import contextmanager, nullcontext
from dataclasses import dataclass, replace
from functools import cached_property

from configdb_sync.api.wiring.option_inspection import change_overrides
from configdb_sync.api.wiring.override_access import build_view, start_finishing_changes
from configdb_sync.api.wiring.session import Session
from configdb_sync.basics.common.clock import generate_run_id
from configdb_sync.basics.common.jsonvalues import Document, Json
from configdb_sync.basics.common.names import INTERNAL_DATA_SOURCES, LevelPath
from configdb_sync.basics.hiera.keys import KeyPath
from configdb_sync.configdb.client.client import ConfigDBClient
from configdb_sync.configdb.client.connect import open_client
from configdb_sync.configdb.client.model import OVERRIDES, ChangeAuthor, DocumentAddress
from configdb_sync.configdb.server.document_paths import DocumentLocation, Kind
from configdb_sync.configdb.server.errors import DataConflictError, MissingObjectError, RequestError, RetryLaterError
from configdb_sync.configdb.server.messages import Authorship
from configdb_sync.core.inventory.nodes import UnknownNodeError, is_node_id
from configdb_sync.core.overrides.editor import OverrideEditor
from configdb_sync.core.overrides.parse.raw_documents import RawDocuments, RawEdit, RawEditor
from configdb_sync.core.overrides.plan.preview import find_status_warnings
from configdb_sync.core.overrides.plan.request import ChangeRequest
from configdb_sync.core.overrides.report.results import RawResult
from configdb_sync.core.overrides.report.warnings import format_warnings
from configdb_sync.core.overrides.validate.raw_blocks import describe_refusal
from configdb_sync.core.overrides.view import OverrideView
from configdb_sync.errors import (
    BusyError,
    ConfigDBError,
    ConfigDBSyncError,
    EnvironmentMismatchError,
    StateError,
    UnavailableError,
)
from configdb_sync.infrastructure.http.session import NO_RETRIES
from configdb_sync.infrastructure.http.transport import InProcessTransport, WSGIApplication
from configdb_sync.infrastructure.web.errors import HTTPError
from configdb_sync.operations.doctor.structure import check_structure

_ACTION = "API write"
_MAX_LOCK_WAIT_SECONDS = 10.0
"""The maximum time that a request waits for the environment lock.

A waiting request occupies one of the server's few threads, and the sync that holds the lock may need that thread.
"""


@dataclass(frozen=True)
class SessionHooks:
    """An implementation of the ConfigDB server's ``SyncHooks`` that is backed by a session.

    The hooks access ConfigDB through ``application``, which serves the same data as the ConfigDB server but bypasses
    access control and these hooks.
    """

    session: Session
    application: WSGIApplication

    @cached_property
    def client(self) -> ConfigDBClient:
        """A client that bypasses these hooks. The requests share it, and therefore its parsed blocks."""
        return open_client(InProcessTransport(self.application), policy=NO_RETRIES)

    def resolve_levels(self, environment_id: int, levels: LevelPath) -> LevelPath:
        """Resolve the node name in a level path.

        As with ``config override --new-node``, a node ID is accepted even if the node has not been synced yet. Raises
        ``RequestError`` if the name cannot be resolved.
        """
        with _translate_errors():
            inventory = self.session.load_inventory(self.client, environment_id)
            name = dict(levels).get(inventory.addresses.node_level, "")
            if name.isdigit():
                node_id = name if is_node_id(name) else inventory.resolve(name).id
                # Match by ID only. Otherwise, an unsynced node with ID 7 would receive the data of a node that is named
                # "7" in the Fuel UI.
                inventory = replace(inventory, nodes=tuple(node for node in inventory.nodes if node.id == node_id))
            return inventory.resolve_levels(levels, allow_new=True)

    def open_document(self, location: DocumentLocation, kind: Kind) -> _SyncedDocument:
        """Return a document as third-party clients see it."""
        return _SyncedDocument(self, location, kind)

    def finish_changes(self) -> None:
        """Start to finish the changes that were interrupted, for example when this service was killed."""
        start_finishing_changes(self.session, lambda: nullcontext(self.client))

    def list_synced_sources(self, environment_id: int) -> Collection[str]:
        """Return the data sources that the nodes use, or none while the environment needs a repair."""
        with _translate_errors():
            try:
                check_structure(self.client, environment_id, self.session.settings.levels)
            except UnavailableError:
                raise
            except EnvironmentMismatchError, ConfigDBError:
                return ()
            view = build_view(self.session, self.client, environment_id)
            sources = {source for data in view.read_nodes(view.inventory.nodes, ()) for source in data.values}
            return sources | INTERNAL_DATA_SOURCES if view.inventory.nodes else ()


@dataclass(frozen=True)
class _SyncedDocument:
    """An implementation of the ConfigDB server's ``SyncedDocument``."""

    hooks: SessionHooks
    location: DocumentLocation
    kind: Kind

    def read(self) -> dict[str, Json]:
        with _translate_errors():
            view = build_view(self.hooks.session, self.hooks.client, self.location.environment_id)
            return RawDocuments(view).read(_build_address(view, self.location), self.kind)

    def update(
        self,
        authorship: Authorship,
        check: Callable[[Document], None],
        update: Callable[[Document], dict[str, Json]],
        named: Collection[KeyPath],
    ) -> tuple[Document, list[str]]:
        def write(editor: OverrideEditor) -> RawResult:
            documents, address = RawEditor(editor), _build_address(editor, self.location)

            def check_and_update(document: Document) -> dict[str, Json]:
                check(document)
                for key in named if self.kind == OVERRIDES else ():
                    document = documents.add_parents(document, address, self.kind, key)
                return update(document)

            request = ChangeRequest(_ACTION, reason=authorship.comment, shows_values=False)
            return documents.write([RawEdit(address, self.kind, check_and_update, named)], request)

        # Without the editor's lock, the document could change while a stage is syncing the same node, and make it fail.
        with _translate_errors():
            session, environment_id = self._build_session(authorship), self.location.environment_id
            result = change_overrides(
                session, environment_id, None, write, dry_run=False, with_readers=False, check_unchanged=False
            )
        if result.errors:
            raise RetryLaterError(
                f"the document was stored, but the effective data is outdated; repeat the request: {result.errors[0]}"
            )
        return result.documents[0].after, format_warnings({**find_status_warnings(result), **result.warnings})

    def _build_session(self, authorship: Authorship) -> Session:
        session, run_id = self.hooks.session, authorship.run or generate_run_id()
        return replace(
            session,
            settings=replace(session.settings, wait=min(session.settings.wait, _MAX_LOCK_WAIT_SECONDS)),
            run_id=run_id,
            is_new_run=authorship.is_new_run,
            author=authorship.author,
            shared_client=self.hooks.client.with_author(ChangeAuthor(run=run_id, author=authorship.author)),
        )


def _build_address(view: OverrideView, location: DocumentLocation) -> DocumentAddress:
    """Return the address of a document whose location the server has already validated."""
    names_by_id = {definition_id: name for name, definition_id in view.storage.definitions.items()}
    # Find the node by its innermost level. The server ignores the values of outer levels, so their values in the URL
    # may differ from the node's.
    node_paths = (node.levels for node in view.inventory.nodes if node.levels[-1] == location.last_level)
    levels, definition_id = next(node_paths, location.levels), location.definition_id
    return DocumentAddress(location.environment_id, levels, names_by_id[definition_id], definition_id)


@contextmanager
def _translate_errors() -> Iterator[None]:
    """Convert configdb-sync errors into the corresponding request errors of the ConfigDB server."""
    try:
        yield
    except HTTPError, RequestError, StateError:
        raise
    except BusyError:
        raise RetryLaterError("a sync or another change is in progress; try again") from None
    except UnavailableError as error:
        raise RetryLaterError(error.message) from None
    except UnknownNodeError as error:
        raise MissingObjectError(str(error)) from None
    except ConfigDBSyncError as error:
        raise DataConflictError(describe_refusal(error)) from None
