"""A raw override whose key is written as on the command line gets a warning with the form that works."""

import pytest
from configdb_sync.core.overrides.validate.literal_keys import describe_literal_keys

from tests.support.cloud import Cloud

OPTION = "nova.conf:DEFAULT/debug"
FORM = '{"configuration": {"nova_config": {"DEFAULT/debug": {"value": VALUE}}}}'


@pytest.mark.parametrize(
    ("document", "form"),
    [
        ({OPTION: "CANARY"}, FORM),
        ({f"/etc/nova/{OPTION}": 1}, FORM),
        ({f"{OPTION}=CANARY": 1}, FORM),
        ({"nova_config/DEFAULT/debug": 1}, FORM),
        ({"configuration.nova_config.DEFAULT/debug.value": 1}, FORM),
        ({"configuration": {OPTION: "CANARY"}}, FORM),
        ({"configuration": {"nova_config": {"DEFAULT/debug": "CANARY"}}}, FORM),
        ({f"{OPTION}.ensure": "absent"}, '{"ensure": VALUE}'),
        ({"unknown.conf:a/b": 1}, "SERVICE_config"),
        ({"nova.conf": {"DEFAULT/debug": 1}}, "SERVICE_config"),
        ({"DEFAULT/debug": 1}, "SERVICE_config"),
        ({"rabbit.password": "CANARY"}, '{"rabbit": {"password": VALUE}} together with all other keys'),
    ],
)
def test_warning_has_the_form_that_works_and_no_value(document: dict[str, object], form: str) -> None:
    [warning] = describe_literal_keys(document)
    assert form in warning
    assert "CANARY" not in warning


def test_ordinary_keys_get_no_warning() -> None:
    options = {"nova_config": {"DEFAULT/debug": {"value": True}}}
    document = {"nova::api::port": 1, "10.0.0.1": 1, "hosts": {"a.example.com": 1}, "configuration": options}
    assert describe_literal_keys(document) == []


@pytest.mark.slow
@pytest.mark.parametrize("server", ["sqlite", "tuning-box"])
def test_operator_is_warned_whichever_server_took_the_write(cloud: Cloud) -> None:
    cloud.call_api("PUT", None, "overrides", {OPTION: True})
    for command in ("plan", "sync", "override list", "override list --details", "deploy --dry-run"):
        result = cloud.cli(*command.split())
        assert FORM in " ".join((result.out + result.err).split()), command
    assert f'+ literal Hiera key "{OPTION}":' in result.out


@pytest.mark.slow
@pytest.mark.parametrize("server", ["sqlite"])
def test_config_override_warns_too(cloud: Cloud) -> None:
    result = cloud.cli("config", "override", "-r", "astute", "--new-key", "--set", f'"{OPTION}"=true')
    assert FORM in result.out + result.err
