"""Choose the format of a plan or report."""

from collections.abc import Iterator
from pathlib import Path
from typing import Any

from configdb_sync.core.sync.plan import Plan
from configdb_sync.core.sync.report.markdown import render_plan_markdown, render_report_markdown
from configdb_sync.core.sync.report.outcome import Report
from configdb_sync.core.sync.report.outputs import PlanOutput, ReportOutput
from configdb_sync.core.sync.report.text import render_plan_text, render_report_text
from configdb_sync.errors import SettingsError

_FORMAT_BY_SUFFIX = {".json": "json", ".md": "markdown", ".txt": "text"}


def detect_format(path: Path) -> str:
    """Return the report format for a file extension. Raises ``SettingsError`` if the extension is unknown."""
    try:
        return _FORMAT_BY_SUFFIX[path.suffix.lower()]
    except KeyError:
        raise SettingsError(
            f"the report {path.name[:100]} has an unknown extension", hint="use .json, .md or .txt"
        ) from None


def render_result(result: Plan | Report, output_format: str, *, brief: bool = False) -> Iterator[str]:
    """Yield the lines of a plan or report as ``text`` or ``markdown``.

    The effect of ``brief`` depends on the output:

    - A plan lists identical changes once, instead of repeating them for each node.
    - A text report is shortened as described in ``render_report_text``.
    - A Markdown report is not affected.
    """
    if isinstance(result, Plan):
        render_plan = render_plan_markdown if output_format == "markdown" else render_plan_text
        return render_plan(result, brief=brief)
    return render_report_markdown(result) if output_format == "markdown" else render_report_text(result, brief=brief)


def build_output(result: Plan | Report) -> PlanOutput | ReportOutput:
    """Return the JSON form of a plan or report."""
    return PlanOutput.from_plan(result) if isinstance(result, Plan) else ReportOutput.from_report(result)


def render_for_storage(report: Report) -> dict[str, Any]:
    """Return a report in all formats, for the run history."""
    return {
        "json": ReportOutput.from_report(report),
        "text": list(map(str, render_report_text(report))),
        "markdown": list(render_report_markdown(report)),
    }
