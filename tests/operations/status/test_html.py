"""Rendering HTML: escaping, the content security policy, formatting and the templates."""

import base64
import hashlib
import re
from datetime import UTC, datetime, timedelta
from html.parser import HTMLParser
from typing import Any

import msgspec
import pytest
from hypothesis import given
from hypothesis import strategies as st
from jinja2 import UndefinedError

from configdb_sync.basics.common.versioned_cache import VersionedCache
from configdb_sync.core.overrides.tracking.states import DeploymentState, State
from configdb_sync.core.sync.report.outputs import ProblemOutput
from configdb_sync.operations.status.render import html
from configdb_sync.operations.status.render.links import Links
from configdb_sync.operations.status.render.single_file import FileLinks
from configdb_sync.operations.status.views.matrix import MatrixColumn
from configdb_sync.operations.status.views.runs import RunNodeItem, RunView, UnsafeChangeItem
from configdb_sync.tenants.representations import SelfLink

NOW = datetime(2026, 11, 30, 12, tzinfo=UTC)
RUN = RunView(
    id="req-1",
    environment=1,
    kind="sync",
    stage=None,
    started_at=NOW - timedelta(minutes=2),
    finished_at=None,
    duration_seconds=None,
    outcome="OK",
    node_count=1,
    failed_node_count=0,
    links=SelfLink(self="/"),
    author="root",
    host="fuel",
    source="cloud",
    exit_code=0,
    uploads=0,
    writes=0,
    problem_count=0,
    transferred_bytes=0,
    digest=None,
    fatal_error=None,
    problems=[],
    unsafe_changes=[],
    unsafe_digest=None,
    unattempted_nodes=[],
    nodes=[RunNodeItem(node="1", fqdn=None, outcome="failed", uploads=0, writes=0, problem_count=1)],
)


def render_error_page(text: str) -> str:
    return html.render("error.html", **html.build_base_context(NOW), title=text, message=text, request_id="r")


def parse_tags(text: str) -> list[Any]:
    """Return the start tags with their attributes, and the end tags, in document order."""
    tags: list[Any] = []

    class TagParser(HTMLParser):
        def handle_starttag(self, tag: str, attrs: list[tuple[str, str | None]]) -> None:
            tags.append((tag, attrs))

        def handle_endtag(self, tag: str) -> None:
            tags.append(tag)

    TagParser().feed(text)
    return tags


def test_content_security_policy_allows_only_the_embedded_style_and_script() -> None:
    policy, page = html.build_security_policy(), render_error_page("text")
    for tag, directive in (("style", "style-src"), ("script", "script-src")):
        (content,) = re.findall(rf"<{tag}>(.*?)</{tag}>", page, flags=re.DOTALL)
        digest = base64.b64encode(hashlib.sha256(content.encode()).digest()).decode()
        assert f"{directive} 'sha256-{digest}';" in policy
    for source in ("unsafe", "http:", "https:", "*", "'self' "):
        assert source not in policy
    assert "default-src 'none'" in policy
    assert "frame-ancestors 'none'" in policy
    assert " style=" not in page
    assert not re.search(r"\son[a-z]+=", page)


@pytest.mark.slow
@given(st.text(max_size=60))
def test_text_cannot_inject_tags(text: str) -> None:
    assert parse_tags(render_error_page(text)) == parse_tags(render_error_page("text"))


@pytest.mark.parametrize("text", ["\u202e", "\u2066", "\u200f", "\x00", "\x1b", "\r\n", "\x7f", "\u2028", "\ud800"])
def test_control_characters_and_direction_marks_are_escaped(text: str) -> None:
    escaped_text = html.escape_invisible(f"a{text}b")
    assert escaped_text.isprintable()
    assert escaped_text.startswith("a\\u")


def test_long_value_is_truncated_and_shows_its_length() -> None:
    assert len(html.format_value("x" * 1_000_000)) < 500
    assert "(1,000,002 characters)" in html.format_value("x" * 1_000_000)


@pytest.mark.parametrize(
    "source", ["{{ missing }}", "{{ run.missing }}", "{% if run.missing %}{% endif %}", "{{ run.missing is present }}"]
)
def test_undefined_name_is_an_error(source: str) -> None:
    with pytest.raises(UndefinedError):
        html.get_jinja_environment().from_string(source).render(run=RUN)


