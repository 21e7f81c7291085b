"""Markdown is safe to paste into a ticket, whatever the keys, values and names contain."""

from datetime import UTC, datetime

import pytest
from hypothesis import given
from hypothesis import strategies as st
from markdown_it import MarkdownIt
from markdown_it.token import Token

from configdb_sync import errors
from configdb_sync.basics.common.hints import shorten_message
from configdb_sync.cli.formats import format_json
from configdb_sync.core.overrides.report.warnings import OverrideWarning, WarningKind
from configdb_sync.core.sync.diff import LeafChange
from configdb_sync.core.sync.plan import Digests, DocumentChange, EnvironmentChange, FileAction, NodePlan, Plan
from configdb_sync.core.sync.report.formats import build_output, render_result
from configdb_sync.core.sync.report.markdown import format_code, render_plan_markdown, render_report_markdown
from configdb_sync.core.sync.report.outcome import NodeReport, Report

HARMLESS_TOKEN_TYPES = {
    *("heading_open", "heading_close", "paragraph_open", "paragraph_close", "inline", "text", "code_inline"),
    *("bullet_list_open", "bullet_list_close", "list_item_open", "list_item_close", "softbreak"),
}
DIGESTS = Digests(file="f", stored="s", effective_before="e", values="v", target="t")
hostile_text = st.one_of(
    st.text(max_size=40),
    st.text("`<>|*_[]()!#\\ \n&@-", max_size=20),
    st.sampled_from(
        ["`", "``a`", "</li><script>", "](http://x)", "@all", "\n# h", "\u2028x", " ` ", "a`", "---", "1. "]
    ),
)


def parse_tokens(markdown: str) -> list[Token]:
    parser = MarkdownIt("commonmark").enable("table")
    flat_tokens = []
    for token in parser.parse(markdown):
        flat_tokens += [token, *(token.children or [])]
    return flat_tokens


@pytest.mark.slow
@given(hostile_text)
def test_code_span_displays_its_text_literally(text: str) -> None:
    expected = shorten_message(text) or " "
    code_spans = [token for token in parse_tokens(f"- x {format_code(text)} y") if token.type == "code_inline"]
    assert [token.content for token in code_spans] == [expected]


@pytest.mark.slow
@given(hostile_text, hostile_text, hostile_text)
def test_untrusted_text_never_becomes_markup(key: str, value: str, name: str) -> None:
    change = LeafChange((key,), "1", value)
    document = DocumentChange(name, name, False, (change,), FileAction.REPLACE, (change,), DIGESTS)
    problem = errors.DocumentError(value, node=name, file=key)
    node = NodePlan(
        "1",
        fqdn=name,
        changes=(document,),
        undeclared_files=(name,),
        notes=(value,),
        problems=(problem,),
        warnings=(OverrideWarning(WarningKind.SHADOWED, (key,), value, data_source=name),),
    )
    environment = EnvironmentChange(True, name, (key,))
    node_report = NodeReport(node, (name,), (name,), (problem,))
    started_at = datetime(2026, 1, 1, tzinfo=UTC)
    report = Report(
        "req-1", 5, started_at, 1.0, environment, (node_report,), fatal_error=problem, unattempted_nodes=(name,)
    )
    for text in (
        "\n".join(render_plan_markdown(Plan(5, environment, (node,)))),
        "\n".join(render_report_markdown(report)),
    ):
        all_tokens = parse_tokens(text)
        assert {token.type for token in all_tokens} <= HARMLESS_TOKEN_TYPES
        assert sum(token.type == "heading_open" for token in all_tokens) == 4
        # Only fixed wording appears outside code spans.
        plain_text = "".join(token.content for token in all_tokens if token.type == "text")
        assert not set(plain_text) & set("`<>*_[]#|@\\")


@pytest.mark.slow
@given(hostile_text)
def test_text_cannot_break_out_of_its_line(text: str) -> None:
    document = DocumentChange(text, text, True, (), FileAction.REPLACE, (), DIGESTS)
    node = NodePlan(
        "1", changes=(document,), notes=(text,), undeclared_files=(text,), problems=(errors.NodeError(text),)
    )
    plan = Plan(5, EnvironmentChange(False, "c", ()), (node,))
    for output_format in ("text", "markdown"):
        assert all(line.isprintable() for line in render_result(plan, output_format))
    assert all(line.isprintable() for line in format_json(build_output(plan)).split("\n"))


def test_report_shows_only_applied_changes() -> None:
    change = DocumentChange(
        "astute", "astute.yaml", False, (LeafChange(("a",), "1", "2"),), FileAction.REPLACE, (), DIGESTS
    )
    started_at, no_change = datetime(2026, 1, 1, tzinfo=UTC), EnvironmentChange(False, "", ())

    def render_report(*, uploaded: tuple[str, ...] = (), written: tuple[str, ...] = ()) -> str:
        node = NodeReport(NodePlan("1", changes=(change,)), uploaded, written)
        return "\n".join(render_report_markdown(Report("req-1", 5, started_at, 1.0, no_change, (node,))))

    upload_report, write_report = render_report(uploaded=("astute",)), render_report(written=("astute",))
    assert "upload 1 change" in upload_report
    assert "`astute.yaml`: write" not in upload_report
    assert "upload 1 change" not in write_report
    assert "`astute.yaml`: write" in write_report
