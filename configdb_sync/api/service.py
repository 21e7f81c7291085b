"""The internal API that the tenant service and the status page use.

Requests share one ConfigDB client. Each change is recorded with the HTTP caller as its author.
"""

from collections.abc import Callable, Collection, Iterable, Iterator, Mapping, Sequence
from contextlib import AbstractContextManager, ExitStack, closing, contextmanager
from dataclasses import dataclass, field, replace
from functools import cached_property, partial

from configdb_sync.api.environment import Environment
from configdb_sync.api.wiring.option_inspection import change_overrides
from configdb_sync.api.wiring.override_access import lock_for_writing, open_view, start_finishing_changes
from configdb_sync.api.wiring.queries import open_stored_nodes
from configdb_sync.api.wiring.readers import load_reader_map
from configdb_sync.api.wiring.session import Session
from configdb_sync.basics.common.jsonvalues import Document
from configdb_sync.basics.common.masking import Masker, erase_digests
from configdb_sync.basics.common.names import LevelPath
from configdb_sync.basics.common.versioned_cache import VersionedCache
from configdb_sync.basics.hiera.keys import KeyPath
from configdb_sync.basics.hiera.lookup import MergeStrategy
from configdb_sync.configdb.client import changes
from configdb_sync.configdb.client.client import ConfigDBClient
from configdb_sync.configdb.client.model import VALUES, ChangeAuthor, DocumentAddress, OverrideSummary
from configdb_sync.core.inventory.nodes import Inventory, Node
from configdb_sync.core.inventory.selection import Selection
from configdb_sync.core.overrides.model.rule_set import NO_RULES, RuleSet
from configdb_sync.core.overrides.model.rules import Rule, Target
from configdb_sync.core.overrides.model.tenant_secrets import SecretScan, TenantSecrets, read_plugin_blocks
from configdb_sync.core.overrides.parse.file import OverridesFile
from configdb_sync.core.overrides.parse.file_apply import ApplyOptions, apply_overrides_file
from configdb_sync.core.overrides.parse.raw_documents import RawDocuments
from configdb_sync.core.overrides.report.managed_rules import (
    ManagedRules,
    compute_version,
    group_by_manager,
    list_known_rules,
)
from configdb_sync.core.overrides.report.results import ApplyResult, OverrideStatus
from configdb_sync.core.overrides.store.storage import OverrideStorage, check_rules_exist
from configdb_sync.core.overrides.tracking.states import KeyState
from configdb_sync.core.overrides.validate.option_warning_cache import read_name_problems
from configdb_sync.core.overrides.validate.ownership import Ownership
from configdb_sync.core.overrides.view import OverrideView
from configdb_sync.core.queries.explanation import Explanation
from configdb_sync.core.queries.node_values import NodeValuesPage, VisibleSources
from configdb_sync.core.queries.results import SearchResult
from configdb_sync.core.queries.search import KeyMatch, Pattern
from configdb_sync.core.readers.model import ReaderMap
from configdb_sync.errors import ConfigDBSyncError, UnknownNameError
from configdb_sync.infrastructure.store.records import load_added_keys
from configdb_sync.infrastructure.store.removed_nodes import RemovedNodeStore
from configdb_sync.infrastructure.store.runs import RunStore
from configdb_sync.infrastructure.store.sync_states import read_matrix_version
from configdb_sync.infrastructure.store.tracked_nodes import TrackedNodeStore
from configdb_sync.operations.status.parameters import LookupQuery

_MAX_CACHED_RESULTS = 1000
_MAX_LOCK_WAIT_SECONDS = 5.0
_MAX_MATCHES = 100_000
"""The maximum number of matches in one search, which limits memory use. A key counts once per node."""


