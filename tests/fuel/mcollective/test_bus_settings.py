"""Parsing ``client.cfg`` the way MCollective does, and routing messages on RabbitMQ."""

from collections.abc import Mapping
from pathlib import Path

import pytest

from configdb_sync.errors import BusError, SettingsError
from configdb_sync.fuel.mcollective.bus_settings import (
    BrokerHost,
    BrokerTLS,
    BusLimits,
    BusSettings,
    read_config,
)
from configdb_sync.fuel.mcollective.envelope import Signer

FUEL_CONFIG = """\
# Managed by Puppet
main_collective = mcollective
collectives = mcollective
libdir = /usr/share/mcollective/plugins
loglevel = debug
direct_addressing = 1
ttl = 4294957
identity = master
securityprovider = psk
plugin.psk = CANARY-psk=with=signs
connector = rabbitmq
plugin.rabbitmq.vhost = mcollective
plugin.rabbitmq.pool.size = 1
plugin.rabbitmq.pool.1.host = 10.20.0.2
plugin.rabbitmq.pool.1.port = 61613
plugin.rabbitmq.pool.1.user = mcollective
plugin.rabbitmq.pool.1.password = CANARY-password
plugin.rabbitmq.heartbeat_interval = 30
factsource = yaml
plugin.yaml = /etc/mcollective/facts.yaml
"""


def write_and_read_config(
    directory: Path,
    text: str = FUEL_CONFIG,
    environ: Mapping[str, str] | None = None,
    plugins: Mapping[str, str] | None = None,
) -> BusSettings:
    file = directory / "client.cfg"
    file.write_bytes(text.encode("utf-8", "surrogateescape"))
    for name, content in (plugins or {}).items():
        (directory / "plugin.d").mkdir(exist_ok=True)
        (directory / "plugin.d" / name).write_text(content)
    return read_config(file, environ or {}, identity="host.example.com", uid=0, limits=BusLimits())


def test_fuel_config_is_parsed(tmp_path: Path) -> None:
    settings = write_and_read_config(tmp_path)
    assert settings.hosts == (BrokerHost("10.20.0.2", 61613, "mcollective", "CANARY-password"),)
    assert settings.signer.psk == b"CANARY-psk=with=signs"
    assert (settings.signer.identity, settings.signer.caller, settings.signer.ttl) == ("master", "uid=0", 4294957)
    assert settings.vhost == "mcollective"
    assert settings.heartbeat == 30
    assert not settings.base64
    assert not settings.multiplex
    assert settings.warnings == ()
    assert "CANARY" not in repr(settings) + str(settings) + repr(settings.signer) + repr(settings.hosts)
    assert set(settings.secrets) == {"CANARY-psk=with=signs", "CANARY-password"}


def build_config_without(*prefixes: str) -> str:
    """Return ``FUEL_CONFIG`` without the lines that start with any of ``prefixes``."""
    return "".join(line for line in FUEL_CONFIG.splitlines(True) if not line.startswith(prefixes))


def test_missing_options_use_their_defaults(tmp_path: Path) -> None:
    settings = write_and_read_config(
        tmp_path,
        build_config_without(
            "identity", "ttl", "main_coll", "coll", "plugin.rabbitmq.vhost", "plugin.rabbitmq.pool.1.port"
        ).replace("plugin.rabbitmq.heartbeat_interval = 30\n", ""),
    )
    assert settings.signer.identity == "host.example.com"
    assert settings.signer.ttl == 4294957
    assert settings.signer.collective == "mcollective"
    assert settings.hosts[0].port == 61613
    assert (settings.vhost, settings.heartbeat) == ("/", 0)


def test_whitespace_and_comments_are_handled_like_ruby(tmp_path: Path) -> None:
    text = (
        FUEL_CONFIG.replace("ttl = 4294957", "ttl=77 \t")
        .replace("plugin.psk = ", "plugin.psk   =   ")
        .replace("\n", "\r\n")
    )
    settings = write_and_read_config(tmp_path, "\n   \n#plugin.psk = no\nno sign\n" + text)
    assert settings.signer.ttl == 77
    assert settings.signer.psk == b"CANARY-psk=with=signs"


