"""A first guess either works, or its error leads to the fix without repeating a secret."""

import re
import shlex
import shutil
from datetime import UTC, datetime, timedelta
from pathlib import Path

import click
import pytest

from configdb_sync.basics.common.exit_codes import ExitCode
from configdb_sync.basics.common.times import parse_duration, parse_future_time, parse_past_time
from configdb_sync.basics.settings.loader import PARSERS
from configdb_sync.cli.help import DocumentedCommand
from configdb_sync.cli.main import main
from configdb_sync.core.overrides.model.expiry import parse_expiry
from configdb_sync.errors import SettingsError
from tests.cli.support import LEAF_COMMANDS
from tests.support.command_line import CommandLine
from tests.support.fixtures import ROOT
from tests.support.trees import create_node_trees

NOW = datetime(2027, 3, 10, 12, tzinfo=UTC)


def get_usage_error(line: str, capsys: pytest.CaptureFixture[str]) -> str:
    with pytest.raises(SystemExit) as exit_request:
        main(shlex.split(line))
    assert exit_request.value.code == ExitCode.USAGE
    return capsys.readouterr().err


@pytest.mark.parametrize(
    ("line", "advice"),
    [
        ("snyc", "Did you mean 'sync'?"),
        ("admin bakup", "Did you mean 'backup'?"),
        ("config rm_override -k debug", "'rm-override'"),
        ("tenant token blue --replce", "'--replace'"),
        ("plan --evn=1", "'--env'"),
        ("diff debug", "1 unexpected extra argument. For example: `configdb-sync diff"),
        ("status --env production", "`configdb-sync status` lists the environments"),
        ("xyzzy", "Try 'configdb-sync --help'"),
    ],
)
def test_wrong_command_line_gets_advice(line: str, advice: str, capsys: pytest.CaptureFixture[str]) -> None:
    assert advice in get_usage_error(line, capsys)


def test_every_command_has_the_class_that_hides_extra_arguments() -> None:
    assert [path for path, command in LEAF_COMMANDS.items() if not isinstance(command, DocumentedCommand)] == []


@pytest.mark.parametrize(
    "line",
    [
        "set rabbit.password=CANARY --all",
        "set rabbit.password CANARY --all",
        "set 'rabbit={password: CANARY}' --all",
        "override rabbit.password=CANARY --all",
        "find --value CANARY",
        "backup file --database=postgresql://user:CANARY@host/db",
        "-- --password=CANARY",
        "sync --password=CANARY",
        "sync --password CANARY",
        "sync -pCANARY",
        "deploy --yes=CANARY",
    ],
)
def test_unknown_command_or_option_repeats_no_secret(line: str, capsys: pytest.CaptureFixture[str]) -> None:
    error = get_usage_error(line, capsys)
    assert "CANARY" not in error


@pytest.mark.parametrize(
    "line",
    [
        "lookup rabbit.password CANARY --node 1",
        "lookup rabbit.password --node 1 CANARY",
        "config override --key rabbit.password CANARY",
        "sync rabbit.password=CANARY more",
        "sync CANARY",
    ],
)
def test_parser_repeats_no_secret(line: str, capsys: pytest.CaptureFixture[str]) -> None:
    error = get_usage_error(line, capsys)
    assert "extra argument" in error
    assert "CANARY" not in error


@pytest.mark.parametrize("command", ["set", "help override set", "override set --yes", "config override --key", "get"])
@pytest.mark.parametrize("separator", [" ", " = ", "= ", " --all ", " --env 1 "])
@pytest.mark.parametrize("secret", ["48151623", "hunter2=x"])
def test_secret_is_hidden_wherever_it_follows_its_key(
    command: str, separator: str, secret: str, capsys: pytest.CaptureFixture[str]
) -> None:
    assert secret[:7] not in get_usage_error(f"{command} rabbit.password{separator}{secret}", capsys)