def test_run_page_shows_problems_and_withheld_changes() -> None:
    problem = ProblemOutput("Node", "disk is full", "free some space", "1", "globals", None, None, None)
    run = msgspec.structs.replace(
        RUN,
        fatal_error=msgspec.structs.replace(problem, message="connection lost"),
        problems=[msgspec.structs.replace(problem, node=str(node_id)) for node_id in range(1, 91)],
        unsafe_changes=[UnsafeChangeItem("astute", "astute.yaml", ["a", "b"], 3, "1")],
        unsafe_digest="abc123",
        unattempted_nodes=["2", "3"],
    )
    page = html.render("run.html", **html.build_base_context(NOW), view=run, environment=1, links=Links())
    for text in ("connection lost", "disk is full", "free some space", "2 of 3 keys", "approve abc123", "2 nodes"):
        assert text in page
    assert page.count("disk is full") == 1
    assert "and 80 more" in page


@pytest.mark.parametrize(
    ("seconds", "text"), [(None, ""), (0.04, "0.0 s"), (12.4, "12 s"), (185, "3 min 5 s"), (7800, "2 h 10 min")]
)
def test_format_duration(seconds: float | None, text: str) -> None:
    assert html.format_duration(seconds) == text


@pytest.mark.parametrize(
    ("seconds_ago", "text"),
    [(5, "just now"), (300, "5 min ago"), (7200, "2 hours ago"), (86400, "1 day ago"), (-60, "just now")],
)
def test_format_age(seconds_ago: int, text: str) -> None:
    assert html.format_age(NOW - timedelta(seconds=seconds_ago), NOW) == text


def test_standalone_file_shows_no_relative_times() -> None:
    macros: Any = html.get_jinja_environment().get_template("macros.html").module
    assert "2 min ago" in macros.last_run(RUN, NOW, FileLinks())
    text = macros.last_run(RUN, None, FileLinks())
    assert "11:58:00" in text
    assert "ago" not in text
    assert "(on 1 node)" in text


def test_cached_matrix_cells_link_to_the_level_of_their_row() -> None:
    columns: list[html.Column] = [
        (MatrixColumn(name=name), url) for name, url in [("a", "/a"), ("b", "/b"), ("c", None)]
    ]
    states = ((State.CURRENT,), (), (State.FAILED, State.PENDING))
    renderer = html.CellRenderer(columns, [states], "?level=")
    assert [source.name for source, _ in renderer.columns] == ["a", "c"]
    assert [source.name for source, _ in renderer.empty_columns] == ["b"]
    first_row, second_row = (renderer.render(states, f"nodes%3D{node_id}") for node_id in (1, 2))
    assert first_row.replace("nodes%3D1", "nodes%3D2") == second_row
    assert 'href="/a?level=nodes%3D1"' in first_row
    assert "href" not in renderer.render(states, None)


def test_cache_entry_is_reused_until_its_stamp_changes_or_it_is_evicted() -> None:
    cache = VersionedCache(max_entries=2)
    assert cache.get_or_compute("a", version=1, compute=lambda: "first") == "first"
    assert cache.get_or_compute("a", version=1, compute=lambda: "unused") == "first"
    assert cache.get_or_compute("a", version=2, compute=lambda: "second") == "second"
    for key in ("b", "c"):
        cache.get_or_compute(key, version=1, compute=lambda: "other")
    assert cache.get_or_compute("a", version=2, compute=lambda: "third") == "third"


@pytest.mark.parametrize(
    ("deployments", "label"),
    [
        ([DeploymentState.WAITING], "not deployed yet"),
        ([DeploymentState.RUNNING], "being deployed"),
        ([DeploymentState.RUNNING, DeploymentState.WAITING], "not deployed yet"),
        ([DeploymentState.UNKNOWN, DeploymentState.WAITING], "not deployed yet or deployment unknown"),
    ],
)
def test_label_of_synced_files_is_true_of_all_their_keys(deployments: list[DeploymentState], label: str) -> None:
    assert [html.format_state(state, deployments) for state in (State.SYNCED, State.PENDING)] == [label, "pending"]
