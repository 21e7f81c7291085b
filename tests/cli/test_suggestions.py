"""Every command line that a message, help text, alert, unit or page suggests works, with two environments.

The suggestions are collected from the source files. Placeholders, written as ``KEY`` or computed as ``{node_id}``, are
replaced with values from the example cloud. A suggestion with a new kind of placeholder needs an entry in
``PLACEHOLDERS``.
"""

import ast
import re
import shlex
import shutil
from collections.abc import Iterator
from pathlib import Path

import click
import pytest

from configdb_sync.basics.common.exit_codes import ExitCode
from configdb_sync.basics.common.hints import add_environment, add_environment_to_fields
from configdb_sync.cli.main import cli as root_command
from configdb_sync.cli.output import get_terminal_width
from tests.cli.support import ALL_COMMANDS
from tests.support.command_line import CommandLine, create_command_line
from tests.support.trees import create_node_trees

ROOT = Path(__file__).resolve().parents[2]
SOURCE_PATTERNS = ("configdb_sync/**/*", "deployment_scripts/**/*", "services/**/*", "examples/*", "*.yaml", "*.sh")

PLACEHOLDERS = {
    r"digest": "0123456789ab",
    r"run": "{run_id}",
    r"revision|^ID$": "1",
    r"env|^N$": "1",
    r"bookkeeping": "bookkeeping",
    r"data_source|^NAME$": "astute",
    r"cluster\.name|^ROLE$": "controller",
    r"level": "nodes=2",
    r"^KEY=VALUE$": "debug=true",
    r"^VALUE$": "true",
    r"key": "debug",
    r"node|^OLD$": "2",
    r"^NEW$": "3",
    r"owner_name": "admin",
    r"requested_name|^SUCCESSOR$": "blue",
    r"tenant|owner|^DESTINATION$": "acme",
    r"file|path": "{directory}/file",
    r"url": "https://fuel.example.com:8082",
    r"dir": "{directory}/directory",
}
"""The value for a placeholder, by the first pattern that its text matches."""

PARSE_ONLY = (
    "deploy",
    "node restore",
    "node forget --node",
    "serve",
    "admin services",
    "admin keystone",
    "admin api",
    "admin status-page",
    "admin encryption",
    "admin hiera-backend",
)
"""These start servers, or need systemd, Keystone, Nailgun, MCollective, a removed node or a key file."""

PREPARATIONS = {
    "override apply FILE": "override export --env 1 --output {directory}/file",
    "config rm-override": "config override --env 1 -r astute --node 2 --set debug=true",
    "tenant move {owner_name}": "tenant create blue",
    "tenant move {tenant} SUCCESSOR": "tenant create blue",
    "tenant recover": "tenant delete acme",
    "admin restore": "admin backup {directory}/file",
    "admin load": "admin dump --env 1 {directory}/directory",
}
"""For suggestions that start with these words, the command that must run first."""

SUGGESTION = re.compile(
    r"""
      `configdb-sync\ ([^`]+)`
    | <code>configdb-sync\ (.+?)</code>
    | \s"configdb-sync\ ([a-z][^"]+)"
    | (?::\ |bin/)configdb-sync\ ([a-z][^\n)]*)
    """,
    re.VERBOSE,
)
GROUP_NAMES = "|".join(
    path[0] for path, command in ALL_COMMANDS.items() if len(path) == 1 and isinstance(command, click.Group)
)
ABBREVIATED_SUGGESTION = re.compile(rf"`((?:{GROUP_NAMES}) [a-z][^`]*)`")
PLACEHOLDER = re.compile(r"\{\{.*?\}\}|[#$]?\{.*?\}|\b[A-Z]+(?:=[A-Z]+)?\b")


def iter_strings(node: ast.AST) -> Iterator[str]:
    """Yield the string literals in Python code, except docstrings. The fields of f-strings are kept in braces."""
    if isinstance(node, ast.JoinedStr):
        yield "".join(
            f"{{{ast.unparse(part.value)}}}" if isinstance(part, ast.FormattedValue) else ast.literal_eval(part)
            for part in node.values
        )
    elif isinstance(node, ast.Constant) and isinstance(node.value, str):
        yield node.value
    elif isinstance(node, ast.keyword) and node.arg == "example":
        return  # test_help checks the examples.
    elif not (isinstance(node, ast.Expr) and isinstance(node.value, ast.Constant)):
        for child in ast.iter_child_nodes(node):
            yield from iter_strings(child)


def find_suggestions(text: str) -> Iterator[str]:
    """Yield the arguments of each command line in a text."""
    for match in (*SUGGESTION.finditer(text), *ABBREVIATED_SUGGESTION.finditer(text)):
        yield " ".join(next(filter(None, match.groups())).split())
    if whole_match := re.fullmatch(r"configdb-sync ((\w+) .*--.*)", text):
        yield whole_match[1]