def test_psk_may_contain_any_bytes(tmp_path: Path) -> None:
    text = FUEL_CONFIG.replace("CANARY-psk=with=signs", "é\udcff\u2028x")
    assert write_and_read_config(tmp_path, text).signer.psk == "é".encode() + b"\xff" + "\u2028x".encode()


@pytest.mark.parametrize("space", ["\u2028", "\u2029", "\x85", "\xa0", "\x1c"])
def test_unicode_spaces_and_line_breaks_belong_to_the_psk(tmp_path: Path, space: str) -> None:
    text = FUEL_CONFIG.replace("CANARY-psk=with=signs", f"{space}x{space} \r")
    assert write_and_read_config(tmp_path, text).signer.psk == f"{space}x{space}".encode()


def test_later_lines_and_plugin_files_take_precedence(tmp_path: Path) -> None:
    text = FUEL_CONFIG + "plugin.rabbitmq.vhost = one\nplugin.rabbitmq.vhost = two\n"
    assert write_and_read_config(tmp_path, text).vhost == "two"
    assert (
        write_and_read_config(
            tmp_path, text, plugins={"rabbitmq.cfg": "# x\nvhost = three\n", "odd": "vhost = no"}
        ).vhost
        == "three"
    )


def test_environment_variables_take_precedence(tmp_path: Path) -> None:
    text = FUEL_CONFIG + "plugin.rabbitmq.pool.1.ssl = 1\nplugin.rabbitmq.pool.1.ssl.cert = /a\n"
    settings = write_and_read_config(
        tmp_path,
        text,
        {
            "MCOLLECTIVE_PSK": "other",
            "STOMP_USER": "me",
            "STOMP_PASSWORD": "secret",
            "MCOLLECTIVE_RABBITMQ_POOL1_SSL_CERT": "/c",
            "MCOLLECTIVE_RABBITMQ_POOL1_SSL_KEY": "/k",
        },
    )
    assert settings.signer.psk == b"other"
    assert (settings.hosts[0].user, settings.hosts[0].password) == ("me", "secret")
    assert settings.hosts[0].tls == BrokerTLS(cert="/c", key="/k")


def test_each_pool_host_has_its_own_tls_settings(tmp_path: Path) -> None:
    text = FUEL_CONFIG.replace("pool.size = 1", "pool.size = 3") + "".join(
        f"plugin.rabbitmq.pool.{index}.{line}\n"
        for index in (2, 3)
        for line in (f"host = mq{index}", "user = u", "password = p", "port = 61614", "ssl = true")
    )
    text += "plugin.rabbitmq.pool.2.ssl.ca = /ca/one, /ca/two\nplugin.rabbitmq.pool.2.ssl.fallback = 1\n"
    text += "plugin.rabbitmq.pool.2.ssl.ciphers = HIGH\nplugin.rabbitmq.pool.3.ssl.fallback = 1\n"
    settings = write_and_read_config(tmp_path, text)
    assert [str(host) for host in settings.hosts] == ["10.20.0.2:61613", "mq2:61614", "mq3:61614"]
    assert [host.tls for host in settings.hosts] == [
        None,
        BrokerTLS(ca=("/ca/one", "/ca/two"), ciphers="HIGH"),
        BrokerTLS(verify=False),
    ]
    # Without verification anyone could pose as the broker, so the user must be told.
    assert len(settings.warnings) == 1
    assert "mq3:61614: TLS without verification" in settings.warnings[0]


def test_optional_settings_are_parsed(tmp_path: Path) -> None:
    text = (
        FUEL_CONFIG
        + "plugin.rabbitmq.base64 = y\nplugin.rabbitmq.agents_multiplex = True\nplugin.psk.callertype = identity\n"
    )
    settings = write_and_read_config(tmp_path, text.replace("interval = 30", "interval = 5"))
    assert settings.base64
    assert settings.multiplex
    assert settings.heartbeat == 30  # shorter intervals are raised to the minimum
    assert settings.signer.caller == "identity=master"


