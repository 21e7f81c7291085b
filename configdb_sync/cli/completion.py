"""Completion of values in the shell: environments, nodes, levels, data sources, keys, runs, tenants.

What is there comes from the product's own database and from ConfigDB, if both exist: completion makes and upgrades
nothing, asks nobody for a password, prints no error, and gives what it has after a second.
"""

from __future__ import annotations

import contextlib
import functools
import importlib
import logging
import os
import re
import sys
import threading
from collections.abc import Callable, Iterable, Iterator, Mapping
from contextlib import closing, contextmanager
from dataclasses import dataclass
from pathlib import Path
from typing import TYPE_CHECKING, Any, ClassVar, TypeAlias

import click
from click.shell_completion import BashComplete, CompletionItem, add_completion_class, split_arg_string

from configdb_sync.common.clock import SystemClock
from configdb_sync.common.names import RECORDS_DATA_SOURCE, natural_sort_key
from configdb_sync.settings.loader import PARSERS

if TYPE_CHECKING:
    from configdb_sync.api.session import Session
    from configdb_sync.common.names import LevelPath
    from configdb_sync.configdb.client import ConfigDBClient
    from configdb_sync.inventory.nodes import Inventory
    from configdb_sync.store.database import Database

_TIMEOUT_SECONDS = 1.0
_MAX_RUNS = 50
_MAX_TENANTS = 1000
Completer: TypeAlias = Callable[[click.Context, click.Parameter, str], list[CompletionItem]]


@dataclass(frozen=True)
class _Line:
    """The command line so far: ``flags`` are its settings; ``incomplete`` is the word at work."""

    params: Mapping[str, Any]
    flags: Mapping[str, Any]
    incomplete: str

    @functools.cached_property
    def session(self) -> Session:
        from configdb_sync.api.session import open_session

        return open_session(
            self.flags, self.params.get("settings_file"), environment_id=self._number, ask_nailgun=False
        )

    @property
    def _number(self) -> int | None:
        given = self.params.get("environment") or self.params.get("environments")
        found = re.match(r"\d+", str(given or ""))
        return int(found[0]) if found else None

    @functools.cached_property
    def environment(self) -> int:
        """The given, configured or only environment. Raises ``ValueError`` if there is no such default."""
        environment_id = self.session.settings.env if self._number is None else self._number
        if environment_id is None:
            with self.configdb() as client:
                (environment_id,) = (environment.id for environment in client.list_environments() if environment.id > 0)
        return environment_id

    def _require(self, url: str | None, name: str) -> None:
        """Raise ``LookupError`` if the database isn't there yet: a setting's URL, else a file in the state directory."""
        from configdb_sync.settings.state_directory import locate_state
        from configdb_sync.store.engine import parse_database_url

        path = locate_state(self.session.settings.state, os.environ, is_root=os.geteuid() == 0) / name
        if url is not None:
            address = parse_database_url(url, name)
            path = Path(address.database or "" if address.get_backend_name() == "sqlite" else os.devnull)
        if not path.exists():
            raise LookupError

    @contextmanager
    def own(self) -> Iterator[Database]:
        """Yield the product's own database, as it is. Raises ``LookupError`` if there is none."""
        from configdb_sync.store.database import Database

        self._require(self.session.settings.database, "configdb-sync.sqlite")
        with closing(
            Database(self.session.database_url, description="the product's own database", outage_timeout=0)
        ) as database:
            yield database

    @contextmanager
    def configdb(self) -> Iterator[ConfigDBClient]:
        """Yield a client that asks once. Raises ``LookupError`` if there is no embedded ConfigDB yet."""
        from configdb_sync.api.embedded import EMBEDDED
        from configdb_sync.http.session import RetryPolicy

        if self.session.settings.configdb == EMBEDDED:
            from configdb_sync.configdb_server.schema import SCHEMA
            from configdb_sync.store.bootstrap import is_schema_current

            self._require(self.session.settings.configdb_database, "configdb.sqlite")
            if not is_schema_current(self.session.configdb_database_url, SCHEMA, description="ConfigDB"):
                raise LookupError  # a client would bring it up to date
        with self.session.open_client(policy=RetryPolicy(attempts=1)) as client:
            yield client

    @functools.cached_property
    def inventory(self) -> Inventory:
        """The environment's nodes. Unlike ``Session.load_inventory``, this never creates or upgrades a database."""
        from configdb_sync.inventory.storage import load_inventory
        from configdb_sync.store.records import load_fqdns

        with self.own() as database:
            fqdns = load_fqdns(database, self.environment)
        with self.configdb() as client:
            levels = self.session.settings.levels
            return load_inventory(client, self.environment, levels=levels, data_sources=(), fqdns=fqdns)

    def resolve_levels(self) -> LevelPath:
        """Return the level whose keys to offer: that of ``--level``, else that of the first selected node."""
        from configdb_sync.configdb import changes

        if self.level_options:
            return self.inventory.resolve_levels(changes.parse_levels(self.level_options))
        return self.inventory.select(self.params.get("node") or (), self.params.get("role") or ())[0].levels

    @property
    def level_options(self) -> tuple[str, ...]:
        """The value of ``--level``, if it was given."""
        return (level,) if (level := self.params.get("level")) else ()

    def extend_list(self, names: Iterable[str]) -> Iterator[str]:
        """Yield the incomplete comma-separated list with each name as its last item."""
        head = self.incomplete[: self.incomplete.rfind(",") + 1]
        # The names come from the nodes, and the shell inserts them without quotes.
        return (head + name for name in names if re.fullmatch(r"[\w.-]+", name))