def collect_suggestions() -> dict[str, str]:
    """Map each distinct suggested command line to the path of a file that contains it."""
    suggestions: dict[str, str] = {}
    for path in sorted(path for pattern in SOURCE_PATTERNS for path in ROOT.glob(pattern)):
        if not path.is_file() or path.suffix == ".pyc":
            continue
        source = path.read_text("utf-8", errors="replace")
        # Every test process collects this file, and parsing all modules would take seconds.
        if "configdb-sync" not in source and not re.search(f"`(?:{GROUP_NAMES})", source):
            continue
        for text in iter_strings(ast.parse(source)) if path.suffix == ".py" else [source]:
            for suggestion in find_suggestions(text):
                # Prefer a file whose text nothing completes. The schema only repeats a docstring.
                if suggestion not in suggestions or path.suffix in {".yml", ".yaml", ".service", ".sh", ".rb"}:
                    suggestions[suggestion] = str(path.relative_to(ROOT))
    return suggestions


SUGGESTIONS = collect_suggestions()


def fill_placeholders(suggestion: str, **values: object) -> list[str]:
    """Replace the placeholders in a suggested command with example values, and split it into arguments."""

    def get_value(match: re.Match[str]) -> str:
        for pattern, value in PLACEHOLDERS.items():
            if re.search(pattern, match[0], re.IGNORECASE):
                return value.format(**values)
        pytest.fail(f"PLACEHOLDERS has no value for {match[0]}")

    return shlex.split(PLACEHOLDER.sub(get_value, suggestion))


def resolve_command(arguments: list[str]) -> tuple[click.Command, list[str]]:
    """Return the command or group that the arguments name, and the remaining arguments."""
    command: click.Command = root_command
    while isinstance(command, click.Group) and arguments:
        _, subcommand, arguments = command.resolve_command(click.Context(command), arguments)
        assert subcommand is not None
        command = subcommand
    return command, arguments


@pytest.fixture(scope="module")
def template_dir(tmp_path_factory: pytest.TempPathFactory) -> Path:
    """A directory with two synced clouds in ``live``, and a pristine copy of that in ``template``."""
    directory = tmp_path_factory.mktemp("suggestions") / "live"
    shutil.copytree(ROOT / "examples/small-cloud", directory / "cloud", symlinks=True)
    create_node_trees(directory / "other", "7", env=2)
    with pytest.MonkeyPatch.context() as patch:
        cli = create_command_line(directory / "state", patch)
        for command in (
            f"sync --env 1 --from {directory}/cloud",
            "override set debug=true --node 2",
            "tenant create acme",
            f"sync --from {directory}/other",
        ):
            result = cli(*command.split())
            assert result.code == ExitCode.OK, result.err
    return shutil.copytree(directory, directory.with_name("template"), symlinks=True)


@pytest.fixture
def cli(template_dir: Path, monkeypatch: pytest.MonkeyPatch) -> CommandLine:
    # The state refers to the cloud by its absolute path, so it is restored in the same place.
    """A command line on a fresh copy of the synced cloud."""
    directory = template_dir.with_name("live")
    shutil.rmtree(directory)
    shutil.copytree(template_dir, directory, symlinks=True)
    monkeypatch.chdir(ROOT)
    return create_command_line(directory / "state", monkeypatch)


def test_suggestions_are_found_in_every_kind_of_file() -> None:
    paths = (Path(path) for path in SUGGESTIONS.values())
    assert {".py", ".html", ".yml", ".service", ".yaml"} <= {path.suffix for path in paths}


@pytest.mark.parametrize("suggestion", SUGGESTIONS)
def test_suggested_command_works(cli: CommandLine, suggestion: str) -> None:
    origin = f"`configdb-sync {suggestion}` in {SUGGESTIONS[suggestion]}"
    directory = cli.state.parent
    run_id = cli("status", "-f", "json").json["environments"][0]["last_run"]["id"] if "show" in suggestion else ""
    hint = f"`configdb-sync {suggestion}`"
    if SUGGESTIONS[suggestion].endswith(".py"):  # The text of other files is shown as it is.
        hint = add_environment(hint, 1)
    _, *arguments = fill_placeholders(hint.strip("`"), directory=directory, run_id=run_id)
    command, command_arguments = resolve_command(arguments)
    assert not isinstance(command, click.Group), f"{origin} is incomplete"
    try:
        command.make_context(command.name, list(command_arguments))
    except click.UsageError as error:
        pytest.fail(f"{origin}: {error.format_message()}")
    if suggestion.startswith(PARSE_ONLY):
        return
    for prefix, preparation in PREPARATIONS.items():
        if suggestion.startswith(prefix):
            assert cli(*preparation.format(directory=directory).split()).code == ExitCode.OK
    result = cli(*arguments, with_state=any("--state" in parameter.opts for parameter in command.params))
    assert result.code in {ExitCode.OK, ExitCode.DRIFT}, f"{origin}: {result.out}{result.err}"


def run_suggestions(cli: CommandLine, text: str) -> None:
    """Run each command in a text exactly as it is printed. It must work on environment 1."""
    suggestions = [line for line in re.findall(r"`configdb-sync ([^`]+)`", text) if not line.startswith("approve")]
    assert suggestions, text
    for suggestion in suggestions:
        assert "--env 1" in suggestion
        assert suggestion.startswith(PARSE_ONLY) or cli(*shlex.split(suggestion)).code != ExitCode.USAGE, suggestion


