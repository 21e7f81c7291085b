"""What operators rely on in a running service: metrics, logs, rate limits and the policy file."""

import json
import logging
import re
from collections import Counter
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from contextvars import copy_context
from pathlib import Path

import pytest
from prometheus_client.parser import text_string_to_metric_families
from prometheus_client.samples import Sample

from configdb_sync.infrastructure.web.service import CURRENT_REQUEST, LoggedRequest, TextFormatter
from configdb_sync.tenant_service.metrics import NO_TENANT, OTHER_TENANTS
from tests.peers.keystone import Keystone
from tests.tenants.support import Api, Service, run_service, run_tenant_service, url_for

METRICS_TOKEN = "CANARY-metrics-token"
LABELED_TENANTS = ['q"\\\n', "\u2211", ":other"]


@pytest.fixture(scope="module")
def service(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Service]:
    """A service with two workers, whose three tenant labels are taken by ``LABELED_TENANTS``."""
    directory = tmp_path_factory.mktemp("operations")
    for name, text in (("policy.yaml", '"admin:delete_tenant": "!"\n'), ("metrics.token", METRICS_TOKEN)):
        (directory / name).write_text(text)
        (directory / name).chmod(0o600)
    arguments = (
        *("--public", "127.0.0.1:0", "--drivers", "none", "--rate", "0.1", "--metrics-tenants", "3"),
        *("--policy-file", str(directory / "policy.yaml"), "--metrics-token-file", str(directory / "metrics.token")),
    )
    with run_service(directory / "state", *arguments) as service:
        # Failed requests must not use up the labels.
        for number in range(4):
            assert service.admin.get(f"/v1.0/missing{number}").status == 404
            assert service.admin.get(f"/v1.0/missing{number}", "X-Auth-Token: wrong").status == 401
        for tenant in LABELED_TENANTS:
            assert service.admin.put(url_for(tenant)).status == 201
        yield service


def read_metric_samples(service: Service, name: str) -> list[Sample]:
    response = service.admin.get("/metrics", f"X-Auth-Token: {METRICS_TOKEN}")
    assert response.status == 200
    assert response.headers["content-type"].startswith("text/plain")
    families = text_string_to_metric_families(response.body.decode())
    return [
        sample for family in families for sample in family.samples if sample.name == f"configdb_sync_tenants_{name}"
    ]


def count_requests_by_tenant(service: Service) -> Counter[str]:
    counts: Counter[str] = Counter()
    for sample in read_metric_samples(service, "usage_requests_total"):
        counts[sample.labels["tenant"]] += int(sample.value)
    return counts


@pytest.mark.slow
def test_usage_metrics_cover_all_workers_and_limit_the_tenant_labels(service: Service) -> None:
    """Tenants beyond the limit of labels are counted together."""
    unlabeled_tenants = ["d", "e"]
    for tenant in unlabeled_tenants:
        assert service.admin.put(url_for(tenant)).status == 201
    counts_before = count_requests_by_tenant(service)
    with ThreadPoolExecutor(8) as pool:
        responses = pool.map(service.admin.get, map(url_for, [*LABELED_TENANTS, *unlabeled_tenants] * 10))
        assert {response.status for response in responses} == {200}
    counts = count_requests_by_tenant(service)
    # The one request without a tenant is the previous scrape.
    assert counts - counts_before == {**dict.fromkeys(LABELED_TENANTS, 10), OTHER_TENANTS: 20, NO_TENANT: 1}
    assert set(counts) == {*LABELED_TENANTS, OTHER_TENANTS, NO_TENANT}
    assert {sample.labels["tenant"] for sample in read_metric_samples(service, "usage_response_bytes_total")} == set(
        counts
    )


@pytest.mark.slow
def test_metrics_report_request_counts_durations_and_outbox_size(service: Service) -> None:
    assert service.admin("BREW", "/v1.0/x").status == 405
    labels = [sample.labels for sample in read_metric_samples(service, "requests_total")]
    assert {"endpoint": "admin", "method": "other", "status": "405"} in labels
    durations = {
        sample.labels["endpoint"]: sample.value for sample in read_metric_samples(service, "request_seconds_count")
    }
    assert durations["admin"] > 1
    assert [sample.value for sample in read_metric_samples(service, "outbox_waiting")] == [0]


def test_metrics_token_can_only_read_metrics(service: Service) -> None:
    """The token is accepted in either header, but only for /metrics on the admin endpoint."""
    api = service.admin
    for url in ("/v1.0", "/audit", "/v1.0/a", "/v1.0/a/audit", "/v1.0/a/action/move?dest=b"):
        assert api.get(url, f"X-Auth-Token: {METRICS_TOKEN}").status in (401, 403)
    request = f"GET /metrics HTTP/1.1\r\nHost: x\r\nConnection: close\r\nAuthorization: Bearer {METRICS_TOKEN}\r\n\r\n"
    assert api.send_raw(request.encode()).status == 200
    assert api.get("/metrics", "X-Auth-Token: ", f"Authorization: Bearer {METRICS_TOKEN}").status == 200
    assert api.get("/metrics").status == 200, "operators may read the metrics too"
    assert api.get("/metrics", "X-Auth-Token: wrong").status == 401
    assert Api(service.public_port, METRICS_TOKEN).get("/metrics").status == 404


