"""Commands import only what they need, so that they start quickly."""

import subprocess
import sys
from collections.abc import Iterable
from pathlib import Path

import pytest

from configdb_sync import api
from configdb_sync.basics.common.exit_codes import ExitCode
from tests.support.command_line import CommandLine
from tests.support.trees import create_node_trees

OPTIONAL_LIBRARIES = (
    *("alembic", "mako", "requests", "keystoneauth1", "tornado", "rich", "jinja2", "stomp", "psycopg"),
    *("oslo_policy", "sqlalchemy.dialects.postgresql", "sqlalchemy.orm"),
)
API_MODULES = ("configdb_sync.api", "sqlalchemy", "werkzeug")
SINGLE_VALUE_COMMANDS = (
    ("config", "get", "--level", "nodes=1", "--resource", "globals", "--key", "use_syslog"),
    ("override", "set", "--node", "1", "--new-key", "workers=4"),
    ("lookup", "--node", "1", "use_syslog"),
)
SCRIPT = """\
import sys
from configdb_sync.cli.main import cli, main
try:
    {call}
except SystemExit:
    pass
print(*sys.modules, file=sys.stderr)
"""


def list_imported_modules(*arguments: str, call: str = "main(sys.argv[1:])") -> set[str]:
    """Run ``call`` in a new interpreter with these arguments, and return the names of the modules that it imported."""
    command = [sys.executable, "-c", SCRIPT.format(call=call), *arguments]
    process = subprocess.run(command, capture_output=True, text=True, check=True)
    return set(process.stderr.split())


def select_modules_in_packages(modules: Iterable[str], packages: Iterable[str]) -> set[str]:
    prefixes = tuple(f"{package}." for package in packages)
    return {module for module in modules if f"{module}.".startswith(prefixes)}


@pytest.mark.slow
@pytest.mark.parametrize("arguments", ["--version", "--help", "nonsense", "admin --help", "serve --help"])
def test_top_level_commands_do_not_import_the_api(arguments: str) -> None:
    assert not select_modules_in_packages(list_imported_modules(*arguments.split()), API_MODULES + OPTIONAL_LIBRARIES)


@pytest.mark.slow
def test_completing_command_names_does_not_import_the_api() -> None:
    call = "assert 'sync' in [item.value for item in cli.shell_complete(cli.context_class(cli), 's')]"
    assert not select_modules_in_packages(list_imported_modules(call=call), API_MODULES + OPTIONAL_LIBRARIES)


@pytest.mark.slow
def test_single_value_commands_do_not_import_optional_libraries(cli: CommandLine, tmp_path: Path) -> None:
    assert cli("sync", "--env", 5, "--from", create_node_trees(tmp_path / "trees", "1")).code == ExitCode.OK
    for arguments in SINGLE_VALUE_COMMANDS:
        modules = list_imported_modules(*arguments, "--env", "5", "--state", str(cli.state))
        assert "sqlalchemy.dialects.sqlite" in modules, "the command did not get as far as the database"
        unneeded_packages = (*OPTIONAL_LIBRARIES, "configdb_sync.tenant_service", "configdb_sync.operations.backup")
        assert not select_modules_in_packages(modules, unneeded_packages), arguments


@pytest.mark.slow
def test_lookup_does_not_import_other_operations(cli: CommandLine, tmp_path: Path) -> None:
    assert cli("sync", "--env", 5, "--from", create_node_trees(tmp_path / "trees", "1")).code == ExitCode.OK
    modules = list_imported_modules("lookup", "--node", "1", "use_syslog", "--state", str(cli.state))
    assert "configdb_sync.configdb.server.documents" in modules, "the command did not get as far as the documents"
    operations = (
        "core.deploy",
        "core.history",
        "fuel.mcollective",
        "fuel.nailgun",
        "core.sync",
        "tenants",
        "operations.watch",
    )
    assert not select_modules_in_packages(modules, (f"configdb_sync.{package}" for package in operations))


@pytest.mark.slow
def test_api_package_imports_its_names_on_first_use() -> None:
    """Every command imports the package, so it must not load the operations."""
    modules = list_imported_modules(call="import configdb_sync.api")
    assert select_modules_in_packages(modules, API_MODULES) == {"configdb_sync.api"}


@pytest.mark.slow
@pytest.mark.parametrize(
    ("arguments", "unneeded_packages"),
    [
        ("sync", ("core.deploy.runner", "core.history", "operations.status.reader", "operations.watch")),
        ("override list", ("core.deploy.runner", "core.sync.run", "fuel.nodes.health", "tenants")),
        ("status", ("core.deploy.runner", "core.history", "core.sync.run", "fuel.nodes.health")),
    ],
)
def test_frequent_commands_do_not_import_other_operations(
    cli: CommandLine, tmp_path: Path, arguments: str, unneeded_packages: tuple[str, ...]
) -> None:
    assert cli("sync", "--env", 5, "--from", create_node_trees(tmp_path / "trees", "1")).code == ExitCode.OK
    modules = list_imported_modules(*arguments.split(), "--state", str(cli.state))
    assert "configdb_sync.configdb.server.documents" in modules, "the command did not get as far as the documents"
    assert not select_modules_in_packages(modules, (f"configdb_sync.{package}" for package in unneeded_packages))


def test_api_exports_every_public_name() -> None:
    assert all(hasattr(api, name) for name in api.__all__)
    assert set(api.__all__) <= set(dir(api))
    assert not hasattr(api, "Nonsense")