@pytest.mark.parametrize(
    ("text", "message"),
    [
        (build_config_without("connector"), "'connector' is 'activemq'"),
        (FUEL_CONFIG.replace("provider = psk", "provider = ssl"), "'securityprovider' is 'ssl'"),
        (
            build_config_without("plugin.psk"),
            "has no plugin.psk option (add the option to the file or set MCOLLECTIVE_PSK)",
        ),
        (build_config_without("plugin.rabbitmq.pool.size"), "has no plugin.rabbitmq.pool.size"),
        (build_config_without("plugin.rabbitmq.pool.1.host"), "has no plugin.rabbitmq.pool.1.host"),
        (
            build_config_without("plugin.rabbitmq.pool.1.pass"),
            "pool.1.password option (add the option to the file or set STOMP_PASSWORD)",
        ),
        (FUEL_CONFIG + "plugin.rabbitmq.pool.size = 0\n", "plugin.rabbitmq.pool.size is '0'"),
        (FUEL_CONFIG + "plugin.rabbitmq.pool.size = 999999\n", "plugin.rabbitmq.pool.size is '999999'"),
        (FUEL_CONFIG + "plugin.rabbitmq.pool.1.port = 70000\n", "plugin.rabbitmq.pool.1.port is '70000'"),
        (FUEL_CONFIG + "plugin.rabbitmq.pool.1.ssl = maybe\n", "plugin.rabbitmq.pool.1.ssl is 'maybe'"),
        (FUEL_CONFIG + "plugin.rabbitmq.base64 = 2\n", "plugin.rabbitmq.base64 is '2'"),
        (FUEL_CONFIG + "ttl = -1\n", "ttl is '-1'"),
        (FUEL_CONFIG + "ttl = \u0661\n", "ttl is"),
        (FUEL_CONFIG + "identity = a/b\n", "'identity' is 'a/b'"),
        (FUEL_CONFIG + "plugin.rabbitmq.use_reply_exchange = 1\n", "use_reply_exchange is set"),
        ("", "'connector' is 'activemq'"),
    ],
)
def test_invalid_config_error_names_the_option_but_no_secret(tmp_path: Path, text: str, message: str) -> None:
    with pytest.raises(SettingsError) as error:
        write_and_read_config(tmp_path, text)
    assert message in str(error.value)
    assert "client.cfg" in str(error.value)
    assert "CANARY" not in f"{error.value!s} {error.value!r}"


def test_missing_file_is_reported(tmp_path: Path) -> None:
    with pytest.raises(SettingsError, match=r"none\.cfg: No such file or directory.*--mco-config"):
        read_config(tmp_path / "none.cfg", {}, identity="x", uid=0, limits=BusLimits())


def test_destinations_match_mcollective() -> None:
    settings = BusSettings((), Signer("master", b"key"))
    reply_queue = "/temp-queue/mcollective_reply_x"
    headers = {"reply-to": "/temp-queue/mcollective_reply_x", "expiration": "4294967000", "mc_sender": "master"}
    target = settings.route_to_node("17", reply_queue)
    assert (target.destination, target.headers) == ("/exchange/mcollective_directed/17", headers)
    assert settings.route_to_all("discovery", reply_queue).destination == "/exchange/mcollective_broadcast/discovery"


def test_custom_collective_and_multiplexing_change_the_broadcast_destination() -> None:
    settings = BusSettings((), Signer("master", b"key", collective="other", ttl=60), multiplex=True)
    assert settings.route_to_all("discovery", "x").destination == "/exchange/other_broadcast"
    assert settings.route_to_node("1", "x").headers["expiration"] == "70000"


@pytest.mark.parametrize("identity", ["", "a/b", "a b", "é", "1\n", "*"])
def test_invalid_identity_is_rejected(identity: str) -> None:
    settings = BusSettings((), Signer("master", b"key"))
    with pytest.raises(BusError, match="not a valid MCollective identity"):
        settings.route_to_node(identity, "x")
