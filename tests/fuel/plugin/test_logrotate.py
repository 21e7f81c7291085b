"""``logrotate`` rotates the usage log of a running service without losing a line."""

import gzip
import json
import subprocess
import threading
from pathlib import Path

import pytest

from configdb_sync.errors import SettingsError
from configdb_sync.tenants.usage import summarize_usage
from tests.fuel.plugin.conftest import ROOT
from tests.tenants.support import run_tenant_service


def read_request_ids(directory: Path) -> list[str]:
    request_ids = []
    for path in directory.iterdir():
        text = gzip.decompress(path.read_bytes()).decode() if path.suffix == ".gz" else path.read_text()
        request_ids += [json.loads(line)["request_id"] for line in text.splitlines()]
    return request_ids


@pytest.mark.needs("logrotate")
def test_rotation_loses_no_line_and_needs_no_restart(tmp_path: Path) -> None:
    directory = tmp_path / "log"
    directory.mkdir(mode=0o700)
    config_text = (ROOT / "services/logrotate").read_text().replace("/var/log/configdb-sync", str(directory))
    config = tmp_path / "logrotate.conf"
    config.write_text(config_text)
    config.chmod(0o644)
    rotate_command = ["logrotate", "--force", "--state", str(tmp_path / "rotated"), str(config)]
    arguments = ("--drivers", "none", "--workers", "2", "--usage-log", str(directory / "usage.log"))
    with run_tenant_service(tmp_path / "state", *arguments) as (api, process):
        stop, request_counts = threading.Event(), [0, 0]

        def send_requests(index: int) -> None:
            while not stop.is_set():
                assert api("GET", "/v1.0/nobody").status == 404
                request_counts[index] += 1

        callers = [threading.Thread(target=send_requests, args=(index,)) for index in range(len(request_counts))]
        for caller in callers:
            caller.start()
        try:
            for _ in range(6):
                count_before_rotation = sum(request_counts)
                rotation = subprocess.run(rotate_command, capture_output=True, text=True, check=False)
                assert (rotation.returncode, rotation.stderr) == (0, ""), rotation.stderr
                while sum(request_counts) < count_before_rotation + 20:
                    assert all(caller.is_alive() for caller in callers)
        finally:
            stop.set()
            for caller in callers:
                caller.join()
        assert process.poll() is None
    names = sorted(path.name for path in directory.iterdir())
    assert names == ["usage.log", "usage.log.1", *(f"usage.log.{number}.gz" for number in range(2, 7))]
    assert {path.stat().st_mode & 0o777 for path in directory.iterdir()} == {0o600}
    request_ids = read_request_ids(directory)
    assert len(request_ids) == len(set(request_ids))
    report = summarize_usage(directory.iterdir())
    assert (sum(usage.requests for usage in report.tenants), report.invalid_lines) == (len(request_ids), 0)
    damaged = directory / "usage.log.2.gz"
    for content in (damaged.read_bytes()[:-10], b"not compressed"):
        damaged.write_bytes(content)
        with pytest.raises(SettingsError, match="not a complete gzip file"):
            summarize_usage([damaged])
    # The service's self-checks may add up to two lines.
    assert sum(request_counts) <= len(request_ids) <= sum(request_counts) + 2
