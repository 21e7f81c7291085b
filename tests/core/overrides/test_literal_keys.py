"""A raw override whose key is written as on the command line is refused, with the form that works."""

import pytest

from tests.support.cloud import Cloud
from tests.support.configdb_server import Api

pytestmark = pytest.mark.parametrize("server", ["sqlite"])

URL = "/environments/5/resources/astute/overrides"
OPTION = "nova.conf:DEFAULT/debug"
FORM = '{"configuration":{"nova_config":{"DEFAULT/debug":{"value":"VALUE"}}}}'
MISTAKES = [
    ({OPTION: "CANARY"}, FORM),
    ({f"/etc/nova/{OPTION}": 1}, FORM),
    ({f"{OPTION}=CANARY": 1}, FORM),
    ({"nova_config/DEFAULT/debug": 1}, FORM),
    ({"configuration.nova_config.DEFAULT/debug.value": 1}, FORM),
    ({"configuration": {OPTION: "CANARY"}}, "configuration"),
    ({"configuration": {"nova_config": {"DEFAULT/debug": "CANARY"}}}, "must be a mapping"),
    ({f"{OPTION}.ensure": "absent"}, '{"ensure":"VALUE"}'),
    ({"nova.db_password": "CANARY"}, '{"nova":{"db_password":"VALUE"}}'),
    ({"nova.db_password=CANARY": 1}, '{"nova":{"db_password":"VALUE"}}'),
]


def test_refusal_has_the_form_that_works_and_no_value(cloud: Cloud, served_api: Api) -> None:
    for document, form in MISTAKES:
        response = served_api.put(URL, document)
        assert (response.status_code, form in str(response.json), "CANARY" in response.text) == (409, True, False), (
            response.text
        )
    assert served_api.get(URL).json == {}


def test_ordinary_keys_are_accepted(cloud: Cloud, served_api: Api) -> None:
    options = {"nova_config": {"DEFAULT/debug": {"value": True}}}
    document = {"nova::api::port": 1, "10.0.0.1": 1, "hosts": {"a.example.com": 1}, "configuration": options}
    assert served_api.put(URL, document).status_code == 204


def test_config_override_refuses_too(cloud: Cloud) -> None:
    result = cloud.cli("config", "override", "-r", "astute", "--new-key", "--set", f'"{OPTION}"=true')
    assert FORM in result.err
