"""Files named in the settings are checked before any connection is attempted."""

from pathlib import Path

import pytest

from configdb_sync.basics.common.exit_codes import ExitCode
from tests.support.command_line import CommandLine

BROKER = """\
plugin.rabbitmq.pool.size = 1
plugin.rabbitmq.pool.1.host = 127.0.0.1
plugin.rabbitmq.pool.1.port = 1
plugin.rabbitmq.pool.1.user = mcollective
plugin.rabbitmq.pool.1.password = CANARY
plugin.psk = CANARY
connector = rabbitmq
securityprovider = psk
"""


@pytest.mark.parametrize("stage", [(), ("--stage", "main")])
@pytest.mark.parametrize(
    ("option", "content"),
    [("ca", None), ("ca", "no certificate"), ("cert", None), ("cert", "no certificate"), ("ciphers", None)],
)
def test_unusable_tls_file_is_a_usage_error(
    cli: CommandLine, tmp_path: Path, option: str, content: str | None, stage: tuple[str, ...]
) -> None:
    tls_file = tmp_path / "tls.pem"
    if content is not None:
        tls_file.write_text(content)
    config_file = tmp_path / "client.cfg"
    config_file.touch(mode=0o600)
    config_file.write_text(
        f"{BROKER}plugin.rabbitmq.pool.1.ssl = 1\nplugin.rabbitmq.pool.1.ssl.{option} = {tls_file}\n"
    )
    # With these limits, the test would hang if the error were retried.
    bus_options = (
        "--from",
        "mcollective",
        "--mco-config",
        config_file,
        "--mco-attempts",
        100,
        "--mco-connect-limit",
        3600,
    )
    result = cli("sync", "--env", 5, *bus_options, *stage)
    output = result.out + result.err
    assert result.code == ExitCode.USAGE, output
    assert "plugin.rabbitmq.pool.1.ssl" in output
    assert str(config_file) in output
    assert option == "ciphers" or str(tls_file) in output
    assert "CANARY" not in output


@pytest.mark.parametrize(
    ("options", "faulty_option"),
    [
        (("--from", "mcollective", "--mco-config", "/nowhere/client.cfg"), "--mco-config"),
        (("--configdb", "https://127.0.0.1:1", "--configdb-ca", "/nowhere/ca"), "--configdb-ca"),
        (("--configdb", "https://127.0.0.1:1", "--configdb-token-file", "/nowhere/t"), "--configdb-token-file"),
        (("--nailgun", "https://127.0.0.1:1", "--nailgun-ca", "/nowhere/ca"), "--nailgun-ca"),
    ],
)
def test_missing_file_is_reported_with_its_option(
    cli: CommandLine, tmp_path: Path, options: tuple[str, ...], faulty_option: str
) -> None:
    (tmp_path / "trees/node-1/etc/hiera").mkdir(parents=True)
    source = () if "--from" in options else ("--from", tmp_path / "trees")
    result = cli("sync", "--env", 5, *source, *options)
    assert result.code == ExitCode.USAGE, result.err
    assert faulty_option in result.err
    assert "/nowhere" in result.err
