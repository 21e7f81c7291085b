"""A result of the Python API cannot be mistaken for the value or the success that it reports."""

import re
from collections.abc import Iterator
from contextlib import closing
from operator import attrgetter
from pathlib import Path

import pytest

from configdb_sync import api
from configdb_sync.basics.common.truth import NoTruthValue
from tests.support.cloud import DEFAULT_SETTINGS, Cloud
from tests.support.command_line import CommandLine

SECRET = "CANARY-s3cr3t-Pw"


@pytest.fixture
def env(cli: CommandLine, tmp_path: Path) -> Iterator[api.Environment]:
    with closing(Cloud(tmp_path / "nodes", cli, dict(DEFAULT_SETTINGS))) as cloud:
        cloud.add_node(2, debug=False, nova={"db_password": SECRET}, command=f"login {SECRET}")
        cloud.sync()
        yield cloud.env


@pytest.mark.slow
def test_result_as_a_condition_raises_and_names_attributes_that_exist(env: api.Environment) -> None:
    results = [
        env.lookup("debug", node=2),
        env.find("missing"),
        env.compare(),
        env.plan(),
        env.sync(),
        env.plan_rollout(),
        env.overrides.set("debug", True, node=2),
        env.overrides.export(),
        env.overrides.clear(),
        env.history.list(),
    ]
    for result in results:
        with pytest.raises(TypeError, match="test its `") as raised:
            bool(result)
        attrgetter(*re.findall("`(.+?)`", str(raised.value)))(result)


def test_every_exported_result_refuses_to_be_a_condition() -> None:
    parts_of_a_report = {"TaskResult", "TransactionResult"}
    names = {name for name in api.__all__ if name.endswith(("Result", "Report", "Plan"))}
    assert {name for name in names if not issubclass(getattr(api, name), NoTruthValue)} == parts_of_a_report


@pytest.mark.parametrize("value", [True, False, None, 4, 0.5, "kvm", [], {}])
def test_lookup_is_comparable_only_with_another_lookup(value: object) -> None:
    result = api.LookupResult(value, ("2",))
    with pytest.raises(TypeError, match="`value`"):
        _ = result == value
    with pytest.raises(TypeError, match="`value`"):
        _ = value != result
    choices: set[object] = {"kvm", "qemu"}
    with pytest.raises(TypeError, match="`value`"):
        _ = result in choices
    assert result == api.LookupResult(value, ("2",))
    assert result != api.LookupResult("other", ("2",))


@pytest.mark.slow
def test_printed_lookup_shows_the_value_but_never_a_secret(env: api.Environment) -> None:
    result = env.lookup("debug", node=2)
    assert repr(result) == f"{result}" == "LookupResult(value=False, node_ids=('2',))"
    assert "exists=False" in repr(env.lookup("missing", node=2))
    for key in ("nova", "nova.db_password", "command"):
        for show_secrets in (False, True):
            result = env.lookup(key, node=2, explain=True, show_secrets=show_secrets)
            assert SECRET in str(result.value)
            assert SECRET not in f"{result} {result!r}"
