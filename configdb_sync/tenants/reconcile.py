"""Update ConfigDB to match the owners in the tenant registry, one environment at a time.

ConfigDB represents a data source as a *resource definition* inside a *component*. Each tenant has one component per
environment.

To change a definition's owner, the new owner's component is created and attached to the environment, and only then is
the definition moved into it. The definition therefore never leaves the environment, and clients can read it at all
times. All steps are idempotent.
"""

from collections.abc import Collection, Mapping
from dataclasses import dataclass
from datetime import datetime
from functools import partial
from typing import Any

from sqlalchemy import Connection

from configdb_sync.basics.common import failpoints
from configdb_sync.basics.common.names import (
    BOOKKEEPING_DATA_SOURCE,
    HISTORY_DATA_SOURCE,
    format_bookkeeping_component_name,
    format_component_name,
)
from configdb_sync.configdb.client import changes
from configdb_sync.configdb.client.changes import require_environment
from configdb_sync.configdb.client.client import ConfigDBClient
from configdb_sync.configdb.client.model import Component, DocumentAddress, StoredEnvironment
from configdb_sync.core.overrides.model.key_changes import drop_sources
from configdb_sync.core.overrides.store.purge import purge_rules
from configdb_sync.core.overrides.store.storage import OverrideStorage
from configdb_sync.core.sync.cleanup.purged_records import purge_records
from configdb_sync.errors import SettingsError, UnsupportedError
from configdb_sync.infrastructure.store.database import Database
from configdb_sync.infrastructure.store.erasure import delete_stored_diffs
from configdb_sync.infrastructure.store.uploads import UploadStore
from configdb_sync.tenants import ownership, queries
lazy from configdb_sync.core.sync.upload_history import rewrite_uploads


@dataclass(frozen=True)
class DesiredOwners:
    """The owners of an environment's data sources, according to the tenant registry.

    Attributes:
        home: The ID of the home tenant, which owns new data sources.
        definitions: The data source names, keyed by tenant ID and then by resource definition ID.
    """

    environment: int
    home: str | None
    definitions: Mapping[str, Mapping[int, str]]


def read_desired_owners(connection: Connection, environment_id: int) -> DesiredOwners:
    """Return the owners of an environment's definitions according to the registry."""
    definitions: dict[str, dict[int, str]] = {}
    for name, owner in queries.read_owners(connection, environment_id).items():
        if owner.resource.definition is not None:
            definitions.setdefault(owner.tenant, {})[owner.resource.definition] = name
    home = ownership.find_home_tenant(connection, environment_id)
    return DesiredOwners(environment_id, None if home is None else home.id, definitions)


def reconcile_owners(client: ConfigDBClient, owners: DesiredOwners) -> list[str]:
    """Update the data source owners in ConfigDB to match ``owners``, and return the actions taken.

    Each data source's resource definition is moved into its owner's ConfigDB component. The home tenant, which owns new
    data sources, is recorded too.

    Raises ``ConfigDBError``. The steps that were completed before the error remain valid.
    """
    environment = client.get_environment(owners.environment)
    if environment is None:
        return []
    components = client.list_components()
    component_by_definition = {
        definition.id: component.name
        for component in components
        # If the server cannot move definitions, leave the definitions in extra components where they are.
        if not environment.has_extra_component(component) or client.get_capabilities().supports_updates
        for definition in component.definitions
    }
    actions: list[str] = []
    for tenant_id, definitions in owners.definitions.items():
        component_name = format_component_name(tenant_id, owners.environment)
        misplaced_ids = [
            definition_id
            for definition_id in definitions
            if component_by_definition.get(definition_id, component_name) != component_name
        ]
        if not misplaced_ids:
            continue
        component = next((candidate for candidate in components if candidate.name == component_name), None)
        if component is None:
            component = client.create_component(component_name, [])
            actions.append(f"created component {component_name!r}")
        failpoints.hit("component-created")
        if component.id not in environment.components:
            environment = client.attach_component(environment, component.id)
            actions.append(f"attached component {component_name!r} to environment {owners.environment}")
        failpoints.hit("component-attached")
        for definition_id in misplaced_ids:
            client.move_definition(definition_id, component.id)
            actions.append(
                f"moved definition {definition_id} ({definitions[definition_id]}) to component {component_name!r}"
            )
            failpoints.hit("definition-moved")
    return actions + _record_home_tenant(client, owners, components)


def _record_home_tenant(client: ConfigDBClient, owners: DesiredOwners, components: list[Component]) -> list[str]:
    """Record the home tenant in ConfigDB too, so that a new Fuel master can find it."""
    component_name = format_bookkeeping_component_name(owners.environment)
    bookkeeping_id = next(
        (
            definition.id
            for component in components
            for definition in component.definitions
            if (component.name, definition.name) == (component_name, BOOKKEEPING_DATA_SOURCE)
        ),
        None,
    )
    if bookkeeping_id is None or owners.home is None:
        return []
    address = DocumentAddress(owners.environment, (), BOOKKEEPING_DATA_SOURCE, bookkeeping_id)
    change = changes.update_document(client, address, lambda document: {**document, "tenant": owners.home})
    return [f"recorded {owners.home!r} as the home tenant (the default owner)"] if change.changed_keys else []


