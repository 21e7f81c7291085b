"""The API as the tenant service and the status page use it: one shared client, and the caller as author (U35)."""

from __future__ import annotations

from collections.abc import Callable
from dataclasses import dataclass, replace

from configdb_sync.api.environment import Environment
from configdb_sync.api.override_manager import open_manager
from configdb_sync.api.session import Session
from configdb_sync.configdb import changes
from configdb_sync.configdb.client import ConfigDBClient
from configdb_sync.configdb.model import OVERRIDES, DocumentAddress
from configdb_sync.errors import SettingsError
from configdb_sync.hiera.keys import format_key
from configdb_sync.inventory.nodes import Inventory, UnknownNodeError
from configdb_sync.jsonvalues import ABSENT, Document, Json, dumps, same
from configdb_sync.masking import Masker, contains_mask
from configdb_sync.names import LevelPath
from configdb_sync.overrides.storage import OverrideStorage, check_rules_exist

_MAX_LOCK_WAIT_SECONDS = 5.0


@dataclass(frozen=True)
class ServiceApi:
    """Implements ``tenants.requests.Documents``. Thread-safe.

    Methods raise ``ConfigDBError``. That includes ``DamagedRulesError``: without the rules, nothing tells which values
    are sensitive.
    """

    session: Session
    get_client: Callable[[], ConfigDBClient]

    def environment(self, environment_id: int) -> Environment:
        """Return an environment for reading, which uses the shared client."""
        return Environment(environment_id, replace(self.session, shared_client=self.get_client()))

    def resolve(self, address: DocumentAddress) -> DocumentAddress:
        """Resolve the node name in an address. Raises ``SettingsError`` if it is unknown or ambiguous."""
        if not address.levels:
            return address
        inventory = self.session.load_inventory(self.get_client(), address.env)
        return replace(address, levels=_resolve_levels(inventory, address.levels))

    def load_masker(self, environment_id: int, levels: LevelPath) -> Masker:
        """Return the masker for the documents at a level."""
        storage = OverrideStorage.open(self.get_client(), environment_id)
        ledger, rule_set = storage.read_ledger(levels), storage.read_rules()
        check_rules_exist(rule_set, ledger)
        return rule_set.extend_masker(self.session.masker)

    def read_effective(self, address: DocumentAddress) -> Document:
        """Return a document's effective data, with only the values of sensitive rules masked."""
        return self._read_effective(address)[1]

    def put_overrides(
        self, address: DocumentAddress, overrides: Document, *, author: str, run: str, check: Callable[[Document], None]
    ) -> None:
        """Replace the raw overrides of a document. Rendered blocks stay, whether they are repeated or omitted.

        ``check`` receives what ``read_effective`` returns, and may raise to refuse the write. Raises ``BusyError``
        while a sync holds the environment, and ``SettingsError`` for a masked value or a node that is gone.
        """
        settings = replace(self.session.settings, wait=min(self.session.settings.wait, _MAX_LOCK_WAIT_SECONDS))
        session = replace(self.session, settings=settings, author=author, run=run)
        with open_manager(session, address.env, lock=True) as manager:
            client, inventory = manager.storage.client, manager.inventory
            manager.check_writable(address.data_source)
            if overrides and not client.values(address.env, address.levels, address.definition):
                inventory.resolve_levels(address.levels)  # The level of a node that is gone may only be emptied.

            def update(stored: Document) -> dict[str, Json]:
                effective, masked = self._read_effective(address)
                check(masked)
                ledger = manager.storage.read_ledger(address.levels)
                document = {key: block for key, block in stored.items() if ledger.owns(address.data_source, key, block)}
                for key, block in overrides.items():
                    if same(block, masked.get(key, ABSENT)):
                        document[key] = effective[key]
                    elif contains_mask(dumps(block)):
                        raise SettingsError(f"the value of {format_key([key])} contains a mask instead of a secret")
                    else:
                        document[key] = block
                return document

            edit = changes.rewrite(client, address, update, kind=OVERRIDES)
            # A raw override blocks the rules on its key. If rendering fails, the next sync repairs it.
            keys = {rule.key[0] for rule in manager.storage.read_rules().rules} & {*edit.before, *edit.after}
            if keys:
                manager.render_nodes([node for node in inventory.nodes if {*address.levels} <= {*node.levels}], keys)

    def _read_effective(self, address: DocumentAddress) -> tuple[Document, Document]:
        effective = self.get_client().effective(address.env, address.levels, address.definition)
        return effective, self.load_masker(address.env, address.levels).mask_sensitive((), effective)


def _resolve_levels(inventory: Inventory, levels: LevelPath) -> LevelPath:
    try:
        return inventory.resolve_levels(levels)
    except UnknownNodeError:
        # The documents of a node that is gone, or that another tool uploaded, remain readable.
        for path in inventory.vacant_levels:
            if path[-1] == levels[-1]:
                return levels if len(levels) == len(path) else path
        raise
