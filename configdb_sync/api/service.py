"""The internal API that the tenant service and the status page use.

Requests share one ConfigDB client. Each change is recorded with the HTTP caller as its author.
"""

import threading
from collections.abc import Callable, Collection, Iterable, Iterator, Mapping, Sequence
from contextlib import AbstractContextManager, ExitStack, closing, contextmanager
from dataclasses import dataclass, field, replace
from functools import partial

from configdb_sync.api.environment import Environment
from configdb_sync.api.wiring.option_inspection import change_overrides
from configdb_sync.api.wiring.override_access import lock_for_writing, open_view, start_finishing_changes
from configdb_sync.api.wiring.queries import open_stored_nodes
from configdb_sync.api.wiring.readers import load_reader_map
from configdb_sync.api.wiring.session import Session
from configdb_sync.basics.common.jsonvalues import Document
from configdb_sync.basics.common.masking import Masker, erase_digests
from configdb_sync.basics.common.names import LevelPath
from configdb_sync.basics.hiera.keys import KeyPath
from configdb_sync.basics.hiera.lookup import MergeStrategy
from configdb_sync.configdb.client import changes
from configdb_sync.configdb.client.client import ConfigDBClient
from configdb_sync.configdb.client.model import VALUES, ChangeAuthor, DocumentAddress
from configdb_sync.core.inventory.nodes import Inventory
from configdb_sync.core.inventory.selection import Selection
from configdb_sync.core.overrides.model.rule_set import RuleSet
from configdb_sync.core.overrides.model.rules import Rule
from configdb_sync.core.overrides.model.tenant_secrets import SecretScan, TenantSecrets, read_plugin_blocks
from configdb_sync.core.overrides.parse.file import OverridesFile
from configdb_sync.core.overrides.parse.file_apply import ApplyOptions, apply_overrides_file
from configdb_sync.core.overrides.parse.raw_documents import RawDocuments
from configdb_sync.core.overrides.report.managed_rules import ManagedRules, compute_version, group_by_manager
from configdb_sync.core.overrides.report.results import ApplyResult, OverrideStatus
from configdb_sync.core.overrides.store.storage import OverrideStorage
from configdb_sync.core.overrides.tracking.states import KeyState
from configdb_sync.core.overrides.validate.ownership import Ownership
from configdb_sync.core.overrides.view import OverrideView
from configdb_sync.core.queries.explanation import Explanation
from configdb_sync.core.queries.node_values import NodeValuesPage, VisibleSources
from configdb_sync.core.queries.results import SearchResult
from configdb_sync.core.queries.search import KeyMatch, Pattern
from configdb_sync.errors import UnknownNameError
from configdb_sync.infrastructure.store.records import load_added_keys
from configdb_sync.infrastructure.store.removed_nodes import RemovedNodeStore
from configdb_sync.infrastructure.store.runs import RunStore
from configdb_sync.operations.status.parameters import LookupQuery

_MAX_LOCK_WAIT_SECONDS = 5.0
_MAX_MATCHES = 100_000
"""The maximum number of matches in one search, which limits memory use. A key counts once per node."""


@dataclass
class _StoredSecrets:
    """A cache of the secrets in an environment's documents. It is valid as long as ``revisions`` is current."""

    revisions: dict[int, str] | None = None
    values: frozenset[str] = field(default=frozenset(), repr=False)
    for_tenants: TenantSecrets = field(default_factory=TenantSecrets)
    lock: threading.Lock = field(default_factory=threading.Lock)