def _completer(find: Callable[[_Line], Iterable[str]]) -> Completer:
    """Make a completer of a function that yields values; those found within the time count, whatever happens."""

    def complete(context: click.Context, _parameter: click.Parameter, incomplete: str) -> list[CompletionItem]:
        # What all need is loaded before the time runs: it is for databases and peers.
        importlib.import_module("configdb_sync.api.session")
        found: dict[str, None] = {}
        params = context.params
        options = {name for one in context.command.params for name in one.opts}
        settings = {name for name in PARSERS if f"--{name.replace('_', '-')}" in options}
        # Not Nailgun's: completion doesn't log in to it for settings.
        flags = {name: params[name] for name in settings & params.keys() if not name.startswith("nailgun")}
        line = _Line(dict(params), flags, incomplete)

        def work() -> None:
            with contextlib.suppress(Exception):
                found.update((value, None) for value in find(line) if value.startswith(incomplete))

        thread = threading.Thread(target=work, name="completion", daemon=True)
        thread.start()
        thread.join(_TIMEOUT_SECONDS)
        return [CompletionItem(value) for value in [*found]]

    return complete


@_completer
def complete_environments(line: _Line) -> Iterator[str]:
    """Complete the number of an environment."""
    from configdb_sync.store.runs import RunStore

    with contextlib.suppress(Exception), line.own() as database:
        newest = RunStore(database, SystemClock()).list_recent(None, _MAX_RUNS)
        yield from sorted({str(run.environment) for run in newest}, key=natural_sort_key)
    with line.configdb() as client:
        yield from sorted((str(one.id) for one in client.list_environments()), key=natural_sort_key)


@_completer
def complete_nodes(line: _Line) -> Iterator[str]:
    """Complete the last item of a list of nodes."""
    return line.extend_list(alias for node in line.inventory.nodes for alias in node.aliases)


@_completer
def complete_roles(line: _Line) -> Iterator[str]:
    """Complete the last item of a list of roles."""
    from configdb_sync.inventory.nodes import list_roles

    return line.extend_list(list_roles(line.inventory.nodes))


@_completer
def complete_levels(line: _Line) -> Iterator[str]:
    """Complete a level and its value: the next one below those that are named."""
    from configdb_sync.configdb import changes

    given = {name for name, _ in changes.parse_levels(line.level_options)}
    with line.configdb() as client:
        for name in changes.require_environment(client, line.environment).levels:
            if name not in given:
                for value in sorted(client.list_level_values(line.environment, name), key=natural_sort_key):
                    yield f"{name}={value}"


@_completer
def complete_data_sources(line: _Line) -> Iterator[str]:
    """Complete the name of a data source."""
    from configdb_sync.configdb import changes

    with line.configdb() as client:
        yield from sorted(
            client.get_definitions(changes.require_environment(client, line.environment)).keys() - {RECORDS_DATA_SOURCE}
        )