@dataclass(frozen=True)
class ServiceApi:
    """Thread-safe access to ConfigDB documents, for the tenant service and for status reports.

    The methods raise ``ConfigDBError`` on failure. If the stored rules cannot be read, the methods raise the subclass
    ``DamagedRulesError``. They cannot continue without the rules, which determine the values to mask.

    The expensive results are cached until the environment changes, so callers must not modify a result.
    """

    session: Session
    get_client: Callable[[], ConfigDBClient]
    _cache: VersionedCache = field(
        default_factory=lambda: VersionedCache(_MAX_CACHED_RESULTS), repr=False, compare=False
    )
    _pinned_versions: dict[int, object] | None = field(default=None, repr=False, compare=False)

    def pin_versions(self) -> ServiceApi:
        """Return a copy for one read-only request or command, which checks each environment for changes only once."""
        return replace(self, _pinned_versions={})

    def _read_data_version(self, environment_id: int) -> object:
        """Return a value that changes with ConfigDB, the syncs and the tracked keys. It reads no node."""
        versions = {} if self._pinned_versions is None else self._pinned_versions
        if environment_id not in versions:
            try:
                client = self.get_client()
                environment = changes.require_environment(client, environment_id)
                revisions = client.get_definition_revisions(environment_id)
                with closing(self.session.open_database()) as database:
                    versions[environment_id] = (
                        # If the server does not count writes, anything may have changed.
                        object() if revisions is None else revisions,
                        environment,
                        client.get_definitions(environment),
                        read_matrix_version(database, RunStore(database, self.session.clock), environment_id),
                        TrackedNodeStore(database, environment_id).read_stamp(),
                    )
            except ConfigDBSyncError as error:
                versions[environment_id] = error  # A request must not wait twice for a server that is down.
        if isinstance(version := versions[environment_id], ConfigDBSyncError):
            raise version
        return version

    def read_version(self, environment_id: int) -> object:
        """Return a value that changes whenever an environment's data or the states of its overrides may change."""
        version, now = self._read_data_version(environment_id), self.session.clock.now()
        expired = [rule.is_expired(now) for rule in self.read_rules(environment_id).rules]
        return version, expired, read_name_problems(self.session.state.get_option_cache_file(environment_id))

    def _cached[T](self, environment_id: int, name: str, compute: Callable[[], T], version: object = None) -> T:
        """Return ``compute()``, or its last result if ``version``, by default the data's version, is the same."""
        version = version or self._read_data_version(environment_id)
        return self._cache.get_or_compute((environment_id, name), version, compute)

    @cached_property
    def _masker(self) -> Masker:
        return self.session.masker

    def environment(self, environment_id: int) -> Environment:
        """Return an ``Environment`` that reads through the shared ConfigDB client."""
        inventory = self.load_inventory(environment_id)
        session = replace(self.session, shared_client=self.get_client(), shared_inventory=inventory)
        return Environment(environment_id, session)

    def _open_storage(self, environment_id: int) -> OverrideStorage:
        return replace(OverrideStorage.open(self.get_client(), environment_id), clock=self.session.clock)

    def read_rules(self, environment_id: int) -> RuleSet:
        """Return the stored rules."""
        return self._cached(environment_id, "rules", lambda: self._open_storage(environment_id).read_rules())

    def open_view(self, environment_id: int) -> AbstractContextManager[OverrideView]:
        """Return read access to an environment's overrides."""
        return open_view(self.environment(environment_id).session, environment_id)

    def resolve(self, address: DocumentAddress) -> DocumentAddress:
        """Resolve the node name in an address. Raises ``SettingsError`` if it is unknown or ambiguous."""
        if not address.levels:
            return address
        with self.open_view(address.env) as view:
            if not dict(address.levels).keys() <= set(
                changes.require_environment(self.get_client(), address.env).levels
            ):
                raise UnknownNameError(f"environment {address.env} has no such level")
            return replace(address, levels=RawDocuments(view).resolve_levels(address.levels))

    def _read_current_version(self, environment_id: int) -> object:
        """Return the version for a masker. It is never pinned, because a rule may hide a value that was just read."""
        return self.get_client().get_definition_revisions(environment_id) or object()

    def _load_rules_masker(self, environment_id: int, levels: LevelPath) -> Masker:
        """Return a masker that knows the rules but no document. The maskers derived from it share their work."""

        def load() -> tuple[Masker, int]:
            storage = self._open_storage(environment_id)
            rule_set = storage.read_rules()
            return storage.load_masker(self.session.masker, rule_set), rule_set.revision

        masker, revision = self._cached(environment_id, "masker", load, self._read_current_version(environment_id))
        if not revision:
            check_rules_exist(NO_RULES, self._open_storage(environment_id).read_ledger(levels))
        return masker

    def load_masker(self, environment_id: int, levels: LevelPath) -> Masker:
        """Return a masker that hides the secrets stored in the documents at a level."""

        def load() -> Masker:
            documents = (document for *_, document in self._open_storage(environment_id).iter_documents([levels]))
            return self._load_rules_masker(environment_id, levels).with_secrets_in(documents)

        return self._cached(
            environment_id, "level's masker", load, (self._read_current_version(environment_id), levels)
        )

    def list_overrides(
        self, environment_id: int, *, expiring: str | None = None, node: str | None = None
    ) -> Sequence[OverrideStatus]:
        """Return the rules and raw overrides with their states. Pass a node ID as ``node`` to filter by node."""
        version = self.read_version(environment_id), node
        read = partial(self.environment(environment_id).overrides.list, node=node, expiring=expiring, refresh=False)
        if expiring:
            return read()
        return self._cached(environment_id, "overrides" if node is None else "node's overrides", read, version)

    def list_node_rules(self, environment_id: int, node: Node) -> Sequence[Rule]:
        """Return the rules and raw overrides for a node, including other tools' edits. This computes no states."""
        with self.open_view(environment_id) as view:
            rules = view.adopt(self.read_rules(environment_id), [node.levels]).rule_set.rules
        return [shown for rule in rules if rule.scope.matches(node) for shown in rule.shown]

    def list_override_documents(self, environment_id: int) -> Sequence[OverrideSummary] | None:
        """Return the non-empty override documents, or None if the server cannot list them."""
        client = self.get_client()
        if not client.keeps_versions:
            return None
        return self._cached(environment_id, "override documents", partial(client.list_overrides, environment_id))

    def list_key_states(self, environment_id: int, keys: Collection[str] | None = None) -> Sequence[KeyState]:
        """Return the state of each key that is or was overridden, on each node. See ``OverrideView``."""
        with self.open_view(environment_id) as view:
            return view.list_key_states(keys=keys)

    def load_inventory(self, environment_id: int) -> Inventory:
        """Return an environment's nodes."""
        load = partial(self.session.load_inventory, self.get_client(), environment_id)
        return self._cached(environment_id, "inventory", load)

    def find(self, environment_id: int, pattern: Pattern) -> SearchResult[KeyMatch]:
        """Search all nodes for keys that match a pattern.

        Matches that depend on the value of a secret are omitted, so that a search cannot be used to guess secrets.
        """
        with open_stored_nodes(self.environment(environment_id).session, environment_id, Selection()) as nodes:
            result = nodes.find(pattern, max_matches=_MAX_MATCHES)
        return replace(result, matches=tuple(match for match in result.matches if not pattern.probes_secret(match)))

    def explain(self, environment_id: int, query: LookupQuery) -> Explanation:
        """Look up a key on a node, and return where its value comes from."""
        env = self.environment(environment_id)
        # A web request must not run commands on a node.
        explanation = env.lookup(
            query.key, node=query.node, merge=query.merge, explain=True, ask_nodes=False
        ).explanation
        assert explanation is not None
        return explanation

    def read_revisions(self, environment_id: int) -> dict[int, str]:
        """Return a revision string for each data source of an environment, keyed by resource definition ID.

        The revision changes when the data source's data changes.
        """
        client = self.get_client()
        revisions = client.get_definition_revisions(environment_id)
        if revisions is not None:
            return revisions
        # This server does not track revisions, so derive a revision from the history and the last sync run. That covers
        # every write by configdb-sync, but not writes by other tools.
        try:
            storage = OverrideStorage.open(client, environment_id)
        except UnknownNameError:
            return {}
        with closing(self.session.open_database()) as database:
            last_runs = RunStore(database, self.session.clock).list_recent(environment_id, 1)
        # A sync is recorded before it writes any data, so the revision must change again when the sync ends.
        revision = ".".join([str(storage.read_rules().revision), *(f"{run.id}.{run.outcome}" for run in last_runs)])
        return dict.fromkeys(storage.definitions.values(), revision)

    @contextmanager
    def lock_environments(self, environment_ids: Collection[int]) -> Iterator[None]:
        """Lock the given environments against syncs and all other data changes.

        Raises ``BusyError`` if a lock cannot be acquired in time.
        """
        session = self._limit_lock_wait()
        with ExitStack() as stack:
            # A fixed order prevents deadlocks.
            for environment_id in sorted(environment_ids):
                stack.enter_context(lock_for_writing(session, environment_id))
            yield

    def read_effective(self, address: DocumentAddress) -> Document:
        """Return a document's effective data, masking the values of rules that are marked as ``sensitive``.

        Other secrets are not masked. Use ``read_masked_effective`` to mask all secrets.
        """
        effective = self.get_client().get_effective(address.env, address.levels, address.definition)
        # The caller is allowed to read stored secrets, so they are not loaded into this masker.
        masker = self._load_rules_masker(address.env, address.levels)
        masked_document: Document = masker.mask_sensitive((), effective)
        return masked_document

    def read_masked_effective(self, address: DocumentAddress) -> Document:
        """Return a document's effective data as a tenant may see it, with all secrets masked.

        Every secret is replaced with the same placeholder. A value is also masked if it repeats a secret from another
        document in the environment, or this service's own password. Text that Fuel did not write counts as secret.
        """
        effective = self.get_client().get_effective(address.env, address.levels, address.definition)
        masker = self.load_masker(address.env, address.levels).with_secrets_in([effective, self.session.settings.login])
        scan = partial(self._scan_for_secrets, address.env)
        secret_values, tenant_secrets = self._cached(address.env, "secrets", scan, [self.read_revisions(address.env)])
        masker = tenant_secrets.extend_masker(masker.with_secrets(values=secret_values), address.data_source, effective)
        masked_document: Document = erase_digests(masker.mask((), effective))
        return masked_document

    def _scan_for_secrets(self, environment_id: int) -> tuple[frozenset[str], TenantSecrets]:
        """Return the secrets at all levels of an environment."""
        storage = self._open_storage(environment_id)
        inventory = self.session.load_inventory(storage.client, environment_id)
        level_paths = [*(node.levels for node in inventory.nodes), *inventory.vacant_levels]
        with closing(self.session.open_database()) as database:
            added_keys = load_added_keys(database, environment_id)
        scan = SecretScan(read_plugin_blocks(storage.read_bookkeeping()), added_keys)

        def scan_documents() -> Iterator[Document]:
            # Both scans share one pass, so that the documents are neither fetched twice nor kept in memory.
            for levels, data_source, kind, document in storage.iter_documents(level_paths):
                is_from_node = kind == VALUES and len(levels) >= len(inventory.addresses.levels)
                scan.add(data_source, document, is_from_node=is_from_node)
                yield document

        masker = storage.load_masker(self.session.masker, storage.read_rules())
        return masker.with_secrets_in(scan_documents()).secret_values, scan.finish()

    def apply_rules(
        self,
        environment_id: int,
        file: OverridesFile,
        *,
        author: str,
        run: str,
        reason: str | None,
        force: bool,
        dry_run: bool,
        check: Callable[[RuleSet], None],
    ) -> ApplyResult:
        """Make the rules that ``file`` manages equal to its entries, as ``override apply --prune`` does.

        Unlike the command, this method queries the nodes only about a changed service option, and does not replace a
        damaged rules document. It also requires ``force`` for an equal rule of another owner.

        Args:
            author, run: The HTTP caller and the request ID, for the history.
            check: Called under the environment lock with the current rules. It can raise an exception to
                reject the change.

        Raises:
            BusyError: A sync holds the environment lock.
            SettingsError: An entry is invalid, or conflicts with another owner's rule. Nothing has changed.
        """
        client = self.get_client().with_author(ChangeAuthor(run=run, author=author))
        session = replace(
            self._limit_lock_wait(), author=author, run_id=run, shared_client=client, shared_masker=self._masker
        )
        options = ApplyOptions(
            prune=True, reason=reason, ownership=Ownership.TAKE if force else Ownership.REFUSE, check=check
        )

        change = partial(apply_overrides_file, file=file, options=options)
        return change_overrides(session, environment_id, None, change, dry_run=dry_run, check_unchanged=False)

    def has_rule_set(self, environment_id: int, name: str) -> bool:
        """Return whether a tool or overrides file manages any rule. This computes no states, so it reads no node."""

        def read_names() -> set[str | None]:
            with self.open_view(environment_id) as view:
                return {rule.manager for rule in view.read_rules().rules}

        return name in self._cached(environment_id, "rule set names", read_names)

    def read_rule_sets(self, environment_id: int, name: str | None = None) -> dict[str, ManagedRules]:
        """Return the rules of each tool or overrides file, by name. With ``name``, only that entry is complete."""

        def read() -> dict[str, ManagedRules]:
            with self.open_view(environment_id) as view:
                # An offline node keeps the state of its last sync. It delays a set only if it lacks one of the values.
                inventory = replace(view.inventory, missing_ids=())
                rule_set = view.storage.read_rules()
                known_rules = list_known_rules(rule_set, view.storage.iter_changes(rule_set))
                targets = {Target(rule.scope, rule.key[0]) for rule in known_rules if rule.manager == name}
                statuses = replace(view, inventory=inventory, base_masker=self._masker).list_overrides(
                    include_removed=True, targets=targets if name else None
                )
                return group_by_manager(statuses, rule_set, known_rules, inventory.nodes, view.now)

        return self._cached(environment_id, "rule sets", read, (self.read_version(environment_id), name))

    def load_reader_map(self, environment_id: int) -> ReaderMap | None:
        """Return the tasks that may read each key, or None if no Puppet manifests are available."""
        return load_reader_map(self.session, environment_id)

    def finish_changes(self) -> None:
        """Start to finish the changes that were interrupted, for example when this service was killed."""
        start_finishing_changes(self.session, self.session.open_client)

    def compute_rules_version(self, rules: Iterable[Rule]) -> str:
        """Return a digest of ``rules`` that does not reveal their values. It is the same in every server process."""
        return compute_version(rules, self.session.clock.now(), self.session.masker.key)

    def read_node_values(
        self,
        environment_id: int,
        keys: Mapping[str, KeyPath],
        *,
        roles: Sequence[str],
        merge: MergeStrategy | None,
        marker: str | None,
        limit: int,
        sources: VisibleSources | None = None,
    ) -> NodeValuesPage:
        """Return up to ``limit`` nodes after the node ID ``marker``, with the values of ``keys``.

        The values come from ``sources``, or by default from all data sources, unmasked.

        Raises ``UnknownNodeError`` if no node has one of the ``roles``. See ``look_up_values`` for the other arguments.
        """
        session = self.environment(environment_id).session
        reader_map = self.load_reader_map(environment_id) if keys and merge is None else None
        with open_stored_nodes(session, environment_id, Selection(roles=tuple(roles))) as nodes:
            return nodes.read_values(keys, merge, reader_map, marker=marker, limit=limit, sources=sources)

    def read_nodes_revision(self, environment_id: int) -> str | None:
        """Return a string that changes whenever the result of ``read_node_values`` changes, without reading any node.

        Returns None if the environment does not exist, or if the server, such as tuning-box, does not count writes.
        """
        revisions = self.get_client().get_definition_revisions(environment_id)
        if revisions is None:
            return None
        with closing(self.session.open_database()) as database:
            removed_ids = RemovedNodeStore(database, environment_id).load()
        return str((sorted(revisions.items()), sorted(removed_ids)))

    def _limit_lock_wait(self) -> Session:
        settings = self.session.settings
        return replace(self.session, settings=replace(settings, wait=min(settings.wait, _MAX_LOCK_WAIT_SECONDS)))