@dataclass(frozen=True)
class ServiceApi:
    """Thread-safe access to ConfigDB documents, for the tenant service and for status reports.

    The methods raise ``ConfigDBError`` on failure. If the stored rules cannot be read, the methods raise the subclass
    ``DamagedRulesError``. They cannot continue without the rules, which determine the values to mask.
    """

    session: Session
    get_client: Callable[[], ConfigDBClient]
    _secrets_by_environment: dict[int, _StoredSecrets] = field(default_factory=dict, init=False, compare=False)

    def environment(self, environment_id: int) -> Environment:
        """Return an ``Environment`` that reads through the shared ConfigDB client."""
        return Environment(environment_id, replace(self.session, shared_client=self.get_client()))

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
            documents = RawDocuments(view)
            return replace(address, levels=documents.resolve_levels(address.levels))

    def load_masker(self, environment_id: int, levels: LevelPath) -> Masker:
        """Return a masker that hides the secrets stored in the documents at a level."""
        storage = OverrideStorage.open(self.get_client(), environment_id)
        return storage.load_masker(self.session.masker, storage.read_rules_for_levels([levels]), [levels])

    def list_overrides(
        self,
        environment_id: int,
        *,
        expiring: str | None,
        node: str | None = None,
    ) -> Sequence[OverrideStatus]:
        """Return the rules and raw overrides with their states. Pass a node ID as ``node`` to filter by node."""
        return self.environment(environment_id).overrides.list(node=node, expiring=expiring, refresh=False)

    def list_key_states(self, environment_id: int) -> Sequence[KeyState]:
        """Return the state of each key that is or was overridden, on each node."""
        with self.open_view(environment_id) as view:
            return view.list_key_states()

    def load_inventory(self, environment_id: int) -> Inventory:
        """Return an environment's nodes."""
        return self.session.load_inventory(self.get_client(), environment_id)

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
        storage = OverrideStorage.open(self.get_client(), address.env)
        masker = storage.load_masker(self.session.masker, storage.read_rules_for_levels([address.levels]))
        masked_document: Document = masker.mask_sensitive((), effective)
        return masked_document

    def read_masked_effective(self, address: DocumentAddress) -> Document:
        """Return a document's effective data as a tenant may see it, with all secrets masked.

        Every secret is replaced with the same placeholder. A value is also masked if it repeats a secret from another
        document in the environment, or this service's own password. Text that Fuel did not write counts as secret.
        """
        effective = self.get_client().get_effective(address.env, address.levels, address.definition)
        masker = self.load_masker(address.env, address.levels).with_secrets_in([effective, self.session.settings.login])
        secret_values, tenant_secrets = self._find_stored_secrets(address.env)
        masker = tenant_secrets.extend_masker(masker.with_secrets(values=secret_values), address.data_source, effective)
        masked_document: Document = erase_digests(masker.mask((), effective))
        return masked_document

    def _find_stored_secrets(self, environment_id: int) -> tuple[frozenset[str], TenantSecrets]:
        """Return the secrets at all levels of an environment. The result is cached until the data changes."""
        secrets = self._secrets_by_environment.setdefault(environment_id, _StoredSecrets())
        with secrets.lock:
            # The revisions are read first, so that a write during the scan causes another scan.
            revisions = self.read_revisions(environment_id)
            if revisions != secrets.revisions:
                inventory = self.load_inventory(environment_id)
                level_paths = [*(node.levels for node in inventory.nodes), *inventory.vacant_levels]
                storage = OverrideStorage.open(self.get_client(), environment_id)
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
                secrets.values = masker.with_secrets_in(scan_documents()).secret_values
                secrets.revisions, secrets.for_tenants = revisions, scan.finish()
            return secrets.values, secrets.for_tenants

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
        session = replace(self._limit_lock_wait(), author=author, run_id=run, shared_client=client)
        options = ApplyOptions(
            prune=True, reason=reason, ownership=Ownership.TAKE if force else Ownership.REFUSE, check=check
        )

        change = partial(apply_overrides_file, file=file, options=options)
        return change_overrides(session, environment_id, None, change, dry_run=dry_run, check_unchanged=False)

    def has_rule_set(self, environment_id: int, name: str) -> bool:
        """Return whether a tool or overrides file manages any rule. This computes no states, so it reads no node."""
        with self.open_view(environment_id) as view:
            return any(rule.manager == name for rule in view.read_rules().rules)

    def read_rule_sets(self, environment_id: int) -> dict[str, ManagedRules]:
        """Return the rules of each tool or overrides file, by name. See ``group_by_manager``."""
        with self.open_view(environment_id) as view:
            # An offline node keeps the state of its last sync. It delays a set only if it lacks one of the values.
            inventory = replace(view.inventory, missing_ids=())
            statuses = replace(view, inventory=inventory).list_overrides(include_removed=True)
            rule_set = view.storage.read_rules()
            return group_by_manager(statuses, rule_set, view.storage.iter_changes(rule_set), inventory.nodes, view.now)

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
        reader_map = load_reader_map(session, environment_id) if keys and merge is None else None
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
