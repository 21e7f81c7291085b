"""Each error names the subject, the value (never a secret) and the fix, and changes nothing.

A case consists of a shell command line, its exit code, and three parts of its error. ``TMP`` stands for a directory
that contains ``FILES`` and the example cloud.
"""

import dataclasses
import re
import shlex
import shutil
from collections.abc import Iterator
from pathlib import Path

import pytest

from configdb_sync.basics.common.exit_codes import ExitCode
from configdb_sync.basics.settings.loader import ENVIRON_PREFIX
from configdb_sync.errors import BusError, NodeFileError
from configdb_sync.infrastructure.http.transport import HttpRequest, HttpResponse
from tests.support.command_line import CommandLine, Result, create_command_line

CLOUD = Path(__file__).resolve().parents[2] / "examples/small-cloud"
CANARY = "CANARY"
USAGE, PARTIAL, ENVIRONMENT = ExitCode.USAGE, ExitCode.PARTIAL, ExitCode.ENVIRONMENT

HEADER = "version: 1\nname: t\nenvironment: 1\noverrides:\n"
ENTRY = "- {node: 2, data_source: globals, key: debug, value: true}\n"
WORLD_READABLE = 0o644


def build_overrides_file(**fields: str) -> str:
    """Return an overrides file with one override, in which the given fields are replaced."""
    all_fields = {"node": "2", "data_source": "globals", "key": "debug", "value": "true"} | fields
    return f"{HEADER}- {{{', '.join(f'{name}: {value}' for name, value in all_fields.items())}}}\n"


FILES: dict[str, tuple[str, int]] = {
    name: content if isinstance(content, tuple) else (content, 0o600)
    for name, content in {
        "list.yaml": "- 1\n",
        "broken.yaml": "a: [\n",
        "twice.yaml": f"{HEADER}{ENTRY}{ENTRY}",
        "key-twice.yaml": "version: 1\nname: a\nname: b\noverrides: []\n",
        "loop.yaml": f"{HEADER}- {{data_source: globals, key: debug, value: &loop [*loop]}}\n",
        "field.yaml": build_overrides_file(untill="2099-01-01"),
        "data-source.yaml": build_overrides_file(data_source="global"),
        "key.yaml": build_overrides_file(key="debgu"),
        "node.yaml": build_overrides_file(node="22"),
        "type.yaml": build_overrides_file(value="many"),
        "variable.yaml": build_overrides_file(value="{env: NOT_SET}"),
        "reference.yaml": build_overrides_file(value="{file: none.txt}"),
        "reference-type.yaml": build_overrides_file(value="{env: WORKERS, type: int}"),
        "secret.yaml": build_overrides_file(key="db_password", value="{file: secret.txt}"),
        "secret.txt": (f"{CANARY}\n", WORLD_READABLE),
        "until.yaml": build_overrides_file(until="tomorrow"),
        "no-name.yaml": "version: 1\noverrides: []\n",
        "ok.yaml": f"{HEADER}{ENTRY}",
        "settings-open.yaml": ("tenant: a\n", WORLD_READABLE),
        "settings-twice.yaml": "tenant: a\ntenant: b\n",
        "settings-unknown.yaml": "paralel: 3\n",
        "settings-value.yaml": "keep_runs: many\n",
        "settings-login.yaml": f"login: {{passwort: {CANARY}}}\n",
        "token-open": ("a" * 32, WORLD_READABLE),
        "token-two-words": f"{CANARY} {CANARY}\n",
        "key-file": "no key\n",
        "backup-open.tgz": ("", WORLD_READABLE),
        "no-database": "text " * 1000,
        "dump/environment.json": "{",
        "client.cfg": "connector = activemq\n",
    }.items()
}

RAW_OVERRIDE = "config override --env 1 --level nodes=2 -r globals"
SET_RULE = "override set debug=true --env 1 --node 2"
VALUE_TRUE = "--type bool --value true"
SERVER = "CONFIGDB_SYNC_CONFIGDB=http://127.0.0.1:9"
STATUS = "status --env 1"