@pytest.mark.parametrize(
    "command",
    ["lookup", "find", "diff -k", "config get -k", "config rm-override -k", "override unset", "override set --remove"],
)
def test_key_with_a_value_is_refused_without_repeating_it(command: str, capsys: pytest.CaptureFixture[str]) -> None:
    error = get_usage_error(f"{command} rabbit.password=CANARY", capsys)
    assert "give only the key" in error
    assert "CANARY" not in error


def test_every_option_for_a_length_of_time_takes_a_duration() -> None:
    for command in LEAF_COMMANDS.values():
        for option in command.params:
            if option.metavar in {"SECONDS", "DAYS"}:
                parse = PARSERS.get(str(option.name)) or option.type
                assert parse("30m") == (1800 if option.metavar == "SECONDS" else 1 / 48), option.name
                assert parse("30") == 30


@pytest.mark.parametrize(("text", "seconds"), [("90s", 90), ("1h30m", 5400), ("2 days", 172800), ("5min", 300)])
def test_duration_is_also_a_time_before_or_after_now(text: str, seconds: int) -> None:
    duration = parse_duration(text, "it")
    assert duration == timedelta(seconds=seconds)
    assert (parse_past_time(text, "it", NOW), parse_future_time(text, "it", NOW)) == (NOW - duration, NOW + duration)
    with pytest.raises(SettingsError):
        parse_expiry(text)


@pytest.mark.parametrize(
    ("text", "start", "end"),
    [
        ("2027-12", "2027-12-01T00:00", "2028-01-01T00:00"),
        ("2027-02-28", "2027-02-28T00:00", "2027-03-01T00:00"),
        ("2027-03-01 18:00 UTC", "2027-03-01T18:00", "2027-03-01T18:00"),
        ("2027-03-01T18:00+01:00", "2027-03-01T17:00", "2027-03-01T17:00"),
    ],
)
def test_period_means_its_start_in_the_past_and_its_end_in_the_future(text: str, start: str, end: str) -> None:
    assert parse_past_time(text, "it", NOW) == datetime.fromisoformat(f"{start}Z")
    assert parse_future_time(text, "it", NOW) == datetime.fromisoformat(f"{end}Z")


@pytest.mark.parametrize("text", ["3600", "1M", "2 months", "-1h", "1.5h", ""])
def test_ambiguous_time_is_refused(text: str) -> None:
    with pytest.raises(SettingsError, match="8h"):
        parse_future_time(text, "it", NOW)


def test_every_command_that_changes_overrides_takes_sync() -> None:
    for path, command in LEAF_COMMANDS.items():
        flags = {flag for option in command.params if isinstance(option, click.Option) for flag in option.opts}
        # These change values, which a sync replaces with the nodes' own.
        changes_no_rule = path in {("config", "set"), ("config", "del")} or "--erase" in flags
        if {"--reason", "--dry-run"} <= flags and not changes_no_rule:
            assert "--sync" in flags, path


@pytest.fixture
def example(cli: CommandLine, tmp_path: Path) -> CommandLine:
    """A command line on a synced copy of the example cloud."""
    shutil.copytree(ROOT / "examples/small-cloud", tmp_path / "cloud", symlinks=True)
    assert cli("sync", "--from", tmp_path / "cloud").code == ExitCode.OK
    return cli


@pytest.mark.slow
def test_find_lists_keys_by_a_part_of_their_path(example: CommandLine) -> None:
    assert "external_ntp.ntp_list" in example("find", "ntp").out
    assert "rabbit.password" in example("find", "*rabbit*password*").out
    assert "`configdb-sync find ntp --env 1`" in example("lookup", "ntp", "--node", 2).err


@pytest.mark.slow
def test_list_without_brackets_gets_the_assignment_that_works(example: CommandLine) -> None:
    error = example("override", "set", "external_ntp.ntp_list=x.org,y.org", "--all").err
    assert "--change-type" not in error
    (assignment,) = shlex.split(re.findall(r"external_ntp\S+'.*'", error)[0])
    assert example("override", "set", assignment, "--all").code == ExitCode.OK
    assert example("lookup", "external_ntp.ntp_list", "--node", 2, "-f", "json").json == ["x.org", "y.org"]
    assert "true or false" in example("override", "set", "debug=yes", "--all").err


