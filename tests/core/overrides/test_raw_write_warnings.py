"""A write through the ConfigDB API gets the warnings that the ``config`` commands print."""

import json
import re
from collections.abc import Callable
from typing import Any, NamedTuple

import pytest

from configdb_sync.infrastructure.web.responses import WARNING_HEADER
from tests.support.cloud import Cloud
from tests.support.configdb_server import Api

pytestmark = pytest.mark.parametrize("server", ["sqlite"])

ROOT, NODE = "/environments/5/resources/astute", "/environments/5/nodes/2/resources/astute"


class Case(NamedTuple):
    """One write as a ``config`` command and as a request, and a part of the warning that both must give.

    The word ``JSON`` in ``command`` stands for the options that read ``body`` from standard input.
    """

    command: str
    url: str
    body: Any
    expected: str
    prepare: Callable[[Cloud], object] = lambda _: None


def add_globals(cloud: Cloud) -> None:
    copies = {"workers": 2, "nova": {"db_password": "old", "port": 1}}
    cloud.write(2, "globals", copies | {"default_log_levels": {"amqp": "WARN"}})
    cloud.rewrite(2, debug=False)
    cloud.sync()


def override_node(cloud: Cloud) -> None:
    cloud.env.config.override({"workers": 3}, node=2)


def override_debug(cloud: Cloud) -> None:
    add_globals(cloud)
    cloud.env.config.override({"debug": True}, node=2, data_source="astute")


def replace_overrides(body: Any, expected: str, prepare: Callable[[Cloud], object] = lambda _: None) -> Case:
    return Case("override --node 2 --data-source astute JSON", f"{NODE}/overrides", body, expected, prepare)


CASES = {
    "shadowed": replace_overrides({"workers": 3}, "is shadowed by globals", add_globals),
    "globals": replace_overrides({"debug": True}, "globals task must run", add_globals),
    "environment-shadowed": Case(
        "override --data-source astute --key workers --value 5 --type int",
        f"{ROOT}/overrides/keys/set",
        [["workers", 5]],
        "is shadowed by the raw override",
        override_node,
    ),
    "unknown-node": Case(
        "override --node 9 --new-node --data-source astute JSON",
        "/environments/5/nodes/9/resources/astute/overrides",
        {"workers": 3},
        "applies to no known node",
    ),
    "rm-override": Case(
        "rm-override --node 2 --key debug", f"{NODE}/overrides/keys/delete", [["debug"]], "globals task", override_debug
    ),
    "set-shadowed": Case(
        "set --data-source astute JSON", f"{ROOT}/values", {"workers": 5}, "more specific level shadows workers"
    ),
}


@pytest.mark.parametrize(
    "name", [pytest.param(name, marks=() if name == "shadowed" else pytest.mark.slow) for name in CASES]
)
def test_request_gets_the_warnings_of_the_command(cloud: Cloud, served_api: Api, name: str) -> None:
    case = CASES[name]
    case.prepare(cloud)
    arguments = case.command.replace("JSON", "--type json --value-file -").split()
    result = cloud.cli("config", *arguments, "--dry-run", stdin=json.dumps(case.body))
    assert result.code == 0, result.err
    printed = re.findall(r"^Warning: (.*)", result.out, re.MULTILINE)
    response = served_api.put(case.url, case.body)
    sent = response.headers.getlist(WARNING_HEADER)
    assert response.status_code == 204
    assert set(printed) <= set(sent)
    assert case.expected in "\n".join(sent)


def test_harmless_write_has_no_warning(cloud: Cloud, served_api: Api) -> None:
    assert WARNING_HEADER not in served_api.put(f"{NODE}/overrides", {"workers": 3}).headers


@pytest.mark.parametrize("url", [NODE, "/environments/5/nodes/9/resources/astute"])
def test_value_that_was_pasted_into_a_key_is_not_shown(cloud: Cloud, served_api: Api, url: str) -> None:
    response = served_api.put(f"{url}/overrides", {"nova.db_password=CANARY": 1})
    assert "CANARY" not in f"{response.headers}{response.text}"


def test_headers_are_safe_and_short(cloud: Cloud, served_api: Api) -> None:
    token = "Zq8vN2xK7pL4mR9sT3wY6bC1"
    names = [f"a\r\nInjected: {'€' * 700}{number}" for number in range(20)]
    cloud.rewrite(2, tokens={token: "alice", "other": "CANARY-value"})
    cloud.write(2, "globals", dict.fromkeys(names, 1))
    cloud.sync()
    response = served_api.put(f"{NODE}/overrides", dict.fromkeys(names, 2) | {"tokens": {"other": "CANARY-new"}})
    text = " ".join(response.headers.getlist(WARNING_HEADER))
    assert (response.status_code, text.isascii(), text.isprintable()) == (204, True, True)
    assert len(str(response.headers)) < 4096
    assert [part for part in ("the raw override of", " more") if part not in text] == []
    assert [secret for secret in (token, "CANARY") if secret in text] == []
