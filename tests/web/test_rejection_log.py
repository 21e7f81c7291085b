"""The log of rejected requests (R5)."""

from __future__ import annotations

from configdb_sync.web.worker import RejectionLog


def test_rejections_are_summarized_once_per_minute() -> None:
    lines: list[str] = []
    log = RejectionLog(lines.append)
    for second in range(150):
        log.record("odd" if second % 2 else "even", f"10.0.0.{second}", float(second))
        log.flush_if_due(float(second))
    assert len(lines) == 3
    log.flush_if_due(151.0, final=True)
    expected = [
        (": 1 x even;", "10.0.0.0"),
        ("60 s: 30 x even, 30 x odd;", "10.0.0.60"),
        ("60 s: 30 x even, 30 x odd;", "10.0.0.120"),
        (": 14 x even, 15 x odd;", "10.0.0.149"),
    ]
    for line, (counts, address) in zip(lines, expected, strict=True):
        assert counts in line
        assert line.endswith(address)


def test_first_rejection_after_a_quiet_minute_is_logged_immediately() -> None:
    lines: list[str] = []
    log = RejectionLog(lines.append)
    log.record("400 malformed request", "a", 0.0)
    log.flush_if_due(61.0)
    assert len(lines) == 1
    log.record("400 malformed request", "b", 62.0)
    assert lines[1].endswith("from b")