@pytest.mark.slow
def test_key_that_only_one_file_lacks_is_not_shown_as_absent(example: CommandLine) -> None:
    for arguments, expected_line in (
        (("set", "rabbit.user=ops"), '~ rabbit.user: "nova" -> "ops"'),
        (("unset", "rabbit.user"), '~ rabbit.user: "ops" -> "nova"'),
    ):
        output = example("override", *arguments, "--role", "compute").out
        assert [line.strip() for line in output.splitlines() if " -> " in line] == [expected_line]


def test_change_below_a_file_that_keeps_the_key_is_not_shown_as_one(example: CommandLine, tmp_path: Path) -> None:
    (path,) = tmp_path.glob("*/node-2/etc/hiera")
    (path / "override").mkdir(exist_ok=True)
    (path / "override/common.yaml").write_text("debug: true\n")
    example("sync")
    for arguments in (("set", "debug=true"), ("unset", "debug")):
        output = " ".join(example("override", *arguments, "--role", "compute").out.split())
        assert "Changes on node 2: = debug: unchanged, because Hiera finds the key in override/common" in output
        assert "Changes on node 3: ~ debug: " in output


@pytest.mark.slow
def test_change_that_a_merge_or_the_globals_task_passes_on_is_shown(example: CommandLine, tmp_path: Path) -> None:
    (path,) = tmp_path.glob("*/node-3/etc/hiera/override/node/*.yaml")
    path.write_text(f"{path.read_text()}external_ntp: {{ntp_list: [x]}}\n")
    example("sync")
    for assignment in ("external_ntp.ntp_list=[a]", "rabbit.user=ops"):
        output = example("override", "set", assignment, "--node", 3, "--data-source", "astute", "--dry-run").out
        assert " -> " in output
        assert "stays" not in output
        assert "unchanged, because" not in output


@pytest.mark.slow
def test_misused_from_file_is_explained_without_its_value(example: CommandLine) -> None:
    assert "KEY=FILE" in example("override", "set", "rabbit.password", "--from-file", "file", "--all").err
    for line in (
        "override set --from-file rabbit.password=CANARY --all",
        "config override --key rabbit.password --type str --value-file CANARY",
        "find * --value-file CANARY",
    ):
        error = example(*line.split()).err
        assert "was not found" in error
        assert "CANARY" not in error


@pytest.mark.slow
def test_messages_name_only_what_the_user_chose(example: CommandLine) -> None:
    assert "no node has the key degub" in example("override", "set", "degub=true", "--all").err
    assert "no node with role compute has" in example("override", "set", "degub=true", "--role", "compute").err
    assert "node 2 does not have the key" in example("override", "set", "degub=true", "--node", 2).err
    output = example("override", "set", "debug=true", "nova.conf:DEFAULT/debug=true", "--node", 2).out
    assert (output.count("Changes on node 2:"), output.count("~ debug"), "override/" in output) == (1, 1, False)
    assert "level" not in example("lookup", "debug", "--node", 2, "--explain").out
    assert "give only the key" in example("override", "unset", "debug=true", "--node", 2).err


@pytest.mark.slow
def test_options_for_a_point_in_time_take_both_durations_and_dates(example: CommandLine, tmp_path: Path) -> None:
    (tmp_path / "usage.log").touch()
    for time in ("8h", "2099-01-01"):
        for command in ("override set debug=true --all --for", "override set debug=true --all --until"):
            assert example(*command.split(), time).code == ExitCode.OK
        assert "debug" in example("override", "list", "--expiring", time).out
    for time in ("8h", "2001-01-01"):
        assert "debug" in example("history", "list", "--since", time).out
        assert example("tenant", "usage", tmp_path / "usage.log", "--since", time, with_state=False).code == ExitCode.OK


