"""Summing the usage log for charge-back."""

import json
from pathlib import Path

import pytest

from configdb_sync.basics.common.exit_codes import ExitCode
from configdb_sync.tenants.usage import TenantUsage, summarize_usage
from tests.tenants.support import run_cli_command


def build_usage_line(tenant: str | None, method: str = "GET", status: int = 200, day: int = 1, size: int = 10) -> bytes:
    record = {"time": f"2026-11-{day:02}T12:00:00.000000Z", "tenant": tenant, "method": method, "status": status}
    return json.dumps({**record, "bytes": size, "seconds": 0.25}).encode() + b"\n"


LOG_CONTENT = b"".join(
    [
        build_usage_line("a"),
        build_usage_line("a", "HEAD", 204, day=2, size=0),
        build_usage_line("a", "PUT", 202, day=3),
        build_usage_line("\u2211", "DELETE", 410, day=30),
        build_usage_line(None, status=400),
    ]
)


@pytest.fixture
def log_path(tmp_path: Path) -> Path:
    path = tmp_path / "usage.log"
    path.write_bytes(LOG_CONTENT)
    return path


def test_requests_are_summed_by_tenant(log_path: Path) -> None:
    assert summarize_usage([log_path]).tenants == [
        TenantUsage("a", requests=3, changes=1, rejected=0, bytes=20, seconds=0.75),
        TenantUsage("\u2211", requests=1, changes=1, rejected=1, bytes=10, seconds=0.25),
        TenantUsage(None, requests=1, changes=0, rejected=1, bytes=10, seconds=0.25),
    ]


@pytest.mark.parametrize(
    ("since", "until", "requests"),
    [("2026-11", "2026-12", 3), ("2026-11-02", None, 2), (None, "2026-11-03", 2), ("2026-12", None, 0)],
)
def test_period_includes_start_and_excludes_end(
    log_path: Path, since: str | None, until: str | None, requests: int
) -> None:
    report = summarize_usage([log_path], since, until)
    assert sum(usage.requests for usage in report.tenants if usage.tenant == "a") == requests


@pytest.mark.parametrize(
    "line",
    [
        b"",
        b'{"time": "2026',
        b"[]",
        b"null",
        b"\xff",
        build_usage_line("a").replace(b'"a"', b'"\xff"'),
        build_usage_line("a").replace(b'"a"', b'["a"]'),
        build_usage_line("a").replace(b'"status": 200', b'"status": "x"'),
        build_usage_line("a").replace(b'"bytes"', b'"octets"'),
        b'{"unknown": ' + b"[" * 100_000,
    ],
    ids=lambda line: ascii(line[-30:]),
)
def test_invalid_line_is_counted_and_skipped(log_path: Path, line: bytes) -> None:
    log_path.write_bytes(line.rstrip() + b"\n" + LOG_CONTENT)
    report = summarize_usage([log_path])
    assert report.invalid_lines == 1
    assert report.tenants[0].requests == 3


def test_command_sums_several_files(log_path: Path) -> None:
    result = run_cli_command("tenant", "usage", log_path, log_path, "--since", "2026-11", "--format", "json")
    assert result.code == ExitCode.OK
    expected_row = {"tenant": "a", "requests": 6, "changes": 2, "rejected": 0, "bytes": 40, "seconds": 1.5}
    assert result.json["tenants"][0] == expected_row
    first_row = run_cli_command("tenant", "usage", log_path).out.splitlines()[1]
    assert first_row.split() == ["a", "3", "1", "0", "20", "0.75"]


def test_command_reports_an_invalid_time_a_missing_file_and_a_truncated_line(log_path: Path) -> None:
    assert run_cli_command("tenant", "usage", log_path, "--since", "yesterday").code == ExitCode.USAGE
    assert run_cli_command("tenant", "usage", log_path.with_name("missing")).code == ExitCode.USAGE
    truncated_content = LOG_CONTENT[:-5]
    log_path.write_bytes(truncated_content)
    result = run_cli_command("tenant", "usage", log_path)
    assert result.code == ExitCode.PARTIAL
    assert "1 invalid line" in result.err


@pytest.mark.parametrize(
    "options",
    [
        ("--since", "2026-13"),
        ("--until", "2026-02-30"),
        ("--until", "2026-11-01T25"),
        ("--since", "2027-01", "--until", "2026-12"),
        ("--since", "2026-11", "--until", "2026-11-01"),
    ],
    ids=" ".join,
)
def test_invalid_or_empty_period_is_a_usage_error(log_path: Path, options: tuple[str, ...]) -> None:
    result = run_cli_command("tenant", "usage", log_path, *options)
    assert (result.code, options[0] in result.err) == (ExitCode.USAGE, True)


def test_requests_without_a_tenant_are_labeled(log_path: Path) -> None:
    assert run_cli_command("tenant", "usage", log_path).out.splitlines()[-1].startswith("(no tenant) ")