@pytest.mark.parametrize("has_flag", [True, False], ids=["flag", "variable"])
@pytest.mark.parametrize(
    "command",
    [
        "override set debug=true --node 3",
        "lookup debug --node 1,2",
        "history undo 99",
        "history show 99",
        "sync --digest 123",
    ],
)
def test_printed_suggestion_works(cli: CommandLine, command: str, has_flag: bool) -> None:
    with pytest.MonkeyPatch.context() as patch:
        patch.setenv("CONFIGDB_SYNC_ENV", "2" if has_flag else "1")
        result = cli(*command.split(), *(("--env", 1) if has_flag else ()))
    run_suggestions(cli, result.out + result.err)


@pytest.mark.slow
def test_suggestions_work_wherever_a_report_or_finding_is_shown(cli: CommandLine, tmp_path: Path) -> None:
    cloud = cli.state.with_name("cloud")
    (cloud / "node-1/etc/hiera/globals.yaml").write_text("other: 1\n")
    shutil.rmtree(cloud / "node-3")
    for command in (
        f"plan --from {cloud} -f json",
        f"sync --from {cloud} --report {tmp_path}/report.txt",
        "history show last",
        "history show last -f json",
        "status",
        "watch -f json",
        "watch --last",
    ):
        result = cli(*command.split())
        run_suggestions(cli, result.out + result.err)
    run_suggestions(cli, (tmp_path / "report.txt").read_text())


def test_environment_is_added_to_messages_but_not_to_data() -> None:
    hint = "`configdb-sync sync`"
    data = {"value": {"message": hint}, "reason": hint}
    output = add_environment_to_fields({"nodes": [{"notes": [hint], **data}]}, 1)
    assert output == {"nodes": [{"notes": ["`configdb-sync sync --env 1`"], **data}]}


def test_environment_is_added_to_exactly_the_commands_that_take_one() -> None:
    for path, command in ALL_COMMANDS.items():
        name = " ".join(path)
        # In these commands, --env is a filter or a destination, and so would change what the hint means.
        if not isinstance(command, click.Group) and not name.startswith(("status", "tenant", "admin load")):
            takes_environment = any("--env" in parameter.opts for parameter in command.params)
            assert ("--env" in add_environment(f"`configdb-sync {name}`", 1)) == takes_environment, name


@pytest.mark.parametrize(
    ("command", "name"),
    [
        ("override set degub=true --all", "debug"),
        ("override unset degub --node 2", "debug"),
        ("config override -r astute --node 2 --set degub=true", "debug"),
        ("lookup degub --node 2", "debug"),
        ("lookup DEBUG --node 2", "debug"),
        ("lookup navo.db_password --node 2", "nova.db_password"),
        ("diff --key degub", "debug"),
        ("find degub", "debug"),
        ("node list --role COMPUTE", "compute"),
    ],
)
def test_typing_mistake_gets_a_suggestion(cli: CommandLine, command: str, name: str) -> None:
    assert f"did you mean {name}" in cli(*command.split(), "--env", 1).err.lower()


def test_diff_does_not_ask_for_the_key_that_it_was_given(cli: CommandLine, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("configdb_sync.cli.diff._MAX_LINES_WITHOUT_SUMMARY", 1)
    assert cli("diff", "--env", "1,2", "--key", "storage").out.endswith("Add --details to see all differences.\n")


@pytest.mark.slow
@pytest.mark.parametrize("command", ["list", "restore --dry-run", "forget"])
def test_node_commands_take_nodes_either_way(cli: CommandLine, command: str) -> None:
    arguments = ("node", *command.split(), "--env", 1)
    assert cli(*arguments, 2, 3) == cli(*arguments, "2,3") == cli(*arguments, "--node", "2,3") != cli(*arguments)
    assert cli(*arguments, "").code == ExitCode.USAGE


@pytest.mark.slow
def test_piped_table_has_whole_rows(cli: CommandLine, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("COLUMNS", "40")
    monkeypatch.setattr("configdb_sync.cli.tables.get_terminal_width", get_terminal_width)
    cli("override", "set", "nova.conf:DEFAULT/cpu_allocation_ratio=4", "--all", "--for", "1h", "--env", 1)
    cli("sync", "--env", 1, "--node", 2)
    assert re.search("cpu_allocation_ratio.*2 pending, 1 synced", cli("override", "list", "--env", 1).out)
    for command in ("override", "node", "history"):
        assert "…" not in cli(command, "list", "--env", 1).out


@pytest.mark.parametrize("path", ALL_COMMANDS, ids=" ".join)
def test_help_mentions_only_existing_commands_and_options(path: tuple[str, ...]) -> None:
    for suggestion in find_suggestions(ALL_COMMANDS[path].help or ""):
        command, arguments = resolve_command(suggestion.split())
        flags = {flag for parameter in command.params for flag in parameter.opts}
        assert {argument for argument in arguments if argument.startswith("-")} <= flags
