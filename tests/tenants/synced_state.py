"""A state directory whose tenant registry and embedded ConfigDB agree with each other."""

from dataclasses import dataclass, field
from pathlib import Path

from configdb_sync.basics.common.names import (
    BOOKKEEPING_DATA_SOURCE,
    format_bookkeeping_component_name,
    format_component_name,
)
from configdb_sync.configdb.client.client import ConfigDBClient
from configdb_sync.configdb.client.model import Component
from configdb_sync.tenants.paths import ResourcePath
from configdb_sync.tenants.registry import Registry
from tests.support.command_line import CommandLine, Result
from tests.tenants.support import create_change_info

ENVIRONMENT_ID = 7
DATA_SOURCES = ("astute", "globals", "plugins/x")
NODE_LEVEL = (("nodes", "46"),)


@dataclass
class SyncedState:
    """Tenant ``a`` is the home of one environment and owns three data sources with values. Tenant ``b`` is empty."""

    path: Path
    registry: Registry
    client: ConfigDBClient
    bookkeeping_id: int = field(init=False)
    definition_ids: dict[str, int] = field(init=False)

    def __post_init__(self) -> None:
        client = self.client
        component = client.create_component(format_component_name("a", ENVIRONMENT_ID), list(DATA_SOURCES))
        bookkeeping = client.create_component(
            format_bookkeeping_component_name(ENVIRONMENT_ID), [BOOKKEEPING_DATA_SOURCE]
        )
        client.create_environment(ENVIRONMENT_ID, [component.id, bookkeeping.id], ["nodes"])
        self.bookkeeping_id = bookkeeping.definitions[0].id
        client.put_values(ENVIRONMENT_ID, (), self.bookkeeping_id, {"tenant": "a"})
        self.definition_ids = {definition.name: definition.id for definition in component.definitions}
        for name, definition_id in self.definition_ids.items():
            client.put_values(ENVIRONMENT_ID, NODE_LEVEL, definition_id, {"name": name})
        self.registry.ensure_home_tenant(create_change_info(), ENVIRONMENT_ID, "a")
        self.registry.register(create_change_info(), "a", ENVIRONMENT_ID, self.definition_ids)
        self.registry.create(create_change_info(), "b")

    def run(self, *arguments: object, exit_code: int = 0) -> Result:
        """Run a ``tenant`` command in this process, and assert its exit code."""
        result = CommandLine(self.path)("tenant", *arguments)
        assert result.code == exit_code, result.out + result.err
        return result

    def add_unowned_component(self, *data_sources: str) -> Component:
        """Attach a component named ``legacy``, as an older plugin would have left it."""
        component = self.client.create_component("legacy", list(data_sources))
        environment = self.client.get_environment(ENVIRONMENT_ID)
        assert environment is not None
        self.client.attach_component(environment, component.id)
        return component

    def list_component_sources(self, name: str) -> list[str] | None:
        """Return the sorted data sources of a component, or None if it does not exist."""
        for component in self.client.list_components():
            if component.name == name:
                return sorted(definition.name for definition in component.definitions)
        return None

    def list_tenant_component_sources(self, tenant_id: str) -> list[str] | None:
        return self.list_component_sources(format_component_name(tenant_id, ENVIRONMENT_ID))

    def list_definition_ids(self) -> list[int]:
        components = self.client.list_components()
        return sorted(definition.id for component in components for definition in component.definitions)

    def read_recorded_home(self) -> object:
        """Return the ID of the environment's home tenant as ConfigDB records it."""
        return self.client.get_values(ENVIRONMENT_ID, (), self.bookkeeping_id)["tenant"]

    def assert_readable_by(self, owner: str) -> None:
        """Assert that the registry gives the tenant all data sources, and that their values are intact."""
        for name, definition_id in self.definition_ids.items():
            assert self.registry.get_data_source(ResourcePath(owner, ENVIRONMENT_ID, name)).definition == definition_id
            assert self.client.get_values(ENVIRONMENT_ID, NODE_LEVEL, definition_id) == {"name": name}

    def assert_owned_by(self, owner: str) -> None:
        """Assert that the tenant owns all data sources in both the registry and ConfigDB, with no definition lost."""
        self.assert_readable_by(owner)
        assert self.list_tenant_component_sources(owner) == sorted(DATA_SOURCES)
        assert self.list_definition_ids() == sorted([*self.definition_ids.values(), self.bookkeeping_id])
        environment = self.client.get_environment(ENVIRONMENT_ID)
        assert environment is not None
        assert set(self.client.get_definitions(environment)) == {*DATA_SOURCES, BOOKKEEPING_DATA_SOURCE}
        assert self.read_recorded_home() == owner
