"""Shell completion of option values: environments, nodes, roles, levels, data sources, keys, runs and tenants.

Completion never prints an error, and offers whatever it has found after one second.
"""

from __future__ import annotations

import contextlib
import functools
import re
import threading
from collections.abc import Callable, Iterable, Iterator, Mapping
from dataclasses import dataclass
from typing import TYPE_CHECKING, Any, TypeAlias

import click
from click.shell_completion import CompletionItem

from configdb_sync.api.session import open_session
from configdb_sync.settings.loader import PARSERS

if TYPE_CHECKING:
    from configdb_sync.api.completion import Suggestions

_TIMEOUT_SECONDS = 1.0
Completer: TypeAlias = Callable[[click.Context, click.Parameter, str], list[CompletionItem]]


@dataclass(frozen=True)
class _CompletionRequest:
    """The parameters that were typed so far, and the word to complete."""

    suggestions: Suggestions
    params: Mapping[str, Any]
    incomplete: str

    def complete_last_list_item(self, names: Iterable[str]) -> Iterator[str]:
        """Yield the incomplete comma-separated list with each name as its last item."""
        earlier_items = self.incomplete[: self.incomplete.rfind(",") + 1]
        # The names come from the nodes, and the shell inserts them without quotes.
        return (earlier_items + name for name in names if re.fullmatch(r"[\w.-]+", name))


def _completer(find_candidates: Callable[[_CompletionRequest], Iterable[str]]) -> Completer:
    """Turn a function that yields candidates into a click callback that has a timeout and ignores errors."""

    @functools.wraps(find_candidates)
    def complete(context: click.Context, _parameter: click.Parameter, incomplete: str) -> list[CompletionItem]:
        # Deferred: it loads the ConfigDB server and the tenant registry, which most commands do not need.
        from configdb_sync.api.completion import Suggestions

        params = dict(context.params)
        environment_id = _get_environment_id(params)
        matches: dict[str, None] = {}

        def collect_matches() -> None:
            with contextlib.suppress(Exception):
                session = open_session(
                    _get_command_line_settings(context),
                    params.get("settings_file"),
                    environment_id=environment_id,
                    ask_nailgun=False,
                )
                candidates = find_candidates(
                    _CompletionRequest(Suggestions(session, environment_id), params, incomplete)
                )
                matches.update((candidate, None) for candidate in candidates if candidate.startswith(incomplete))

        thread = threading.Thread(target=collect_matches, name="completion", daemon=True)
        thread.start()
        thread.join(_TIMEOUT_SECONDS)
        return [CompletionItem(match) for match in matches.copy()]

    return complete


def _get_environment_id(params: Mapping[str, Any]) -> int | None:
    """Return the first environment on the command line, whether ``--env`` takes one ID or several."""
    match = re.search(r"\d+", str(params.get("environment") or params.get("environments") or ""))
    return int(match[0]) if match else None


def _get_command_line_settings(context: click.Context) -> dict[str, Any]:
    """Return the settings on the command line, except Nailgun's: completion must not log in to it."""
    flags = {flag for parameter in context.command.params for flag in parameter.opts}
    return {
        name: value
        for name, value in context.params.items()
        if name in PARSERS and f"--{name.replace('_', '-')}" in flags and not name.startswith("nailgun")
    }


@_completer
def complete_environments(request: _CompletionRequest) -> Iterable[str]:
    """Complete the ID of an environment."""
    return map(str, request.suggestions.iter_environment_ids())


@_completer
def complete_nodes(request: _CompletionRequest) -> Iterable[str]:
    """Complete the last item of a list of nodes."""
    return request.complete_last_list_item(request.suggestions.list_node_names())


@_completer
def complete_roles(request: _CompletionRequest) -> Iterable[str]:
    """Complete the last item of a list of roles."""
    return request.complete_last_list_item(request.suggestions.list_roles())


@_completer
def complete_levels(request: _CompletionRequest) -> Iterable[str]:
    """Complete a hierarchy level and its value."""
    return request.suggestions.iter_levels(request.params.get("level") or None)


@_completer
def complete_data_sources(request: _CompletionRequest) -> Iterable[str]:
    """Complete the name of a data source."""
    return request.suggestions.list_data_sources()


@_completer
def complete_keys(request: _CompletionRequest) -> Iterable[str]:
    """Complete a key, one segment at a time."""
    params = request.params
    return request.suggestions.iter_keys(
        request.incomplete.rpartition(".")[0],
        data_source=params.get("data_source"),
        level=params.get("level"),
        nodes=params.get("node") or (),
        roles=params.get("role") or (),
    )


@_completer
def complete_runs(request: _CompletionRequest) -> Iterator[str]:
    """Complete the ID of a run, newest first."""
    yield "last"
    yield from request.suggestions.list_run_ids()


@_completer
def complete_tenants(request: _CompletionRequest) -> Iterable[str]:
    """Complete the ID of a tenant."""
    return request.suggestions.list_tenant_ids()


OPTION_COMPLETERS: Mapping[str, Completer] = {
    "--env": complete_environments,
    "--node": complete_nodes,
    "--role": complete_roles,
    "--level": complete_levels,
    "--data-source": complete_data_sources,
}
