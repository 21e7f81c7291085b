"""Renders the Jinja templates. All values are escaped, and a page loads nothing from other URLs.

Each page embeds the stylesheet and the script. The content security policy lists their hashes, so an injected style or
script has no effect.
"""

import base64
import hashlib
import json
import re
import shlex
from collections.abc import Collection, Iterable, Sequence
from datetime import UTC, datetime
from functools import cache, lru_cache
from pathlib import Path
from typing import Any

from jinja2 import Environment, FileSystemLoader, StrictUndefined
from markupsafe import Markup
from msgspec import UNSET

from configdb_sync.basics.common.grouping import group_pairs
from configdb_sync.basics.common.hints import add_environment
from configdb_sync.basics.common.names import parse_level_path
from configdb_sync.basics.common.package import __version__
from configdb_sync.basics.common.wording import format_count, format_names, sanitize_line
from configdb_sync.basics.hiera.keys import format_printable_key
from configdb_sync.core.overrides.tracking.states import DeploymentState, State
from configdb_sync.core.sync.report.outputs import ProblemOutput
from configdb_sync.operations.findings.model import (
    NEXT_COMMANDS,
    Finding,
    FindingKind,
    group_findings,
    list_next_commands,
)
from configdb_sync.operations.status.file_states import FILE_STATES, STATES_BY_FINDING, FileStates
from configdb_sync.operations.status.render.links import Links, Navigation, format_environment_title, quote_level
from configdb_sync.operations.status.views.matrix import MatrixColumn, MatrixView

TEMPLATE_DIRECTORY = Path(__file__).parent / "templates"
MAX_VALUE_LENGTH = 400
"""The maximum number of characters to display for a value. A longer value is truncated, and its length is shown."""
_DEPLOYMENT_LABELS = {
    DeploymentState.WAITING: "not deployed yet",
    DeploymentState.RUNNING: DeploymentState.RUNNING.value,
    DeploymentState.UNKNOWN: DeploymentState.UNKNOWN.value,
}
_MAX_NODES_IN_COMMAND = 10
_AT_PUNCTUATION = re.compile(r"(?<=[/.,;=>@])|(?=\\)")
_LONG_WORD = re.compile(r"(\S{25,})")
_AFTER_SEPARATOR = re.compile(r"(?<=[/.])|(?<=::)")


@cache
def _read_asset(name: str) -> str:
    return (TEMPLATE_DIRECTORY / name).read_text(encoding="utf-8").strip()


def _compute_base64_sha256(text: str) -> str:
    return base64.b64encode(hashlib.sha256(text.encode("utf-8")).digest()).decode("ascii")


@cache
def build_security_policy(*, is_served_over_http: bool = True) -> str:
    """Return the content security policy for a page.

    Pass ``is_served_over_http=False`` for a standalone HTML file. The policy then forbids submitting forms, and omits
    ``frame-ancestors``, which works only in an HTTP header.
    """
    directives = [
        "default-src 'none'",
        f"style-src 'sha256-{_compute_base64_sha256(_read_asset('style.css'))}'",
        f"script-src 'sha256-{_compute_base64_sha256(_read_asset('script.js'))}'",
        "img-src data:",
        "base-uri 'none'",
    ]
    directives += ["form-action 'self'", "frame-ancestors 'none'"] if is_served_over_http else ["form-action 'none'"]
    return "; ".join(directives)


def escape_invisible(value: Any) -> Any:
    """Escape control characters and text direction marks in a string. Other values are returned unchanged."""
    if isinstance(value, str) and not isinstance(value, Markup) and not value.isprintable():
        return sanitize_line(value)
    return value


def format_value(value: Any) -> str:
    """Format a value as one line of JSON for display, truncating it if it is long."""
    text = json.dumps(value, ensure_ascii=False)
    if len(text) <= MAX_VALUE_LENGTH:
        return text
    return f"{text[:MAX_VALUE_LENGTH]}… ({len(text):,} characters)"


def format_duration(seconds: float | None) -> str:
    """Format a duration, such as ``0.4 s``, ``3 min 5 s`` or ``2 h 10 min``."""
    if seconds is None:
        return ""
    if seconds < 10:
        return f"{seconds:.1f} s"
    minutes, seconds = divmod(round(seconds), 60)
    hours, minutes = divmod(minutes, 60)
    if hours:
        return f"{hours} h {minutes} min"
    return f"{minutes} min {seconds} s" if minutes else f"{seconds} s"