ERROR_CASES: list[tuple[str, ExitCode, str, str, str]] = [
    # Names of commands and options
    ("overide --env 1", USAGE, "command", "overide", "Did you mean 'override'?"),
    ("override exprt --env 1", USAGE, "command", "exprt", "Did you mean 'export'?"),
    (f"{RAW_OVERRIDE} --kee debug {VALUE_TRUE}", USAGE, "option", "--kee", "--key"),
    ("config get --env 1 --level nodes=2 -r globals --format xml", USAGE, "--format", "xml", "'yaml'"),
    ("lookup debug --env 1 --node 2 --merge deeper", USAGE, "--merge", "deeper", "'deep'"),
    ("plan --env 41", USAGE, "no source", "environment 41", "--from"),
    ("sync --env 1 --from TMP/cloud --stage late", USAGE, "--stage", "late", "'post'"),
    # Environments, levels, nodes
    (
        f"config override --env one --level nodes=2 -r globals -k debug {VALUE_TRUE}",
        USAGE,
        "--env",
        "'one'",
        "whole number",
    ),
    (
        f"config override --env 9 --level nodes=2 -r globals -k debug {VALUE_TRUE}",
        USAGE,
        "environment",
        "9",
        "environments: 1",
    ),
    (f"config override --env 9 --node 2 -k debug {VALUE_TRUE}", USAGE, "environment", "9", "environments: 1"),
    ("config rm-override --env 9 --node 2 -r globals -k debug", USAGE, "environment", "9", "environments: 1"),
    ("config get --env 9 -r globals", USAGE, "environment", "9", "environments: 1"),
    ("lookup debug --env 9 --node 2", USAGE, "environment", "9", "environments: 1"),
    ("find debug --env 9", USAGE, "environment", "9", "environments: 1"),
    ("diff --env one", USAGE, "--env", "'one'", "--env 1,2"),
    ("diff --env 1,9", USAGE, "environment", "9", "environments: 1"),
    ("admin dump --env 9 TMP/new", USAGE, "environment", "9", "environments: 1"),
    ("override export --env 9", USAGE, "environment", "9", "--env"),
    ("status --env 9", USAGE, "environment", "9", "`configdb-sync status`"),
    ("history show last --env 9", USAGE, "environment", "9", "environments: 1"),
    ("plan --env 9 --from TMP/cloud", ENVIRONMENT, "environment 1 (fact deployment_id)", "not 9", "sync --env 1"),
    (
        f"config override --env 1 --level node=2 -r globals -k debug {VALUE_TRUE}",
        USAGE,
        "level",
        "node",
        "outermost first: nodes",
    ),
    (f"config override --env 1 --level nodes -r globals -k debug {VALUE_TRUE}", USAGE, "level", "'nodes'", "nodes=46"),
    (
        f"config override --env 1 --level nodes=22 -r globals -k debug {VALUE_TRUE}",
        USAGE,
        "node",
        "'22'",
        "did you mean 2?",
    ),
    (
        f"config override --env 1 --level nodes=node-22 -r globals -k debug {VALUE_TRUE}",
        USAGE,
        "node",
        "'node-22'",
        "node-2",
    ),
    (
        f"config override --env 1 --node node-22 -k debug {VALUE_TRUE}",
        USAGE,
        "node",
        "'node-22'",
        "did you mean node-2",
    ),
    (
        f"config override --env 1 --role computer -k debug {VALUE_TRUE}",
        USAGE,
        "role",
        "'computer'",
        "did you mean compute?",
    ),
    (f"{RAW_OVERRIDE} --node 2 -k debug {VALUE_TRUE}", USAGE, "--level", "--node", "only one"),
    ("config get --env 1 --level nodes=22 -r globals -k debug", USAGE, "node", "'22'", "did you mean 2?"),
    ("lookup debug --env 1 --node node-22", USAGE, "node", "'node-22'", "did you mean node-2"),
    ("find debug --env 1 --node 22", USAGE, "node", "'22'", "did you mean 2?"),
    ("find debug --env 1 --node ''", USAGE, "--node", "does not specify a node", "at least one name"),
    ("diff --env 1 --node 2", USAGE, "--node", "2", "at least two"),
    ("diff --env 1,2,3", USAGE, "--env", "'1,2,3'", "--env 1,2"),
    ("diff --env 1,1 --node 1,2", USAGE, "--node", "two environments", "--role"),
    ("diff --old 0", USAGE, "--old", "versions", "--data-source"),
    ("diff -r globals --node 2", USAGE, "--node", "--data-source", "--level nodes="),
    ("diff -r globals --env 1,2", USAGE, "second environment", "--data-source", "omit"),
    ("plan --env 1 --from TMP/cloud --node 22", USAGE, "node", "22", "did you mean 2?"),
    # Data sources and keys
    (
        f"config override --env 1 --level nodes=2 -r global -k debug {VALUE_TRUE}",
        USAGE,
        "data source",
        "global",
        "globals?",
    ),
    ("history list --env 1 --level nodes=2 -r global", USAGE, "data source", "global", "did you mean globals?"),
    ("config set --env 1 -r globls -k x --type int -v 1", USAGE, "data source", "globls", "did you mean globals?"),
    (f"config override --env 1 --level nodes=2 {VALUE_TRUE}", USAGE, "data source", "was given", "--data-source"),
    (f"config override --env 1 --level nodes=2 -k debgu {VALUE_TRUE}", USAGE, "key", "debgu", "did you mean debug?"),
    (f"{RAW_OVERRIDE} -k debug. {VALUE_TRUE}", USAGE, "key", "'debug.'", 'a."b.c"'),
    (f"{RAW_OVERRIDE} -k '[\"a' {VALUE_TRUE}", USAGE, "key", '["a', 'a."b.c"'),
    ("config get --env 1 --level nodes=2 -r globals -k debgu", USAGE, "key", "debgu", "did you mean debug?"),
    ("lookup debgu --env 1 --node 2", USAGE, "key", "debgu", "did you mean debug?"),
    ("diff --env 1 --key debgu", USAGE, "key", "debgu", "did you mean debug?"),
    ("find a..b --env 1", USAGE, "key", "'a..b'", "separate segments with dots"),
    (
        "config del --env 1 --level nodes=2 -r globals -k debgu",
        USAGE,
        "globals at /nodes/2/",
        "debgu",
        "did you mean debug?",
    ),
    ("config del --env 1 -r globals", USAGE, "--key", "--all-keys", "all values"),
    (
        "config rm-override --env 1 --level nodes=2 -r globals -k debug",
        USAGE,
        "/nodes/2/",
        "debug",
        "override list --env 1`",
    ),
    (
        "config rm-override --env 1 --level nodes=2 -k debug",
        USAGE,
        "debug",
        "no raw override",
        "override list --env 1`",
    ),
    ("config rm-override --env 1 --level nodes=2 --all-keys", USAGE, "data source", "was given", "--data-source"),
    (
        "config rm-override --env 1 --level nodes=2 -r globals --all-keys",
        USAGE,
        "globals",
        "/nodes/2/",
        "override list --env 1`",
    ),
    ("override unset debug --env 1 --all", USAGE, "rule", "debug", "override list"),
    # Values, types and times
    (f"{SET_RULE} --all", USAGE, "scope", "--all", "exactly one"),
    (f"{RAW_OVERRIDE} -k debug --type boolean -v true", USAGE, "--type", "boolean", "'bool'"),
    (f"{RAW_OVERRIDE} -k debug --type bool -v yes", USAGE, "bool", "'yes'", "true or false"),
    (f"{RAW_OVERRIDE} -k max_pool_size --type int -v 1.5", USAGE, "int", "'1.5'", "such as 5"),
    (f"{RAW_OVERRIDE} -k max_pool_size --type str -v many", USAGE, "max_pool_size", "string", "--change-type"),
    (f"{RAW_OVERRIDE} -k debug --type json -v '{{a'", USAGE, "json", "'{a'", "quotes around strings"),
    (f"{RAW_OVERRIDE} -k debug -v true", USAGE, "type of the value", "missing", "--type null|int"),
    (f"{RAW_OVERRIDE} -k debug --type bool", USAGE, "value", "missing", "--value-file"),
    (f"{RAW_OVERRIDE} -k debug --type bool --value-file TMP/none", USAGE, "value file", "not found", "--value-file"),
    (f"{RAW_OVERRIDE} -k db_password --type str -v {CANARY}", USAGE, "secret", "db_password", "--value-file"),
    (f"{RAW_OVERRIDE} -k db_password --type int -v {CANARY}", USAGE, "int", "--value", "such as 5"),
    (f"{SET_RULE} --for '8 months'", USAGE, "time span", "'8 months'", "8h"),
    (f"{SET_RULE} --until yesterday", USAGE, "expiry", "'yesterday'", "2027-03-01"),
    (f"{SET_RULE} --until 2020-01-01", USAGE, "expiry", "2020-01-02 00:00 UTC is in the past", "later time"),
    (f"{SET_RULE} --until 2099-01-01 --for 8h", USAGE, "expiry", "duration", "one of them"),
    (f"{RAW_OVERRIDE} --set debug", USAGE, "argument", "KEY=VALUE", "debug=true"),
    (f"{RAW_OVERRIDE} --set db_password={CANARY}", USAGE, "secret", "db_password", "--value-file"),
    ("override list --env 1 --expiring soon", USAGE, "--expiring", "'soon'", "7d"),
    # Files of overrides
    ("override apply TMP/none.yaml", USAGE, "overrides file", "TMP/none.yaml", "check the path"),
    ("override apply TMP/list.yaml", USAGE, "TMP/list.yaml", "got 'array'", "docs/reference/overrides.md"),
    ("override apply TMP/broken.yaml", USAGE, "TMP/broken.yaml", "line 2", "single quotes"),
    ("override apply TMP/twice.yaml", USAGE, "twice", "debug for node 2", "remove one"),
    ("override apply TMP/key-twice.yaml", USAGE, "TMP/key-twice.yaml", "line 3, column", "remove one"),
    ("override apply TMP/loop.yaml", USAGE, "TMP/loop.yaml", "aliases", "use fewer"),
    ("override apply TMP/field.yaml", USAGE, "overrides[0]", "untill", "docs/reference/overrides.md"),
    ("override apply TMP/field.yaml --dry-run", USAGE, "entry 1", "untill", "role, node, until"),
    ("override apply TMP/data-source.yaml", USAGE, "data source", "global", "did you mean globals?"),
    ("override apply TMP/key.yaml", USAGE, "key", "debgu", "did you mean debug?"),
    ("override apply TMP/node.yaml", USAGE, "node", "'22'", "did you mean 2?"),
    ("override apply TMP/type.yaml", USAGE, "debug", "string", "--change-type"),
    ("override apply TMP/variable.yaml", USAGE, "entry 1", "NOT_SET", "set the variable"),
    ("override apply TMP/reference.yaml", USAGE, "value file", "TMP/none.txt", "relative path"),
    ("WORKERS=many override apply TMP/reference-type.yaml", USAGE, "entry 1", "int", "type"),
    ("override apply TMP/secret.yaml", USAGE, "TMP/secret.txt", "mode 0644", "chmod 0600 TMP/secret.txt"),
    ("override apply TMP/until.yaml", USAGE, "until", "'tomorrow'", "2027-03-01"),
    ("override apply TMP/no-name.yaml", USAGE, "overrides file", "'name'", "docs/reference/overrides.md"),
    ("override apply TMP/ok.yaml --env 2", USAGE, "environment 1", "not 2", "select that environment"),
    ("override export --env 1 --output TMP/no/x.yaml", USAGE, "TMP/no/x.yaml", "No such file", "--output"),
    # Versions, runs, digests
    (
        "diff --env 1 --level nodes=2 -r globals --values --old 7",
        USAGE,
        "globals at /nodes/2/",
        "version 7",
        "versions: 1",
    ),
    ("diff --env 1 --level nodes=2 -r globals --old x", USAGE, "--old", "'x'", "diff --help"),
    (
        "history show last --env 1 --level nodes=2 -r globals",
        USAGE,
        "globals at /nodes/2/",
        "no versions",
        "versions: none",
    ),
    ("history show abc", USAGE, "run", "'abc'", "`configdb-sync history list`"),
    ("approve xyz", USAGE, "digest", "'xyz'", "12 hexadecimal digits"),
    ("sync --env 1 --from TMP/cloud --digest 123", ExitCode.CHANGED, "digest", "123", "`configdb-sync plan --env 1"),
    ("history undo 9", USAGE, "change", "9", "history list"),
    ("history undo last", USAGE, "change", "recorded", "history list"),
    ("history list --values", USAGE, "--values", "data source", "--data-source"),
    ("history list -r globals --since 1d", USAGE, "--since", "versions", "--limit"),
    ("history list -r globals -c outcome", USAGE, "column", "'outcome'", "comment"),
    # Files and directories of other commands
    ("plan --env 1 --from TMP/no", USAGE, "TMP/no", "No such file", "node-<id>/etc/hiera"),
    ("node forget --env 1 --from TMP/no", USAGE, "TMP/no", "does not exist", "--from"),
    ("node forget --env 1 --remove-overrides", USAGE, "--remove-overrides", "needs", "--delete"),
    ("lookup debug --env 1 --node 2 --hiera-yaml TMP/list.yaml", USAGE, "hiera.yaml", "TMP/list.yaml", "node's"),
    ("plan --env 1 --from TMP/cloud --report TMP/x.xml", USAGE, "report", "x.xml", ".json, .md or .txt"),
    ("plan --env 1 --from TMP/cloud --report TMP/no/x.txt", USAGE, "report", "TMP/no/x.txt", "--report"),
    ("plan --env 1 --from nailgun", USAGE, "Nailgun's address", "not set", "--nailgun"),
    ("plan --env 1 --from mcollective --mco-config TMP/client.cfg", USAGE, "TMP/client.cfg", "'activemq'", "rabbitmq"),
    ("status --html /dev/null/x.html", USAGE, "cannot write", "/dev/null/x.html", "--html"),
    ("admin dump --env 1 TMP/cloud", USAGE, "TMP/cloud", "is not empty", "new directory"),
    ("admin load TMP/cloud", USAGE, "TMP/cloud", "environment.json", "`configdb-sync admin dump"),
    ("admin load TMP/dump", USAGE, "TMP/dump/environment.json", "JSON", "`configdb-sync admin dump"),
    ("admin backup TMP/ok.yaml", USAGE, "TMP/ok.yaml", "already exists", "another file"),
    ("admin restore TMP/list.yaml", USAGE, "state", "configdb.sqlite", "--replace"),
    ("admin restore TMP/list.yaml --replace", USAGE, "backup", "TMP/list.yaml", "another backup"),
    ("admin restore TMP/backup-open.tgz --replace", USAGE, "backup", "mode 0644", "chmod 0600 TMP/backup-open.tgz"),
    # Settings: options, variables, files
    ("sync --env 1 --from TMP/cloud --parallel 0", USAGE, "--parallel", "'0'", "1 to 64"),
    ("sync --env 1 --from TMP/cloud --unsafe-share 50%", USAGE, "--unsafe-share", "'50%'", "0 to 1"),
    ("sync --env 1 --from TMP/cloud --time-limit 2d", USAGE, "--time-limit", "'2d'", "1 to 86400"),
    ("sync --env 1 --from TMP/cloud --levels nodes", USAGE, "--levels", "'nodes'", "outermost first"),
    ("sync --env 1 --from TMP/cloud --levels nodes=%{uid", USAGE, "levels", "nodes=%{uid", "nodes=%{uid}"),
    ("sync --env 1 --from TMP/cloud --writable etc", USAGE, "--writable", "'etc'", "absolute path"),
    ("doctor --configdb embeded", USAGE, "--configdb", "'embeded'", "'embedded', 'catalog'"),
    (f"doctor --configdb http://u:{CANARY}@h", USAGE, "--configdb", "not shown", "without credentials"),
    (f"{STATUS} --database mysql://u:{CANARY}@h/d", USAGE, "database", "mysql", "sqlite:// or postgresql://"),
    (f"{STATUS} --configdb-database sqlite:///TMP/no-database", USAGE, "TMP/no-database", "not a database", "backup"),
    (f"{STATUS} --key-file TMP/none", USAGE, "key file", "TMP/none", "encryption create-key"),
    (f"{STATUS} --key-file TMP/key-file", USAGE, "key file", "line 1", "your copy"),
    (f"{ENVIRON_PREFIX}TENNANT=a {STATUS}", USAGE, "variable", "TENNANT'", "did you mean CONFIGDB_SYNC_TENANT"),
    (f"CONFIGDB_SYNC_KEEP_RUNS=0 {STATUS}", USAGE, "CONFIGDB_SYNC_KEEP_RUNS", "'0'", "1 to 100000"),
    (f"CONFIGDB_SYNC_SETTINGS=TMP/none {STATUS}", USAGE, "settings file", "TMP/none", "--settings"),
    (f"{STATUS} --settings TMP/broken.yaml", USAGE, "TMP/broken.yaml", "line 2", "single quotes"),
    (f"{STATUS} --settings TMP/list.yaml", USAGE, "TMP/list.yaml", "not a mapping", "`name: value`"),
    (f"{STATUS} --settings TMP/settings-open.yaml", USAGE, "TMP/settings-open.yaml", "mode 0644", "chmod 0600"),
    (
        f"{STATUS} --settings TMP/settings-twice.yaml",
        USAGE,
        "settings-twice",
        "line 2, column 1: a mapping has a duplicate key",
        "remove one",
    ),
    (f"{STATUS} --settings TMP/settings-unknown.yaml", USAGE, "unknown setting", "'paralel'", "did you mean parallel?"),
    (f"{STATUS} --settings TMP/settings-value.yaml", USAGE, "settings-value", "'many'", "1 to 100000"),
    (f"{STATUS} --settings TMP/settings-login.yaml", USAGE, "settings-login", "login", "password"),
    (f"{STATUS} --state TMP/cloud", USAGE, "state directory", "TMP/cloud", "chmod 0700 TMP/cloud"),
    (f"{STATUS} --state /dev/null/x", USAGE, "state directory", "/dev/null/x", "--state DIR"),
    # Connecting to ConfigDB
    (
        f"{SERVER} config get --env 1 -r globals",
        ExitCode.CONFIGDB,
        "http://127.0.0.1:9/",
        "Connection refused",
        "server is running",
    ),
    (
        f"{SERVER} config get --env 1 -r globals --configdb-token-file TMP/none",
        USAGE,
        "token_file",
        "TMP/none",
        "a file",
    ),
    (
        f"{SERVER} config get --env 1 -r globals --configdb-token-file TMP/token-open",
        USAGE,
        "token",
        "0644",
        "chmod 0600",
    ),
    (
        f"{SERVER} config get --env 1 -r globals --configdb-token-file TMP/token-two-words",
        USAGE,
        "token",
        "two-words",
        "single line",
    ),
    ("CONFIGDB_SYNC_CONFIGDB=catalog config get --env 1 -r globals", USAGE, "Keystone", "URL", "OS_AUTH_URL"),
]


