"""The ConfigDB client, which works with the embedded server and both tuning-box versions.

In the ConfigDB API, a data source is called a *definition*, and a *component* is a named group of definitions.

In addition to its documented errors, every method can raise the errors of ``ApiSession.call``. If a write's response is
lost, the client checks whether the write succeeded.
"""

import copy
import json
import threading
from collections.abc import Callable, Collection, Iterable, Sequence
from contextlib import AbstractContextManager
from functools import partial, partialmethod
from typing import Self
from urllib.parse import urlencode

import msgspec
from cachetools import LRUCache

from configdb_sync.basics.common import jsonvalues
from configdb_sync.basics.common.blocks import SharedDocuments
from configdb_sync.basics.common.jsonvalues import Document, Json
from configdb_sync.basics.common.names import HISTORY_DATA_SOURCE, MAX_NAME_LENGTH, LevelPath, format_level_path
from configdb_sync.configdb.client import api_paths, level_merge
from configdb_sync.configdb.client.connection import BaseClient
from configdb_sync.configdb.client.model import (
    OVERRIDES,
    UNREADABLE_BLOCK,
    VALUES,
    BatchIndex,
    ChangeAuthor,
    Component,
    Definition,
    DocumentBatch,
    DocumentVersion,
    EnvironmentBody,
    Etags,
    EtagsByDefinition,
    HierarchyLevel,
    LookupResult,
    OverrideSummary,
    Revision,
    RevisionResponse,
    StoredEnvironment,
    TaggedDocument,
)
from configdb_sync.errors import (
    ConcurrentChangeError,
    ConfigDBError,
    ConflictError,
    ConnectionLostError,
    DocumentError,
    NotFoundError,
    SettingsError,
    UnexpectedResponseError,
    UnknownNameError,
    UnsupportedError,
)
from configdb_sync.infrastructure.http import json_bodies
from configdb_sync.infrastructure.http.session import ApiCall, ApiSession

_MAX_PATCH_ATTEMPTS = 5
_MAX_WRITTEN_DOCUMENTS = 8


