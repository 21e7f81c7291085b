"""Brings ConfigDB in sync with the registry, one environment at a time, always in the same order.

The owner's component is created, then attached to the environment, then the definitions are moved into it: each
definition is in the environment at any time, so readers see a correct state before and after. All steps can be
repeated.
"""

from __future__ import annotations

from collections.abc import Collection, Mapping
from dataclasses import dataclass
from datetime import datetime
from typing import Any

import sqlalchemy as sa
from sqlalchemy import Connection

from configdb_sync.common import failpoints
from configdb_sync.common.names import RECORDS_DATA_SOURCE, format_component_name, format_records_component_name
from configdb_sync.configdb import changes
from configdb_sync.configdb.changes import require_environment
from configdb_sync.configdb.client import ConfigDBClient
from configdb_sync.configdb.model import Component, DocumentAddress
from configdb_sync.errors import SettingsError, UnsupportedError
from configdb_sync.overrides.purge import purge_rules
from configdb_sync.overrides.storage import OverrideStorage
from configdb_sync.store import tenant_schema
from configdb_sync.tenants import ownership

HOLDINGS, RESOURCES, TENANTS = tenant_schema.HOLDINGS, tenant_schema.RESOURCES, tenant_schema.TENANTS


@dataclass(frozen=True)
class DesiredOwners:
    """The state of an environment in the registry: its home, and each tenant's definition IDs with their names."""

    environment: int
    home: str | None
    definitions: Mapping[str, Mapping[int, str]]


def read_desired_owners(connection: Connection, environment: int) -> DesiredOwners:
    """Return the state of an environment in the registry."""
    rows = connection.execute(
        sa.select(TENANTS.c.id, RESOURCES.c.definition, RESOURCES.c.name)
        .join(HOLDINGS, HOLDINGS.c.tenant == TENANTS.c.number)
        .join(RESOURCES, RESOURCES.c.holding == HOLDINGS.c.number)
        .where(RESOURCES.c.environment == environment, RESOURCES.c.definition.is_not(None))
        .order_by(TENANTS.c.id, RESOURCES.c.definition)
    )
    found: dict[str, dict[int, str]] = {}
    for tenant, definition, name in rows:
        found.setdefault(tenant, {})[definition] = name
    home = ownership.find_home(connection, environment)
    return DesiredOwners(environment, None if home is None else home.id, found)


def reconcile_owners(client: ConfigDBClient, desired: DesiredOwners) -> list[str]:
    """Move each definition into its owner's component, and record the home; return what was done.

    Raises ``ConfigDBError`` as the client; what was done until then stays and is correct.
    """
    environment = client.get_environment(desired.environment)
    if environment is None:
        return []
    components = client.list_components()
    place = {definition.id: one for one in components for definition in one.definitions}
    done: list[str] = []
    for tenant, definitions in desired.definitions.items():
        name = format_component_name(tenant, desired.environment)
        astray = [number for number in definitions if number in place and place[number].name != name]
        if not astray:
            continue
        component = next((one for one in components if one.name == name), None)
        if component is None:
            component = client.create_component(name, [])
            done.append(f"made component {name!r}")
        failpoints.hit("component-created")
        if component.id not in environment.components:
            environment = client.attach_component(environment, component.id)
            done.append(f"attached component {name!r} to environment {desired.environment}")
        failpoints.hit("component-attached")
        for number in astray:
            client.move_definition(number, component.id)
            done.append(f"moved definition {number} ({definitions[number]}) to component {name!r}")
            failpoints.hit("definition-moved")
    return done + _record_home(client, desired, components)


def _record_home(client: ConfigDBClient, desired: DesiredOwners, components: list[Component]) -> list[str]:
    """Record the home tenant in ConfigDB, too, so that a new master knows it."""
    ours = next((one for one in components if one.name == format_records_component_name(desired.environment)), None)
    records = (
        next((one for one in ours.definitions if one.name == RECORDS_DATA_SOURCE), None) if ours is not None else None
    )
    if records is None or desired.home is None:
        return []
    home = desired.home
    spot = DocumentAddress(desired.environment, (), RECORDS_DATA_SOURCE, records.id, innermost=False)
    change = changes.rewrite(client, spot, lambda document: {**document, "tenant": home})
    return [f"noted home tenant {home!r} of environment {desired.environment}"] if change.changed_keys else []


def purge_definitions(client: ConfigDBClient, environment: int, body: Mapping[str, Any], now: datetime) -> list[str]:
    """Delete a purged tenant's rules and definitions, and its component if that is then empty; return what was done.

    A definition is deleted only if its ID has the name that the registry stored and it is in a component like ours:
    servers may reuse an ID.
    """
    name = format_component_name(body["tenant"], environment)
    place = {definition.id: (one, definition) for one in client.list_components() for definition in one.definitions}
    done, purged = [], {}
    for number, source in body["definitions"]:
        component, definition = place.get(number, (None, None))
        if component is None or definition is None:
            continue
        if definition.name != source or not _is_tenant_component(component.name, name, environment):
            done.append(
                f"left definition {number} alone: it is {definition.name!r} in component {component.name!r} now"
            )
            continue
        purged[number] = source
    if purged and client.get_environment(environment) is not None:
        count = purge_rules(OverrideStorage.open(client, environment), set(purged.values()), now)
        if count:
            done.append(f"deleted override rules: {count}")
    for number, source in purged.items():
        client.delete_definition(number)
        done.append(f"deleted definition {number} ({source})")
        failpoints.hit("definition-deleted")
    return done + _delete_empty_component(client, name)


def _delete_empty_component(client: ConfigDBClient, name: str) -> list[str]:
    """Delete the component that the purge emptied, unless something was put into it meanwhile."""
    found = next((one for one in client.list_components() if one.name == name and not one.definitions), None)
    if found is None:
        return []
    try:
        return [f"deleted component {name!r}"] if client.delete_empty_component(found.id) else []
    except UnsupportedError as error:
        return [f"left component {name!r}, empty: {error}"]


def _is_tenant_component(component: str, name: str, environment: int) -> bool:
    # ConfigDB may not have followed a recent move yet: then it is in the former owner's component.
    return component == name or component.endswith(f"/{environment}") or "~" in component


@dataclass(frozen=True)
class AdoptableDefinition:
    """A definition that can be adopted, and its component."""

    definition: int
    name: str
    component: str


def find_adoptable(client: ConfigDBClient, environment: int, owned: Collection[str]) -> list[AdoptableDefinition]:
    """Return the environment's definitions that nobody owns, such as an older plugin's, without our own records.

    Raises ``MissingError`` if ConfigDB doesn't have the environment, ``SettingsError`` for a definition that other
    environments share: in a component of one tenant and environment the others would lose it.
    """
    found = require_environment(client, environment)
    users: dict[int, list[int]] = {}
    for other in client.list_environments():
        for number in other.components:
            users.setdefault(number, []).append(other.id)
    free: list[AdoptableDefinition] = []
    for component in client.list_components():
        if component.id not in found.components:
            continue
        named = [one for one in component.definitions if one.name not in owned]
        if component.name == format_records_component_name(environment):
            named = [one for one in named if one.name != RECORDS_DATA_SOURCE]
        others = [number for number in users[component.id] if number != environment]
        if named and others:
            raise SettingsError(
                f"component {component.name!r} is shared by the environments {[environment, *others]}: its data"
                " sources can't become one tenant's",
                hint="give each environment a component of its own first",
            )
        free += [AdoptableDefinition(one.id, one.name, component.name) for one in named]
    return free