@pytest.fixture(scope="module")
def directory(tmp_path_factory: pytest.TempPathFactory) -> Path:
    """A directory with the files that the cases refer to."""
    directory = tmp_path_factory.mktemp("mistakes")
    shutil.copytree(CLOUD, directory / "cloud")
    (directory / "cloud").chmod(0o755)
    for name, (text, mode) in FILES.items():
        path = directory / name
        path.parent.mkdir(exist_ok=True)
        path.write_text(text)
        path.chmod(mode)
    return directory


@pytest.fixture(scope="module")
def synced_cli(directory: Path) -> Iterator[CommandLine]:
    """Environment 1 with its three nodes, which no case changes."""
    with pytest.MonkeyPatch.context() as patch:
        cli = create_command_line(directory / "state", patch)
        assert cli("sync", "--env", 1, "--from", directory / "cloud").code == ExitCode.OK
        yield cli


def run_command_line(cli: CommandLine, directory: Path, line: str) -> Result:
    """Run a case's command line. In the output, the directory is replaced with ``TMP``."""
    words = shlex.split(line.replace("TMP", str(directory)))
    if "--state" in words:
        index = words.index("--state")
        cli = dataclasses.replace(cli, state=Path(words[index + 1]))
        del words[index : index + 2]
    with pytest.MonkeyPatch.context() as patch:
        while "=" in words[0]:
            patch.setenv(*words.pop(0).split("=", 1))
        result = cli(*words, is_misspelled=line.startswith(("overide ", "override exprt ")))
    return Result(result.code, result.out.replace(str(directory), "TMP"), result.err.replace(str(directory), "TMP"))


