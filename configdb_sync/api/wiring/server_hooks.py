"""Hooks that the ConfigDB server calls when it handles requests from other tools.

The hooks resolve node names, record writes in the history, and reapply the override rules.
"""

from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import dataclass, replace

from configdb_sync.api.wiring.override_access import open_editor
from configdb_sync.api.wiring.session import Session
from configdb_sync.basics.common.clock import generate_run_id
from configdb_sync.basics.common.names import LevelPath
from configdb_sync.configdb.client.client import ConfigDBClient
from configdb_sync.configdb.client.connect import open_client
from configdb_sync.configdb.client.model import ChangeAuthor, DocumentAddress, DocumentEdit
from configdb_sync.configdb.server.document_paths import DocumentLocation, Kind
from configdb_sync.configdb.server.errors import DataConflictError, MissingObjectError, RequestError, RetryLaterError
from configdb_sync.configdb.server.messages import Authorship
from configdb_sync.core.inventory.nodes import UnknownNodeError, is_node_id
from configdb_sync.core.overrides.parse.raw_documents import RawEditor, build_history_only_request
from configdb_sync.core.overrides.parse.raw_warnings import format_warnings
from configdb_sync.core.overrides.validate.validation import check_reason
from configdb_sync.core.overrides.view import OverrideView
from configdb_sync.errors import BusyError, ConfigDBSyncError, StateError, UnavailableError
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

    def resolve_levels(self, environment_id: int, levels: LevelPath) -> LevelPath:
        """Resolve the node name in a level path.

        As with ``config override --new-node``, a node ID is accepted even if the node has not been synced yet. Raises
        ``RequestError`` if the name cannot be resolved.
        """
        with _translate_errors(), self._open_client() as client:
            inventory = self.session.load_inventory(client, environment_id)
            name = dict(levels).get(inventory.addresses.node_level, "")
            if name.isdigit():
                node_id = name if is_node_id(name) else inventory.resolve(name).id
                # Match by ID only. Otherwise, an unsynced node with ID 7 would receive the data of a node that is named
                # "7" in the Fuel UI.
                inventory = replace(inventory, nodes=tuple(node for node in inventory.nodes if node.id == node_id))
            return inventory.resolve_levels(levels, allow_new=True)

    @contextmanager
    def track_write(self, location: DocumentLocation, kind: Kind, authorship: Authorship) -> Iterator[list[str]]:
        """Lock the environment while the ``with`` block writes a document, and then record the write.

        As with ``config override``, the write is added to the history, the rules are reapplied, and the same warnings
        are reported. Without the lock, the document could change while a stage is syncing the same node, which
        could make the stage fail. Raises ``RequestError`` on failure.
        """
        with _translate_errors(), self._lock_documents(location.environment_id, authorship) as documents:
            editor = documents.editor
            address = _build_address(editor, location)
            # Run these checks first, so that a write is rejected if it could not be recorded in the history.
            check_reason(authorship.comment)
            editor.check_writable(address.data_source)
            if editor.read_rules().holds:
                editor.storage.store_converted_holds()
            before, old_rendered = documents.read(address, kind)
            warnings: list[str] = []
            yield warnings
            try:
                after, _ = documents.read(address, kind)
                edit = DocumentEdit(address, kind, before, after)
                request = build_history_only_request(_ACTION, authorship.comment)
                edit_warnings, errors = documents.record_write(edit, old_rendered, request)
                rules_route = f"PUT /environments/{location.environment_id}/rules/NAME on the admin endpoint"
                warnings += format_warnings(edit_warnings, rules_route)
            except ConfigDBSyncError as error:
                errors = (error,)
            if errors:
                raise RetryLaterError(
                    f"the document was stored, but the effective data may be outdated until the next sync: {errors[0]}"
                )

    def find_structure_problem(self, environment_id: int) -> str | None:
        """Return the reason why a synced environment can no longer be synced, and the repair, or None."""
        try:
            with self._open_client() as client:
                check_structure(client, environment_id, self.session.settings.levels)
        except ConfigDBSyncError as error:
            return str(error)
        return None

    @contextmanager
    def _lock_documents(self, environment_id: int, authorship: Authorship) -> Iterator[RawEditor]:
        settings = replace(self.session.settings, wait=min(self.session.settings.wait, _MAX_LOCK_WAIT_SECONDS))
        session = replace(
            self.session,
            settings=settings,
            run_id=authorship.run or generate_run_id(),
            is_new_run=authorship.is_new_run,
            author=authorship.author,
        )
        with (
            self._open_client(ChangeAuthor(run=session.run_id, author=session.author)) as client,
            open_editor(replace(session, shared_client=client), environment_id) as editor,
        ):
            yield RawEditor(editor)

    def _open_client(self, author: ChangeAuthor | None = None) -> ConfigDBClient:
        return open_client(InProcessTransport(self.application), author=author, policy=NO_RETRIES)


def _build_address(view: OverrideView, location: DocumentLocation) -> DocumentAddress:
    """Return the address of a document whose location the server has already validated."""
    names_by_id = {definition_id: name for name, definition_id in view.storage.definitions.items()}
    # Find the node by its innermost level. The server ignores the values of outer levels, so their values in the URL
    # may differ from the node's.
    node_paths = (node.levels for node in view.inventory.nodes if node.levels[-1] == location.last_level)
    levels, definition_id = next(node_paths, location.levels), location.definition_id
    is_innermost = len(levels) == len(view.inventory.addresses.levels)
    return DocumentAddress(
        location.environment_id, levels, names_by_id[definition_id], definition_id, innermost=is_innermost
    )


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
        raise DataConflictError(str(error)) from None