def _format_time(time: datetime | str) -> str:
    """Format a time or an ISO 8601 string in UTC, to the second."""
    time = datetime.fromisoformat(time) if isinstance(time, str) else time
    return f"{time.astimezone(UTC):%Y-%m-%d %H:%M:%S}"


@lru_cache(maxsize=1024, typed=True)  # Most nodes have the same keys and values.
def allow_breaks_between_words(name: str) -> Markup:
    """Allow a line break after each slash, dot and double colon in a name."""
    return Markup("<wbr>").join(escape_invisible(part) for part in _AFTER_SEPARATOR.split(name))


@lru_cache(maxsize=1024, typed=True)
def allow_breaks_in_long_words(text: str) -> Markup:
    """Allow line breaks at punctuation in long unbroken strings, such as URLs, so that they fit narrow screens."""
    # Because the pattern has a capturing group, split() returns the long strings at the odd indexes.
    return Markup("").join(
        Markup("<wbr>").join(map(escape_invisible, _AT_PUNCTUATION.split(part) if index % 2 else [part]))
        for index, part in enumerate(_LONG_WORD.split(text))
    )


def format_age(time: datetime, now: datetime | None) -> str:
    """Format how long ago a time was, such as ``5 min ago``.

    Returns an empty string if ``now`` is None. This is used for standalone HTML files, where a relative time would
    become outdated.
    """
    if now is None:
        return ""
    seconds = int((now - time).total_seconds())
    if seconds < 60:
        return "just now"
    minutes = seconds // 60
    if minutes < 60:
        return f"{minutes} min ago"
    hours = minutes // 60
    count, unit = (hours, "hour") if hours < 24 else (hours // 24, "day")
    return f"{format_count(count, unit)} ago"


def suggest_commands(subject: str | Finding, environment_id: int, node_ids: Sequence[str] = ()) -> dict[str, str]:
    """Return the commands that resolve a finding or the state ``pending``, each with its purpose, which may be empty.

    Other states have no command, because the step that works depends on their findings.

    The commands select ``node_ids`` with ``--node``, unless the list is too long. Commands for drift always list the
    nodes. Otherwise, they could accept or undo unrelated edits on other nodes.
    """
    if isinstance(subject, Finding):
        purposes, is_drift = list_next_commands(subject), subject.kind is FindingKind.DRIFT
    else:
        purposes, is_drift = {NEXT_COMMANDS[FindingKind.PENDING]: ""} if subject == State.PENDING else {}, False
    lists_nodes = len(node_ids) <= _MAX_NODES_IN_COMMAND or is_drift
    selection = f" --node {shlex.quote(','.join(node_ids))}" if node_ids and lists_nodes else ""
    return {
        f"configdb-sync {command} --env {environment_id}{selection}": purpose for command, purpose in purposes.items()
    }


def format_state(state: str, deployments: Iterable[DeploymentState | None] = ()) -> str:
    """Return the display label for a state.

    Users could mistake "synced" for "finished", so this state is displayed with a label such as "not deployed yet". The
    label is chosen from ``deployments``, the deployment states of the synced keys.
    """
    if state != State.SYNCED:
        return state
    found = set(deployments)
    if DeploymentState.WAITING in found:
        found.discard(DeploymentState.RUNNING)  # "not deployed yet" also covers a running deployment.
    return " or ".join(label for entry, label in _DEPLOYMENT_LABELS.items() if entry in found) or "not deployed yet"


def group_by_cause(problems: Iterable[ProblemOutput]) -> list[list[ProblemOutput]]:
    """Group the problems that differ only in where they occurred."""
    problems_by_cause = group_pairs((problem.cause or problem.message, problem) for problem in problems)
    return list(problems_by_cause.values())


def get_status_css_class(status: str | None) -> str:
    """Return the CSS class for a status or for the outcome of a run."""
    if status in {"OK", "done"}:
        return "ok"
    if status in {"BUILD", "RUNNING"}:
        return "busy"
    # ACTIVE only means that the last sync succeeded. Green would suggest that nothing is pending or has drifted.
    return "none" if status in {None, "", "null", "ACTIVE"} else "bad"


@cache
def get_jinja_environment() -> Environment:
    """Return the Jinja environment. It escapes all output and raises an error for an undefined name."""
    environment = Environment(
        loader=FileSystemLoader(TEMPLATE_DIRECTORY),
        autoescape=True,
        undefined=StrictUndefined,
        finalize=escape_invisible,
        trim_blocks=True,
        lstrip_blocks=True,
    )
    environment.filters |= {
        "value": format_value,
        "key": format_printable_key,
        "quote_level": quote_level,
        "parse_level": lambda path: dict(parse_level_path(path)),
        "names": format_names,
        "by_cause": group_by_cause,
        "finding_groups": group_findings,
        "finding_class": lambda kind: STATES_BY_FINDING.get(kind, "bad"),
        "count_of": format_count,
        "breakable": allow_breaks_between_words,
        "wrappable": allow_breaks_in_long_words,
        "duration": format_duration,
        "time": _format_time,
        "age": format_age,
        "with_environment": add_environment,
        "state_label": format_state,
        "status_class": get_status_css_class,
    }
    # Unlike "is defined", this test fails for a misspelled field instead of silently returning false.
    environment.tests["present"] = lambda value: value != UNSET
    environment.globals |= {
        "style": Markup(_read_asset("style.css")),  # noqa: S704  # shipped with the package
        "script": Markup(_read_asset("script.js")),  # noqa: S704  # shipped with the package
        "version": __version__,
        "environment_title": format_environment_title,
        "next_commands": suggest_commands,
        "file_states": FILE_STATES,
    }
    return environment


def render(template: str, **variables: Any) -> str:
    """Render a template."""
    return get_jinja_environment().get_template(template).render(**variables)


def _get_macro(template_name: str, macro_name: str) -> Any:
    return getattr(get_jinja_environment().get_template(template_name).module, macro_name)


def build_base_context(now: datetime, *, user: str = "", can_sign_out: bool = False) -> dict[str, Any]:
    """Return the variables that ``base.html`` needs."""
    return {
        "policy": None,
        "now": now,
        "navigation": Navigation(),
        "page_url": "",
        "is_stale": False,
        "can_sign_out": can_sign_out,
        "user": user,
    }


Column = tuple[MatrixColumn, "str | None"]
"""A data source and the URL of its page, if it has one."""


class CellRenderer:
    """Renders the cells of the node status table, which has one row per node and one column per data source.

    Most nodes have the same file states, so each combination of states is rendered only once.

    ``columns`` lists the data sources that have a file on at least one node. ``empty_columns`` lists the rest.
    """

    # NUL is the placeholder for the node's level in each link. All other NUL characters are escaped, so the placeholder
    # is unambiguous.
    _LEVEL_PLACEHOLDER = Markup("\0")

    def __init__(
        self,
        columns: Sequence[Column],
        state_rows: Collection[FileStates],
        level_separator: str,
        deployments: Sequence[DeploymentState] = (),
    ) -> None:
        self._deployments = deployments
        self._render_cells = _get_macro("cells.html", "cells")
        self._used_indexes = [index for index in range(len(columns)) if any(states[index] for states in state_rows)]
        self._level_separator = level_separator
        self._cache: dict[tuple[object, ...], str] = {}
        self.columns = [columns[index] for index in self._used_indexes]
        self.empty_columns = [column for index, column in enumerate(columns) if index not in self._used_indexes]

    def render(self, states: FileStates, encoded_level: str | None) -> Markup:
        """Render the cells of a node. ``encoded_level`` is its percent-encoded level path, or None if unknown."""
        cache_key = (*states, encoded_level is None)
        if cache_key not in self._cache:
            cells = [(*column, states[index]) for column, index in zip(self.columns, self._used_indexes, strict=True)]
            placeholder = None if encoded_level is None else self._LEVEL_PLACEHOLDER
            self._cache[cache_key] = str(
                self._render_cells(cells, placeholder, self._level_separator, self._deployments)
            )
        return Markup(self._cache[cache_key].replace("\0", encoded_level or ""))  # noqa: S704  # the level is percent-encoded


def render_matrix(view: MatrixView, links: Links) -> Markup:
    """Render the status of each data source on each node as an HTML table."""
    columns: list[Column] = [
        (source, None if source.tenant is None else links.data_source(view.environment, source.name))
        for source in view.data_sources
    ]
    renderer = CellRenderer(columns, {row.states for row in view.nodes}, links.level_separator, view.deployments)
    rows = [(row, renderer.render(row.states, quote_level(row.level))) for row in view.nodes]
    table: Markup = _get_macro("macros.html", "matrix")(view, renderer, rows, links)
    return table