def assert_error(result: Result, code: ExitCode, expected_texts: tuple[str, ...]) -> None:
    """Assert that an error has the exit code, the expected texts, the usual format, and no secret."""
    output = result.out + result.err
    assert result.code == code, output
    assert [text for text in expected_texts if text not in output] == [], output
    assert CANARY not in output
    assert code in {PARTIAL, ENVIRONMENT} or re.match(
        "configdb-sync: .*\n$|Usage: (.*\n)*\nError: .*\n$", result.err
    ), output


@pytest.mark.parametrize(
    ("line", "code", "subject", "value", "hint"), ERROR_CASES, ids=[row[0][:70] for row in ERROR_CASES]
)
def test_error_names_subject_value_and_fix(
    synced_cli: CommandLine, directory: Path, line: str, code: ExitCode, subject: str, value: str, hint: str
) -> None:
    synced_cli.pop_writes()
    assert_error(run_command_line(synced_cli, directory, line), code, (subject, value, hint))
    assert synced_cli.pop_writes() == []


@pytest.mark.parametrize(
    ("status", "code", "parts"),
    [
        (401, ExitCode.ACCESS, ("GET embedded:/environments/1", "401", "token")),
        (403, ExitCode.ACCESS, ("GET embedded:/environments/1", "403", "token")),
    ],
)
def test_rejected_login_suggests_checking_the_token(
    synced_cli: CommandLine, directory: Path, status: int, code: ExitCode, parts: tuple[str, ...]
) -> None:
    def reject(_: HttpRequest) -> HttpResponse:
        return HttpResponse(status, {"content-type": "text/plain"}, b"no")

    synced_cli.interceptor = reject
    try:
        assert_error(run_command_line(synced_cli, directory, "config get --env 1 -r globals"), code, parts)
    finally:
        synced_cli.interceptor = None