def purge_definitions(
    client: ConfigDBClient,
    database: Database,
    environment_id: int,
    outbox_body: Mapping[str, Any],
    now: datetime,
    *,
    is_environment_deleted: bool,
) -> list[str]:
    """Delete a purged tenant's rules, resource definitions and component, and return the actions taken.

    This also reduces the related sync records, and deletes the stored run reports. Call it under the environment lock.

    ConfigDB may have reused a definition's ID for another data source since the purge was queued. A definition is
    therefore deleted only if it still has the expected name and belongs to a tenant's component in this environment.

    Args:
        database: The state database.
        outbox_body: The queued purge request. ``tenant`` is the tenant ID, and ``definitions`` is a list of
            ``(ID, name)`` pairs.
        is_environment_deleted: Whether the environment was deleted in Fuel, so that no node has to be reverted.
    """
    component_name = format_component_name(outbox_body["tenant"], environment_id)
    definitions_by_id = {
        definition.id: (component, definition)
        for component in client.list_components()
        for definition in component.definitions
    }
    environment = client.get_environment(environment_id)
    actions, purged_names_by_id = [], {}
    if environment is None:
        actions.append(f"found no environment {environment_id} in {client.base_url}")
    for definition_id, data_source in outbox_body["definitions"]:
        component, definition = definitions_by_id.get(definition_id, (None, None))
        if component is None or definition is None:
            continue
        if definition.name != data_source or not _is_tenant_component(component, component_name, environment):
            actions.append(
                f"kept definition {definition_id} instead of purging it: the ID now belongs to another data source,"
                f" {definition.name!r} in component {component.name!r}"
            )
            continue
        purged_names_by_id[definition_id] = data_source
    if purged_names_by_id and environment is not None:
        storage, data_sources = OverrideStorage.open(client, environment_id), set(purged_names_by_id.values())
        purge_records(storage, database, data_sources, is_environment_deleted=is_environment_deleted)
        delete_stored_diffs(database, environment_id, data_sources)
        rewrite_uploads(UploadStore(database, environment_id), partial(drop_sources, sources=data_sources))
        rule_count = purge_rules(storage, data_sources, now)
        if rule_count:
            actions.append(f"deleted override rules: {rule_count}")
    for definition_id, data_source in purged_names_by_id.items():
        client.delete_definition(definition_id)
        actions.append(f"deleted definition {definition_id} ({data_source})")
        failpoints.hit("definition-deleted")
    return actions + _delete_empty_component(client, component_name)


def _delete_empty_component(client: ConfigDBClient, name: str) -> list[str]:
    """Delete a component, unless a definition has been added to it in the meantime."""
    component = next(
        (candidate for candidate in client.list_components() if candidate.name == name and not candidate.definitions),
        None,
    )
    if component is None:
        return []
    try:
        return [f"deleted component {name!r}"] if client.delete_empty_component(component.id) else []
    except UnsupportedError as error:
        return [f"kept the empty component {name!r}: {error}"]


def _is_tenant_component(component: Component, expected_name: str, environment: StoredEnvironment | None) -> bool:
    """Return whether a component belongs to the purged tenant, or to another tenant in the same environment.

    ``expected_name`` is the name of the purged tenant's component.
    """
    if component.name == expected_name:
        return True
    # If a recent move has not reached ConfigDB yet, the definition is still in the former owner's component.
    if environment is None or not environment.has_component(component):
        return False
    is_shortened_name = "~" in component.name  # Long names are truncated, and end in ~ and a digest.
    return component.name.endswith(f"/{environment.id}") or is_shortened_name


def find_adoptable_definitions(
    client: ConfigDBClient, environment_id: int, owned_names: Collection[str]
) -> dict[str, int]:
    """Return the IDs of an environment's unowned resource definitions, keyed by name.

    For example, definitions that an older plugin created have no owner.

    Raises:
        UnknownNameError: The environment does not exist in ConfigDB.
        SettingsError: A definition is shared with other environments. Moving it to a tenant's component would remove it
            from those environments.
    """
    environment = require_environment(client, environment_id)
    other_environments = [other for other in client.list_environments() if other.id != environment_id]
    definition_ids: dict[str, int] = {}
    for component in client.list_components():
        if not environment.has_component(component):
            continue
        definitions = [
            definition
            for definition in component.definitions
            if definition.name not in owned_names and definition.name != HISTORY_DATA_SOURCE
        ]
        if component.name == format_bookkeeping_component_name(environment_id):
            definitions = [definition for definition in definitions if definition.name != BOOKKEEPING_DATA_SOURCE]
        other_environment_ids = [other.id for other in other_environments if component.id in other.components]
        if definitions and other_environment_ids:
            id_list = ", ".join(map(str, [environment_id, *other_environment_ids]))
            raise SettingsError(
                f"component {component.name!r} is shared by environments {id_list},"
                " so its data sources cannot be assigned to a tenant",
                hint="give each environment a separate component first",
            )
        definition_ids |= {definition.name: definition.id for definition in definitions}
    return definition_ids