@_completer
def complete_keys(line: _Line) -> Iterator[str]:
    """Complete a key, one part after another: of the data source, or of all."""
    from configdb_sync.configdb import changes
    from configdb_sync.hiera.keys import format_key
    from configdb_sync.inventory.keys import get_value, parse_key

    head = line.incomplete[: line.incomplete.rfind(".") + 1]
    with line.configdb() as client:
        definitions = client.get_definitions(changes.require_environment(client, line.environment))
        definitions = {name: definition for name, definition in definitions.items() if name != RECORDS_DATA_SOURCE}
        data_source, level_path = line.params.get("data_source"), line.resolve_levels()
        for definition in [definitions[data_source]] if data_source else definitions.values():
            document = client.get_effective(line.environment, level_path, definition.id)
            block = get_value(document, parse_key(head[:-1]) if head else ())
            for key in block if isinstance(block, dict) else ():
                # The shell would remove the quotes from a segment that needs them.
                if format_key([key]) == key and key.isprintable():
                    yield head + key


@_completer
def complete_runs(line: _Line) -> Iterator[str]:
    """Complete the ID of a run, the newest first."""
    yield "last"
    from configdb_sync.store.runs import RunStore

    with line.own() as database:
        environment = line.params.get("environment")
        for run in RunStore(database, SystemClock()).list_recent(environment, _MAX_RUNS):
            yield run.id


@_completer
def complete_tenants(line: _Line) -> Iterator[str]:
    """Complete the ID of a tenant."""
    from configdb_sync.tenants import queries

    with line.own() as database:
        page = database.read(lambda connection: queries.list_tenants(connection, None, _MAX_TENANTS))
        yield from (tenant.id for tenant in page.items)


OPTION_COMPLETERS: Mapping[str, Completer] = {
    "--env": complete_environments,
    "--node": complete_nodes,
    "--role": complete_roles,
    "--level": complete_levels,
    "--data-source": complete_data_sources,
}
"""What completes the values of options that say what a command works on."""


class PortableBashComplete(BashComplete):
    """Completion for bash 4.2, which Fuel masters have, and later: click's own needs 4.4, and words without ``=``."""

    source_template: ClassVar[str] = """\
%(complete_func)s() {
    local IFS=$'\\n' item
    COMPREPLY=()
    for item in $(COMP_LINE="${COMP_LINE:0:$COMP_POINT}" %(complete_var)s=bash_complete "$1" 2>/dev/null); do
        case $item in
            dir,*) compopt -o dirnames ;;
            file,*) compopt -o default ;;
            plain,*) COMPREPLY+=("${item#plain,}") ;;
        esac
    done
}
complete -F %(complete_func)s %(prog_name)s
"""
    _cut = 0

    def source(self) -> str:
        """Return the script for the shell, whatever its version is."""
        return self.source_template % self.source_vars()

    def get_completion_args(self) -> tuple[list[str], str]:
        """Return the words before the one at work, and that one."""
        line = os.environ.get("COMP_LINE", "")
        words = split_arg_string(line)[1:]
        incomplete = "" if not words or line[-1:].isspace() else words.pop()
        # Bash replaces only what follows one of these.
        self._cut = max(incomplete.rfind("="), incomplete.rfind(":")) + 1
        return words, incomplete

    def format_completion(self, item: CompletionItem) -> str:
        """Return a line for the script."""
        return f"{item.type},{str(item.value)[self._cut :]}"


def complete_and_exit(group: click.Group, variable: str) -> None:
    """Answer the shell's question and end the process: without an error, and without waiting for a slow peer.

    ``variable``: the one that holds the question.
    """
    add_completion_class(PortableBashComplete)
    logging.disable()
    code = 1
    with Path(os.devnull).open("w", encoding="utf-8") as nowhere, contextlib.redirect_stderr(nowhere):
        try:
            group.main(prog_name="configdb-sync", complete_var=variable)
        except SystemExit as end:
            code = int(end.code or 0)
        except Exception:
            code = 1
    with contextlib.suppress(OSError):
        sys.stdout.flush()
    os._exit(code)