LIKELY_TYPOS = [
    ("--level nodes=2 -r globals -k debgu", "--new-key", "key debgu in globals", "did you mean debug?"),
    ("--level nodes=2 -r astute -k keystone.admin_tokn", "--new-key", "keystone.admin_tokn", "keystone.admin_token"),
    ("--level nodes=2 -r globals -k libvirt_type", "--new-key", "libvirt_type", "'astute' has the key"),
    ("--level nodes=2 -r globals -k max_pool_size", "--change-type", "number", "boolean"),
    ("--level nodes=2 -r globals -k cinder_rate_limits", "--change-type", "mapping", "boolean"),
    ("-r globals -k apache_ports", "--change-type", "list", "boolean"),
    ("--level nodes=4 -r globals -k debug", "--new-node", "no node '4'", "known nodes: 1, 2, 3"),
]


@pytest.mark.parametrize(
    ("options", "bypass_flag", "subject", "hint"), LIKELY_TYPOS, ids=[row[0] for row in LIKELY_TYPOS]
)
def test_likely_typo_is_rejected(
    synced_cli: CommandLine, directory: Path, options: str, bypass_flag: str, subject: str, hint: str
) -> None:
    """The error names close matches, and the one flag that bypasses the check."""
    other_flags = {"--new-key", "--new-node", "--change-type"} - {bypass_flag}
    synced_cli.pop_writes()
    for flag in ("", *sorted(other_flags)):
        assert_error(
            run_command_line(synced_cli, directory, f"config override --env 1 {options} {VALUE_TRUE} {flag}"),
            USAGE,
            (subject, hint, bypass_flag),
        )
    assert synced_cli.pop_writes() == []


@pytest.mark.slow
def test_likely_typo_is_accepted_with_its_flag(cli: CommandLine, directory: Path) -> None:
    assert cli("sync", "--env", 1, "--from", directory / "cloud").code == ExitCode.OK
    for options, bypass_flag, *_ in LIKELY_TYPOS:
        result = run_command_line(cli, directory, f"config override --env 1 {options} {VALUE_TRUE} {bypass_flag}")
        assert result.code == ExitCode.OK, result.err


def test_error_text_says_while_writing_but_omits_the_connect_phase() -> None:
    assert str(BusError("cannot connect", phase="connect")) == "cannot connect"
    assert str(NodeFileError("disk full", node="1", phase="write")) == "node 1, while writing: disk full"
