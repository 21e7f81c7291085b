"""``configdb-sync ping`` as a user sees it."""

from __future__ import annotations

import json
from collections.abc import Callable
from pathlib import Path

import pytest

from configdb_sync.common.exit_codes import ExitCode
from configdb_sync.mcollective import client
from configdb_sync.mcollective.marshal import dumps
from tests.mcollective.fake import PASSWORD, PSK, USER, Peer, reply_to_all, run_broker
from tests.mcollective.test_broker import refuse
from tests.support.clocks import FastForwardClock
from tests.support.product import Product
from tests.support.trees import create_node_trees


def config(directory: Path, port: int) -> Path:
    file = directory / "client.cfg"
    pool = "plugin.rabbitmq.pool"
    file.write_text(
        f"connector = rabbitmq\nsecurityprovider = psk\nplugin.psk = {PSK}\nidentity = master\n"
        f"plugin.rabbitmq.vhost = mcollective\n{pool}.size = 1\n{pool}.1.host = 127.0.0.1\n{pool}.1.port = {port}\n"
        f"{pool}.1.user = {USER}\n{pool}.1.password = {PASSWORD}\n"
    )
    return file


@pytest.fixture
def clock(monkeypatch: pytest.MonkeyPatch) -> FastForwardClock:
    """The bus's clock."""
    clock = FastForwardClock()
    monkeypatch.setattr(client, "SystemClock", lambda: clock)
    return clock


def pongs(clock: FastForwardClock | None = None) -> Callable[[Peer], None]:
    """Nodes 10 and 9 answer; then, with ``clock``, there are two of 60 seconds left to listen for others."""

    def script(peer: Peer) -> None:
        peer.accept_login()
        for heard in peer.iter_requests():
            for name in ("10", "9"):
                peer.send_reply(heard, sender=name, body=dumps("pong"))
            if clock is not None:
                clock.advance(58)

    return script


def test_who_answers_is_printed(product: Product, tmp_path: Path, clock: FastForwardClock) -> None:
    with run_broker(pongs(clock), pongs()) as fake:
        file = config(tmp_path, fake.port)
        found = product("ping", "--mco-config", file, "--mco-timeout", "60")
        assert (found.code, found.out, found.err) == (ExitCode.OK, "9\n10\n", "2 nodes answered\n")
        assert product("ping", "--mco-config", file, "--node", "9, 10").code == ExitCode.OK


def test_who_should_have_answered_is_named(product: Product, tmp_path: Path, clock: FastForwardClock) -> None:
    with run_broker(pongs(clock)) as fake:
        options = ("--mco-config", config(tmp_path, fake.port), "--mco-timeout", "60", "--node", "9,3", "--node", "4")
        found = product("ping", *options)
        assert (found.code, found.err) == (ExitCode.PARTIAL, "2 nodes answered, missing: 3, 4\n")
        found = product("ping", *options, "--format", "json")
        assert json.loads(found.out) == {"version": 1, "answered": ["9", "10"], "missing": ["3", "4"]}


@pytest.mark.parametrize("selection", ["--role=compute", "--node=node-3,node-9.example.com"])
def test_nodes_are_selected_by_name_or_role(
    product: Product, tmp_path: Path, clock: FastForwardClock, selection: str
) -> None:
    assert product("sync", "--env", 5, "--from", create_node_trees(tmp_path / "trees", "3", "9")).code == ExitCode.OK
    with run_broker(pongs(clock)) as fake:
        result = product(
            "ping", "--mco-config", config(tmp_path, fake.port), "--mco-timeout", 60, selection, "-f", "json"
        )
    assert (result.code, result.json["missing"]) == (ExitCode.PARTIAL, ["3"])


def test_debug_shows_the_bus_and_no_secret(
    product: Product, tmp_path: Path, clock: FastForwardClock, caplog: pytest.LogCaptureFixture
) -> None:
    with run_broker(pongs(clock)) as fake:
        options = ("--mco-config", config(tmp_path, fake.port), "--mco-timeout", "60")
        assert product("ping", "--debug", "-q", *options).err == ""
    lines = [record.getMessage() for record in caplog.records]
    assert lines == [f"connected to broker 127.0.0.1:{fake.port}", "2 nodes replied to the discovery ping"]
    assert not {PSK, PASSWORD} & {*caplog.text.split()}


def test_nobody_answers(product: Product, tmp_path: Path) -> None:
    def silent(peer: Peer) -> None:
        peer.accept_login()
        peer.read()
        peer.read()

    with run_broker(silent) as fake:
        found = product("ping", "--mco-config", config(tmp_path, fake.port), "--mco-timeout", "0.3")
    assert (found.code, found.err) == (ExitCode.NODES, "0 nodes answered\n")


@pytest.mark.parametrize("script", [refuse, reply_to_all])
def test_no_secret_is_shown(
    product: Product, tmp_path: Path, script: object, capfd: pytest.CaptureFixture[str]
) -> None:
    with run_broker(script) as fake:  # type: ignore[arg-type]
        found = product("ping", "--mco-config", config(tmp_path, fake.port), "--mco-timeout", "0.3")
    assert found.code == (ExitCode.NODES if script is refuse else ExitCode.OK)
    assert "CANARY" not in found.out + found.err + "".join(capfd.readouterr())


def test_no_settings_of_mcollective(product: Product, tmp_path: Path) -> None:
    found = product("ping", "--mco-config", tmp_path / "none.cfg")
    assert found.code == ExitCode.USAGE
    assert "none.cfg, which is not a file" in found.err