class ConfigDBClient(BaseClient, AbstractContextManager["ConfigDBClient"]):
    """A thread-safe client for one ConfigDB server.

    Do not modify the values inside a returned document, because they may be shared with other documents.
    """

    def __init__(self, session: ApiSession) -> None:
        super().__init__(session)
        self._documents = SharedDocuments()
        # The rules and the ledgers are read again right after they are written. Each read still asks the server.
        self._written: LRUCache[str, TaggedDocument] = LRUCache(_MAX_WRITTEN_DOCUMENTS)
        self._written_lock = threading.Lock()

    def __exit__(self, *_: object) -> None:
        self.close()

    def with_author(self, author: ChangeAuthor) -> Self:
        """Return a client for another author, which shares the connections and caches. Do not close it."""
        client = copy.copy(self)
        client._session = self._session.with_write_headers(api_paths.build_author_headers(author))  # noqa: SLF001
        return client

    # Components, definitions and environments

    def list_components(self) -> list[Component]:
        """Return all components with their data source definitions."""
        return self._get("/components", list[Component])

    def create_component(self, name: str, data_sources: Sequence[str]) -> Component:
        """Create a component with one definition for each data source, and return it.

        If a component with this name already exists, it is returned unchanged, even if its definitions differ. Raises
        ``SettingsError`` for invalid or duplicate names.
        """
        for new_name in (name, *data_sources):
            _validate_name(new_name)
        if len(set(data_sources)) != len(data_sources):
            raise SettingsError(f"component {name} lists a data source twice", hint="remove the duplicate")
        definitions = [{"name": data_source, "content": None} for data_source in data_sources]
        return self._create(
            "/components",
            {"name": name, "resource_definitions": definitions},
            lambda body: json_bodies.convert_body(body, Component),
            lambda: next((component for component in self.list_components() if component.name == name), None),
        )

    def delete_empty_component(self, component_id: int) -> bool:
        """Delete a component if it does not contain any data source definitions.

        Returns:
            True if the component was deleted or did not exist, and False if it is not empty.

        Raises:
            UnsupportedError: The server cannot check and delete atomically, so definitions that are added concurrently
                could be lost.
        """
        if not self.get_capabilities().supports_empty_component_deletion:
            raise UnsupportedError(
                f"cannot delete component {component_id} safely: {self.base_url} would delete it even if it has data",
                hint="leave the component in place; an unused component is harmless",
            )
        try:
            self._delete(f"/components/{component_id}/empty")
        except ConflictError:
            return False
        return True

    def get_definitions(
        self,
        environment: StoredEnvironment,
        components: Sequence[Component] | None = None,
        *,
        include_history: bool = False,
    ) -> dict[str, Definition]:
        """Return an environment's data source definitions by name.

        This method can also write to the server. tuning-box 0.1.0 cannot add a data source to an existing environment,
        so configdb-sync stores each new data source in a component (a group of definitions) outside the environment. If
        the server has since been upgraded, this method adds those components to the environment.

        Args:
            components: The result of ``list_components``, if it is available. Passing it saves a request.
            include_history: Also return the internal data source that holds the environment's older changes.

        Raises:
            ConfigDBError: Two definitions have the same name, which makes every request by that name fail.
        """
        if components is None:
            components = self.list_components()
        components_by_id = {component.id: component for component in components}
        definitions_by_name: dict[str, Definition] = {}
        extra_ids = [component.id for component in components if environment.has_extra_component(component)]
        self._attach_extra_components(environment, extra_ids)
        for component_id in (*environment.components, *extra_ids):
            if component_id not in components_by_id:
                raise UnexpectedResponseError(
                    f"environment {environment.id} has component {component_id}, which {self.base_url} does not list"
                )
            for definition in components_by_id[component_id].definitions:
                first_definition = definitions_by_name.setdefault(definition.name, definition)
                if first_definition.id != definition.id:
                    raise ConfigDBError(
                        f"data source {definition.name} is defined twice in environment {environment.id}: "
                        f"definitions {first_definition.id} (component {first_definition.component_id}) and "
                        f"{definition.id} (component {definition.component_id})",
                        hint="remove one of the two definitions from the environment",
                        data_source=definition.name,
                    )
        if not include_history:
            definitions_by_name.pop(HISTORY_DATA_SOURCE, None)
        return definitions_by_name

    def _attach_extra_components(self, environment: StoredEnvironment, component_ids: Sequence[int]) -> None:
        """Attach the given components to the environment, if the server supports updates.

        Unlike tuning-box 0.1.0, servers that support updates reject even reads of an unattached component's documents.
        """
        for component_id in component_ids:
            if component_id not in environment.components and self.get_capabilities().supports_updates:
                self.attach_component(environment, component_id)

    def add_definition(self, component_id: int, name: str) -> Definition:
        """Add a data source definition to a component, and return the definition.

        If the component already contains a definition with this name, the existing definition is returned. Requires the
        ``supports_updates`` capability.
        """
        _validate_name(name)
        self._require_updates(f"add data source {name} to component {component_id}")

        def find_oldest_definition() -> Definition | None:
            component = next((candidate for candidate in self.list_components() if candidate.id == component_id), None)
            if component is None:
                raise NotFoundError(f"component {component_id} does not exist at {self.base_url}")
            return next((definition for definition in component.definitions if definition.name == name), None)

        if existing_definition := find_oldest_definition():
            return existing_definition
        new_definition = self._create(
            "/resource_definitions",
            {"name": name, "component_id": component_id, "content": None},
            lambda body: json_bodies.convert_body(body, Definition),
            find_oldest_definition,
        )
        # The server allows duplicate names. If another client added the same name concurrently, keep the older
        # definition.
        oldest_definition = find_oldest_definition()
        if oldest_definition is None or oldest_definition.id == new_definition.id:
            return new_definition
        self._delete(f"/resource_definitions/{new_definition.id}", idempotent=False)
        return oldest_definition

    def move_definition(self, definition_id: int, component_id: int) -> None:
        """Move a data source definition and its values to another component.

        The operation is idempotent, and requires the ``supports_updates`` capability.

        Raises:
            NotFoundError: The definition does not exist.
            ConflictError: The component already contains a definition with the same name.
        """
        self._require_updates(f"move definition {definition_id} to component {component_id}")
        body = json_bodies.encode({"component_id": component_id})
        self._call(ApiCall("PATCH", f"/resource_definitions/{definition_id}", body, idempotent=True))

    def delete_definition(self, definition_id: int) -> None:
        """Delete a data source definition and its values in all environments.

        A missing definition is not an error. Requires the ``supports_updates`` capability.
        """
        self._require_updates(f"delete definition {definition_id}")
        self._delete(f"/resource_definitions/{definition_id}")

    def list_environments(self) -> list[StoredEnvironment]:
        """Return all environments."""
        return [body.to_environment() for body in self._get("/environments", list[EnvironmentBody])]

    def list_fuel_environment_ids(self) -> set[int]:
        """Return the IDs of all environments in ConfigDB except 0, which Fuel never uses as an ID."""
        return {environment.id for environment in self.list_environments() if environment.id > 0}

    def create_environment(
        self, env_id: int, component_ids: Sequence[int], level_names: Sequence[str]
    ) -> StoredEnvironment:
        """Create an environment and return it.

        Raises ``ConflictError`` if it already exists with different components or levels.
        """
        for level in level_names:
            api_paths.quote_segment(level, "the level")
        environment = self._create(
            "/environments",
            {"id": env_id, "components": list(component_ids), "hierarchy_levels": list(level_names)},
            lambda body: json_bodies.convert_body(body, EnvironmentBody).to_environment(is_new=True),
            lambda: self.get_environment(env_id),
        )
        has_same_components = set(environment.components) == set(component_ids)
        if environment.id != env_id or not has_same_components or not self.has_levels(environment, level_names):
            raise ConcurrentChangeError(
                f"environment {env_id} already exists with components {list(environment.components)} and levels "
                f"{list(environment.levels)}, not {list(component_ids)} and {list(level_names)}",
                hint="another process created the environment at the same time; try again",
            )
        return environment

    def has_levels(self, environment: StoredEnvironment, level_names: Sequence[str]) -> bool:
        """Return whether an environment's hierarchy consists of exactly the levels in ``level_names``.

        Some servers do not preserve the order of levels. On those servers, the order is not compared.
        """
        if self.get_capabilities().preserves_level_order:
            return environment.levels == tuple(level_names)
        return sorted(environment.levels) == sorted(level_names)

    def attach_component(self, environment: StoredEnvironment, component_id: int) -> StoredEnvironment:
        """Add a component to an environment and return the updated environment. Requires ``supports_updates``.

        Components that other clients add at the same time are preserved.
        """
        action = f"add component {component_id} to environment {environment.id}"
        self._require_updates(action)

        def build_patch(current: StoredEnvironment) -> dict[str, Json] | None:
            return None if component_id in current.components else {"components": [*current.components, component_id]}

        return self._patch_environment(environment.id, build_patch, action)

    def extend_levels(self, environment: StoredEnvironment, level_names: Sequence[str]) -> StoredEnvironment:
        """Extend an environment's hierarchy to ``level_names`` and return the updated environment.

        Requires the ``supports_updates`` capability.

        Raises ``ConflictError`` unless ``level_names`` starts with the existing levels, because removing a level would
        delete its documents.
        """
        action = f"change the levels of environment {environment.id} to {list(level_names)}"
        self._require_updates(action)
        for level in level_names:
            api_paths.quote_segment(level, "the level")

        def build_patch(current: StoredEnvironment) -> dict[str, Json] | None:
            if current.levels != tuple(level_names[: len(current.levels)]):
                raise ConflictError(
                    f"cannot {action}: the list must start with the existing levels {list(current.levels)}"
                )
            return None if len(current.levels) == len(level_names) else {"hierarchy_levels": list(level_names)}

        return self._patch_environment(environment.id, build_patch, action)

    def list_level_values(self, env_id: int, level_name: str) -> tuple[str, ...]:
        """Return the values of a hierarchy level, such as the node IDs for ``nodes``.

        Raises ``UnsupportedError`` if the server lacks the ``supports_level_listing`` capability.
        """
        capabilities = self.get_capabilities()
        if not capabilities.supports_level_listing:
            raise UnsupportedError(
                f"cannot list the nodes of environment {env_id}: {self.base_url} is {capabilities.server_name},"
                " which does not support listing them",
                hint="use the embedded server or a newer tuning-box",
            )
        segment = api_paths.quote_segment(level_name, "the level")
        path = f"{api_paths.build_environment_path(env_id)}/hierarchy_levels/{segment}"
        return self._get(path, HierarchyLevel).values

    # Documents: values and overrides

    def get_values(self, env_id: int, levels: LevelPath, definition_id: int) -> dict[str, Json]:
        """Return the values document at a level, or ``{}`` if none was written."""
        document, _ = self.get_with_etag(env_id, levels, definition_id, VALUES)
        return document

    def get_overrides(self, env_id: int, levels: LevelPath, definition_id: int) -> dict[str, Json]:
        """Return the overrides document at a level, or ``{}`` if none was written."""
        document, _ = self.get_with_etag(env_id, levels, definition_id, OVERRIDES)
        return document

    def get_effective(self, env_id: int, levels: LevelPath, definition_id: int) -> dict[str, Json]:
        """Return the server's merge of all values and overrides from the root down to a level."""
        document, _ = self.get_with_etag(env_id, levels, definition_id, "values?effective")
        return document

    def get_with_etag(
        self, env_id: int, levels: LevelPath, definition_id: int, kind: str
    ) -> tuple[dict[str, Json], str | None]:
        """Return a document and its ETag, if the server sends one. ``kind`` is ``VALUES`` or ``OVERRIDES``."""
        path = api_paths.build_document_path(env_id, levels, definition_id, kind)
        with self._written_lock:
            known = self._written.get(path)
        with self._explain_missing_names(env_id, levels, definition_id):
            return self._get_document(path, partial(self._load_document, definition_id, kind), known)

    def get_documents(self, env_id: int, paths: Iterable[LevelPath], kinds: Collection[str]) -> DocumentBatch:
        """Return the documents at several levels with one request, except for the root's internal documents.

        The result is empty if the server has no batches or rejects the request. Single requests then tell why.
        """
        if not self.get_capabilities().supports_etags:
            return {}
        select: Json = {"levels": sorted(path[-1] if path else ("", "") for path in paths), "kinds": list(kinds)}
        path = f"{api_paths.build_environment_path(env_id)}/documents?{urlencode({'select': jsonvalues.dumps(select)})}"
        call = ApiCall("GET", path, idempotent=True, accept=frozenset({400, 403, 404, 414}))
        response = self._call(call)
        return self._session.parse_response(call, response, dict, self._load_batch) if response.status == 200 else {}

    def _load_batch(self, body: bytes) -> DocumentBatch:
        first_line, *lines = body.removesuffix(b"\n").split(b"\n")
        index, members = msgspec.json.decode(first_line, type=BatchIndex), list(map(self._documents.load_member, lines))
        try:
            return {
                ((level,) if any(level) else (), definition_id, kind): TaggedDocument(
                    dict(map(members.__getitem__, positions)), f'"{digest}"'
                )
                for level, definition_id, kind, digest, positions in index
            }
        except LookupError:
            raise ValueError("the body is incomplete") from None

    def _load_document(self, definition_id: int, kind: str, body: bytes) -> Json:
        try:
            return self._documents.loads((definition_id, kind), body)
        except ValueError:
            # tuning-box stores whatever Python can parse, and one tool's block must not make the others unreadable.
            if kind == VALUES or self.keeps_versions or not isinstance(document := json.loads(body), dict):
                raise
            return {key: _replace_if_unreadable(block) for key, block in document.items()}

    def hash_document(self, document: Document) -> str:
        """Hash a document like ``jsonvalues.hash_document``, reusing cached digests of identical blocks."""
        return self._documents.hash_document(document)

    def put_document(
        self,
        env_id: int,
        levels: LevelPath,
        definition_id: int,
        document: dict[str, Json] | bytes,
        *,
        kind: str,
        if_match: str | None = None,
        comment: str | None = None,
    ) -> None:
        """Replace a document at a level.

        Args:
            document: A JSON object, or its encoded text. Anything else raises ``DocumentError``.
            kind: ``VALUES`` or ``OVERRIDES``.
            if_match: The expected ETag. If the stored document's ETag differs, ``PreconditionError`` is raised.
            comment: Recorded in the server's history, unless the client's ``ChangeAuthor`` has a comment.
        """
        body = document if isinstance(document, bytes) else json_bodies.encode(document)
        if not body.startswith(b"{") or not body.endswith(b"}"):
            raise DocumentError("a ConfigDB document must be a JSON object")

        def is_stored() -> bool:
            # The write may have succeeded even though its response was lost.
            try:
                stored_document, _ = self.get_with_etag(env_id, levels, definition_id, kind)
                return jsonvalues.is_json_equal(stored_document, jsonvalues.loads(body))
            except ConfigDBError, ValueError:
                return False

        headers = {} if if_match is None else {"If-Match": if_match}
        call = ApiCall(
            "PUT",
            api_paths.build_document_path(env_id, levels, definition_id, kind),
            body,
            headers={**headers, **api_paths.build_author_headers(ChangeAuthor(comment=comment))},
            idempotent=True,
            retry_on_conflict=True,
            is_applied=is_stored,
            confidential=True,
        )
        with self._explain_missing_names(env_id, levels, definition_id):
            etag = self._call(call).headers.get("etag")
        if etag is not None and if_match is not None and kind == OVERRIDES and isinstance(document, dict):
            with self._written_lock:
                self._written[call.path] = TaggedDocument(dict(document), etag)

    put_values = partialmethod(put_document, kind=VALUES)
    put_overrides = partialmethod(put_document, kind=OVERRIDES)

    def lookup(self, env_id: int, levels: LevelPath, definition_id: int) -> LookupResult:
        """Return each top-level key's effective value and the level that supplies it (``/`` or ``/nodes/46/``)."""
        if self.get_capabilities().supports_lookup:
            path = api_paths.build_document_path(env_id, levels, definition_id, "values?effective&show_lookup")
            with self._explain_missing_names(env_id, levels, definition_id):
                return self._get(path, LookupResult, retry_on_conflict=True)
        return level_merge.merge_with_origins(
            (
                format_level_path(level_path),
                self.get_values(env_id, level_path, definition_id),
                self.get_overrides(env_id, level_path, definition_id),
            )
            for level_path in level_merge.list_merged_levels(levels)
        )

    def get_etags(self, env_id: int, levels: LevelPath) -> dict[int, Etags] | None:
        """Return the digests of all documents at a level, keyed by definition ID.

        Returns None if the server cannot list digests.
        """
        if not self.get_capabilities().supports_etags:
            return None
        path = f"{api_paths.build_environment_path(env_id)}/{api_paths.build_level_path(levels)}etags"
        with self._explain_missing_names(env_id, levels, None):
            return self._get(path, EtagsByDefinition)

    def get_revision(self, env_id: int, run_id: str | None = None, since: int = 0) -> Revision | None:
        """Return an environment's revision, which counts the writes to its documents.

        A sync can pass ``run_id`` and ``since`` to tell its own writes from those of other clients.

        Args:
            run_id: The ID of a sync run. The number of writes that this run made is returned in
                ``Revision.own_writes``.
            since: The ID of the write after which ``own_writes`` starts counting. Pass ``last_write`` from an earlier
                result.

        Returns:
            The revision, or None if the environment does not exist or the server, such as tuning-box, has no revisions.
        """
        query = "" if run_id is None else "?" + urlencode({"run": run_id, "since": since})
        return self._fetch_revision(env_id, Revision, query)

    def get_definition_revisions(self, env_id: int) -> dict[int, str] | None:
        """Return a revision string for each data source, keyed by definition ID.

        The string changes whenever any of the data source's documents changes. Data sources without documents are
        omitted. Returns None if the environment does not exist or the server, such as tuning-box, does not provide
        revisions.
        """
        revisions = self._fetch_revision(env_id, RevisionResponse)
        return None if revisions is None else revisions.definitions

    def get_values_revision(self, env_id: int) -> str | None:
        """Return a string that changes whenever values are written, or None like ``get_definition_revisions``."""
        revisions = self._fetch_revision(env_id, RevisionResponse)
        return None if revisions is None else revisions.values

    def _fetch_revision[T](self, env_id: int, response_type: type[T], query: str = "") -> T | None:
        if not self.keeps_versions:
            return None
        try:
            return self._get(f"{api_paths.build_environment_path(env_id)}/revision{query}", response_type)
        except NotFoundError:
            return None

    # History. These methods raise UnsupportedError unless the server keeps versions.

    @property
    def keeps_versions(self) -> bool:
        """Whether the server stores earlier versions of documents (the ``supports_history`` capability)."""
        return self.get_capabilities().supports_history

    def list_versions(self, env_id: int, levels: LevelPath, definition_id: int, kind: str) -> list[DocumentVersion]:
        """Return the stored versions of a document, newest first. ``kind`` is ``VALUES`` or ``OVERRIDES``."""
        self._require_history()
        path = f"{api_paths.build_document_path(env_id, levels, definition_id, kind)}/history"
        with self._explain_missing_names(env_id, levels, definition_id):
            return self._get(path, list[DocumentVersion])

    def get_version(
        self, env_id: int, levels: LevelPath, definition_id: int, kind: str, version_number: int
    ) -> dict[str, Json]:
        """Return one version of a document. Raises ``NotFoundError`` if the server does not have it."""
        self._require_history()
        path = f"{api_paths.build_document_path(env_id, levels, definition_id, kind)}?version={version_number}"
        document, _ = self._get_document(path, jsonvalues.loads)
        return document

    def delete_versions(self, env_id: int, levels: LevelPath, definition_id: int, kind: str, last_number: int) -> None:
        """Delete an earlier version of a document, and all versions before it."""
        path = f"{api_paths.build_document_path(env_id, levels, definition_id, kind)}/history"
        self._delete(f"{path}/{last_number}")
        # A server of an earlier release also answers 404.
        if any(version.number <= last_number for version in self._get(path, list[DocumentVersion])):
            raise UnsupportedError("ConfigDB cannot delete earlier versions", hint="upgrade its server, and try again")

    def list_overrides(self, env_id: int) -> list[OverrideSummary]:
        """Return the level, author and time of every non-empty overrides document of an environment."""
        self._require_history()
        try:
            return self._get(f"{api_paths.build_environment_path(env_id)}/overrides", list[OverrideSummary])
        except NotFoundError as error:
            raise UnknownNameError(
                f"environment {env_id} does not exist", hint="check --env and --configdb", request_id=error.request_id
            ) from None

    def _delete(self, path: str, *, idempotent: bool = True) -> None:
        """Send a DELETE request. It is not an error if the object does not exist."""
        self._call(ApiCall("DELETE", path, idempotent=idempotent, accept=frozenset({404})))

    def _patch_environment(
        self, env_id: int, build_patch: Callable[[StoredEnvironment], dict[str, Json] | None], action: str
    ) -> StoredEnvironment:
        """Read and patch an environment repeatedly, until ``build_patch`` returns None to indicate that it is done.

        PATCH replaces whole lists, so a concurrent writer can undo the change. Reading the environment again detects
        this.
        """
        for _ in range(_MAX_PATCH_ATTEMPTS):
            current = self.get_environment(env_id)
            if current is None:
                raise NotFoundError(f"environment {env_id} no longer exists at {self.base_url}")
            body = build_patch(current)
            if body is None:
                return current
            try:
                self._call(ApiCall("PATCH", api_paths.build_environment_path(env_id), json_bodies.encode(body)))
            except ConnectionLostError, ConflictError:
                continue
        raise ConcurrentChangeError(f"cannot {action}: other clients keep changing the environment")


def _validate_name(name: str) -> None:
    if not name or len(name) > MAX_NAME_LENGTH or "\0" in name:
        raise SettingsError(
            f"{name[:60]!r} is not a valid name", hint=f"use 1 to {MAX_NAME_LENGTH} characters, excluding NUL"
        )


def _replace_if_unreadable(block: Json) -> Json:
    try:
        return jsonvalues.loads(json.dumps([block]))[0]
    except ValueError:
        return UNREADABLE_BLOCK