def test_policy_file_can_forbid_deleting_tenants(service: Service) -> None:
    assert service.admin.put("/v1.0/protected").status == 201
    response = service.admin.delete("/v1.0/protected")
    assert response.status == 403
    assert "admin:delete_tenant" in response.json["error"]["message"]
    assert service.admin.get("/v1.0/protected").status == 200


def test_rate_limit_applies_per_tenant(service: Service) -> None:
    for tenant in ("busy", "calm"):
        assert service.admin.put(url_for(tenant)).status == 201
    busy_user = service.connect_as_user("busy")
    responses = [busy_user.get("/v1.0/busy") for _ in range(10)]
    assert {response.status for response in responses} == {200, 429}
    assert all(int(response.headers["retry-after"]) >= 1 for response in responses if response.status == 429)
    assert service.connect_as_user("calm").get("/v1.0/calm").status == 200
    assert {service.admin.get("/v1.0/calm").status for _ in range(10)} == {200}, "the admin endpoint has no limit"


@pytest.mark.slow
def test_bad_tokens_are_rate_limited_on_both_endpoints(tmp_path: Path) -> None:
    arguments = ("--drivers", "none", "--public", "127.0.0.1:0", "--workers", "2", "--refused-rate", "0.02")
    with run_service(tmp_path / "state", *arguments) as service:
        for port in (service.admin.port, service.public_port):
            responses = [Api(port, f"bad {number}").get("/v1.0/a") for number in range(12)]
            statuses = Counter(response.status for response in responses)
            assert set(statuses) == {401, 429}
            assert statuses[401] <= 2, "each worker checks one bad token"
            assert all(int(response.headers["retry-after"]) >= 1 for response in responses if response.status == 429)


@pytest.mark.slow
def test_json_log_names_request_and_tenant_but_no_secret(tmp_path: Path) -> None:
    """Every line is JSON, and an expected 503 has no traceback."""
    arguments = ("--log-format", "json", "--configdb", "http://127.0.0.1:1", "--max-age", "0", "--workers", "1")
    with run_tenant_service(tmp_path / "state", *arguments) as (api, process):
        assert api.put("/v1.0/%E2%88%91").status == 201
        assert api.put("/v1.0/b").status == 201
        response = api.post("/v1.0/%E2%88%91/action/move?dest=b")
        assert response.status == 503
        process.terminate()
        _, log = process.communicate(timeout=30)
    records = [json.loads(line) for line in log.splitlines()]
    request_id = response.headers["x-openstack-request-id"]
    request_records = [record for record in records if record.get("request_id") == request_id]
    assert {(record["tenant"], record["level"]) for record in request_records} == {("\u2211", "warning")}
    assert not any("exception" in record for record in records)
    for record in records:
        assert re.fullmatch(r"\d{4}-\d\d-\d\dT\d\d:\d\d:\d\d\.\d{6}Z", record["time"])
        assert re.fullmatch("service-[0-9a-f]{8}", record["run"])
    assert api.token not in log


@pytest.mark.slow
def test_keystone_outage_gives_503_and_is_logged_with_the_request(tmp_path: Path) -> None:
    """Lines from libraries name the request and tenant too, and lines outside a request do not."""
    environ = Keystone("http://127.0.0.1:1/v3", tmp_path).environ
    arguments = ("--auth", "keystone", "--drivers", "none", "--workers", "1")
    with run_tenant_service(tmp_path / "state", *arguments, **environ) as (api, process):
        response = api.get("/v1.0/a%20%E2%88%91", "X-Auth-Token: CANARY-token")
        assert (response.status, response.headers["retry-after"]) == (503, "5")
        assert api.get("/v1.0", "X-Auth-Token: ").status == 401
        assert api.get("/healthz", "X-Auth-Token: ").status == 200
        head = "GET /v1.0/a%20%E2%88%91 HTTP/1.1\r\nHost: x\r\nConnection: close\r\nX-Auth-Token: {}CANARY\r\n\r\n"
        assert api.send_raw(head.format("\xa0").encode("latin-1")).status == 401
        assert {api.send_raw(head.format("").encode()).status for _ in range(40)} == {503}
        process.terminate()
        _, log = process.communicate(timeout=30)
    assert 0 < log.count("because Keystone is unavailable") < 40, "anyone can cause these lines"
    assert "Traceback" not in log
    messages = re.findall("^[A-Z]+ (.*)", log, re.MULTILINE)
    request_prefix = f"{response.headers['x-openstack-request-id']} tenant 'a \\u2211' "
    assert any(message.startswith(f"{request_prefix}keystonemiddleware") for message in messages), log
    for message in messages:
        assert re.match(r"req-\S+ tenant 'a \\u2211' |service-[0-9a-f]{8} ", message), message
    assert "CANARY" not in log


def test_thread_with_a_copied_context_logs_the_request_id() -> None:
    formatter = TextFormatter("service-1")
    record = logging.LogRecord("some.library", logging.WARNING, "", 0, "message", (), None)
    with ThreadPoolExecutor(1) as pool:
        token = CURRENT_REQUEST.set(LoggedRequest("req-1", "a\nb"))
        request_line = pool.submit(copy_context().run, formatter.format, record)
        unrelated_line = pool.submit(formatter.format, record)
        CURRENT_REQUEST.reset(token)
    assert request_line.result() == "WARNING req-1 tenant 'a\\nb' some.library: message"
    assert unrelated_line.result() == formatter.format(record) == "WARNING service-1 some.library: message"