@pytest.mark.slow
def test_mistaken_scope_or_value_gets_the_right_spelling(example: CommandLine, tmp_path: Path) -> None:
    (tmp_path / "plain.yaml").write_text("debug: true\n")
    assert example("override", "set", "debug=true", "--role", "compute").code == ExitCode.OK
    for line, fix in {
        "override set debug=true --node all": "give --all",
        "override set debug=true --role all": "give --all",
        "override set debug=true --role 2": "use --node 2",
        "lookup debug --node compute": "use --role compute",
        "override unset debug --all": "give --role compute",
        "override unset * --all": "`configdb-sync override clear",
        "override set external_ntp.ntp_list=[a, b] --all": "KEY='[a, b]'",
        "override set rabbit.user=[a,b] --all": "rabbit.user=a,b",
        "override set my.cnf:mysqld/max_connections=9 --all": "options can be set in ceilometer.conf, ",
        "override set /etc/haproxy/haproxy.cfg:global/maxconn=9 --all": "options can be set in ",
        "override set rabbitmq.config:heartbeat=9 --all": "options can be set in ",
        "override set cinder.conf:debug=true --all": "with its section",
        "override set ceph.conf:osd/osd_max_backfills=1 --all": "configuration.ceph_conf.osd/osd_max_backfills.value",
        "override set libvirtd.conf:a/b=1 --all": "options can be set in ",
        "override set api-paste.ini:a/b=1 --all": "nova/api-paste.ini or neutron/api-paste.ini",
        "lookup rabbit.* --node 2": "`configdb-sync find 'rabbit.*'",
        f"override apply {tmp_path}/plain.yaml": "`configdb-sync override export",
    }.items():
        result = example(*line.split())
        assert (result.code, fix in result.err) == (ExitCode.USAGE, True), result.err


@pytest.mark.slow
def test_second_cloud_with_the_same_environment_id_gets_a_warning(cli: CommandLine, tmp_path: Path) -> None:
    for node_ids, is_warned in (("12", False), ("23", False), ("45", True)):
        result = cli("sync", "--from", create_node_trees(tmp_path / node_ids, *node_ids))
        assert ("a separate --state" in result.out + result.err) == is_warned


def test_new_key_file_comes_with_the_line_that_uses_it(cli: CommandLine, tmp_path: Path) -> None:
    output = cli("admin", "encryption", "create-key", tmp_path / "keys", with_state=False).out
    assert f"key_file: {tmp_path}/keys" in output


@pytest.mark.slow
def test_restore_says_that_later_overrides_stay(example: CommandLine, tmp_path: Path) -> None:
    example("override", "set", "rabbit.user=first", "--all", "--sync")
    example("admin", "backup", tmp_path / "backup.tgz")
    example("override", "set", "rabbit.user=second", "debug=true", "--all", "--sync")
    output = example("admin", "restore", tmp_path / "backup.tgz", "--replace").out
    assert "differ from the restored backup, so the node keeps its values" in " ".join(output.split())
    assert example("sync").code == ExitCode.PARTIAL
    for key, value in (("rabbit.user", "second"), ("debug", True)):
        assert example("lookup", key, "--node", 2, "--from", tmp_path / "cloud", "-f", "json").json == value


@pytest.mark.slow
def test_rule_that_is_set_again_without_its_reason_says_so(example: CommandLine) -> None:
    command = ("override", "set", "debug=true", "--all", "--for")
    example(*command, "1h", "--reason", "ticket 7")
    assert "discards" not in example(*command, "2h", "--reason", "ticket 7").out
    assert "discards the previous reason" in example(*command, "3h").out


@pytest.mark.slow
def test_option_is_not_called_absent_from_a_file_that_was_not_read(example: CommandLine) -> None:
    example("override", "set", "nova.conf:DEFAULT/reserved_host_disk_mb=4096", "--node", 2)
    assert "(not overridden) -> 4096" in example("node", "replace", 2, 3).out
    assert "(not overridden) -> 4096" in example("history", "undo", "last").out
