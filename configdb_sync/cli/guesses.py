"""Suggest a corrected command after a usage error.

Suggestions are only printed, never run. The tables in this module cover the mistakes whose corrections cannot be
derived from the command definitions.
"""

from __future__ import annotations

import re
import shlex
from collections.abc import Iterator, Sequence
from dataclasses import dataclass, field, replace
from itertools import pairwise
from pathlib import Path

import click

from configdb_sync.basics.common.names import find_similar_names, sanitize_line
from configdb_sync.basics.common.secret_patterns import is_secret_name, may_be_secret
from configdb_sync.cli.help import DocumentedCommand, is_shared_option, list_options

_SYNONYMS = {
    "": {
        "lookup": "get query",
        "find": "search grep",
        "diff": "compare",
        "status": "info state env envs environments",
        "watch": "check drift findings",
        "deploy": "rollout redeploy push",
        "sync": "init upload pull",
        "override set": "set",
        "override unset": "rm remove delete",
        "override list": "rules overrides",
        "override apply": "import apply",
        "override clear": "reset",
        "node list": "nodes roles",
        "history list": "log logs audit runs changes",
        "history undo": "rollback revert",
    },
    "override": {
        "override set": "add create update edit",
        "override unset": "rm remove delete del",
        "override list": "ls show get status",
        "override apply": "import load",
        "override apply --dry-run": "diff check validate plan",
        "override export": "dump save",
        "override clear": "reset purge unset-all remove-all",
    },
    "history": {"history list": "ls log", "history undo": "rollback revert", "history show": "diff"},
    "node": {"node list": "ls", "node show": "info status get", "node forget": "rm remove delete", "sync": "add"},
    "config": {"config del": "rm remove delete unset", "config get": "show", "find --stored": "list ls"},
    "tenant": {"tenant list": "ls", "tenant create": "add new", "tenant delete": "rm remove", "tenant set": "update"},
}
"""For each command group, maps a real command to the names that users often type instead."""

_SUBCOMMAND_NAMES = """
    add-key adopt api apply audit backup check clear configdb convert create create-key del delete drop-key dump
    encryption export finish-nodes forget get hiera-backend keystone list list-keys load move override policy purge
    recover register remove repair replace restore rm-override services set show status status-page tenants token undo
    unset usage
"""
"""All subcommand names, so that other words do not trigger a slow import of every command. A test checks the list."""

_FLAG_SYNONYMS = {
    "--format json": "--json",
    "--format yaml": "--yaml",
    "--format csv": "--csv",
    "--format": "--output",
    "--output": "-o --file",
    "--for": "--expires --expire --expiry --ttl --duration",
    "--limit": "-n --last --count",
    "--node": "-n --host --hostname --node-id",
    "--text-file": "--prometheus --metrics",
    "--env": "-e --environment --cluster --env-id",
    "--reason": "-m --message --comment",
    "--details": "-v --verbose",
    "--explain": "-v --verbose --why",
    "--dry-run": "--check --noop --preview",
    "--delete": "--yes -y",
    "--replace": "--force",
    "--remove-overrides": "--force",
}
"""Maps a real option to the flags that users often type instead. The first match that the command supports is used."""

_NEEDLESS_FLAGS = ("--all", "--yes", "-y", "--once")
"""Flags that can be dropped if a command does not support them, because they describe its default behavior."""
_HARMLESS_FLAGS = "--env --node --role --level --key -k --data-source -r --type -t --format -f --for --until --reason"
"""Options whose values are safe to print, even if they follow a secret key on the command line."""
_FOLLOW_UPS = {"--sync": "sync", "--deploy": "deploy"}
_DEFAULT_OPERANDS = {"ID": "last", "PATTERN": "*"}
_FLAGS_FOR_OPERANDS = ("--key", "-k", "--node", "--file", "-f", "--output", "-o", "--name", "--id", "--tenant")
_NODE_NAMES = re.compile(r"(node-)?[0-9]+(,(node-)?[0-9]+)*|node-[0-9]+\..*")
_FLAGS_BY_COMMAND = {
    "diff": "--key",
    "config get": "--key",
    "config del": "--key",
    "config rm-override": "--key",
    "config override": "--set",
    "override export": "--output",
    "history list": "--limit",
    "status": "--env",
    "watch": "--env",
}
"""For each command, the option to suggest for an extra argument. Node names and directories are handled separately."""
_NEEDED_FLAGS = {"lookup": ["--node", "--role"], "config get": ["--data-source"]}
"""Commands that require one of the listed options, although the parser treats them all as optional."""
_SPECIAL_CASES = {
    ("sync", "--dry-run"): "plan",
    ("override unset", "--all"): "override clear",
    ("status", "--node"): "node show",
    ("lookup", "--all"): "diff",
}
"""Maps a command and an unsupported option to the equivalent command, such as ``sync --dry-run`` to ``plan``."""
_EXPLANATIONS = {
    "uninstall": (
        "Begin by removing the overrides; `configdb-sync override clear --dry-run` shows them. For the other steps,"
        ' such as deleting the state directory and its passwords, see "Uninstall" in the installation guide.'
    ),
    "(admin )?encrypt(ion (enable|on|init|setup))?( --.*)?$": (
        "Begin with `configdb-sync admin encryption create-key FILE`, which prints the next steps."
    ),
    "(get|list|show) nodes?$": "`configdb-sync node list` lists the nodes.",
    "override set .*-f [^ ]*[./]": "To apply an overrides file, run `configdb-sync override apply FILE`.",
    "override (unset|rm|remove|delete) .*-f [^ ]*[./]": (
        "Remove the entries from the file, and run `configdb-sync override apply FILE --prune`."
    ),
    "serve tenants .*--listen": "Give --public HOST:PORT for the tenants, or --admin HOST:PORT for administrators.",
    "(diff|find|lookup|plan|status|watch|override list|node show) .*--since": (
        "`configdb-sync history list --since 1d` lists the recent changes and syncs, and"
        " `configdb-sync history show ID` shows the details of an entry."
    ),
    "status .*--(nodes|all|verbose|details)": (
        "`configdb-sync watch` checks each node, `configdb-sync node list` lists them, and"
        " `configdb-sync node show NODE` shows a single node."
    ),
    "override (extend|renew|prolong)": (
        "To extend a rule, set it again: `configdb-sync override set KEY=VALUE --role ROLE --for 1d`."
    ),
    "history (?!undo).*--(author|user|role|node)": (
        "There is no such filter, so search the output of `configdb-sync history list` with grep."
        " `configdb-sync override list --details` shows who set each current override."
    ),
    "tenant (assign|transfer|give|mv|move [^ ]+( --env [^ ]+)?$|move --env [^ ]+ [^ ]+$)": (
        "Give the tenant that owns the data sources (initially admin), and then the new owner:"
        " `configdb-sync tenant move admin DESTINATION --env N`."
    ),
}
"""Advice for mistakes that no single command corrects. Each key is a regex for the start of the command line."""
_FILE_NAME = re.compile(r"[./]|^-$")
_EXTRA_ARGUMENTS = re.compile(r"^(Got unexpected extra arguments?) \(.*\)$", re.DOTALL)
_MAX_GUESSES = 3
_MIN_FLAG_SIMILARITY = 0.8


@dataclass(frozen=True)
class _Line:
    """A parsed command line. Each item in ``options`` is either ``(flag,)`` or ``(flag, value)``."""

    path: tuple[str, ...]
    operands: list[str] = field(default_factory=list)
    options: list[tuple[str, ...]] = field(default_factory=list)
    follow_ups: list[str] = field(default_factory=list)

    @property
    def words(self) -> list[str]:
        return [*self.path, *self.operands, *(word for option in self.options for word in option)]


def format_advice(root: click.Group, arguments: Sequence[str], error: click.UsageError) -> list[str]:
    """Return the sentences to print after a usage error: either corrected commands or a usage summary.

    Values that may be secret are replaced with VALUE.
    """
    words = list(arguments)
    if isinstance(error, click.BadParameter) and not isinstance(error, click.MissingParameter):
        flags = [] if error.param is None else error.param.opts
        if "--format" not in flags or not any(map(_is_file_option, words, words[1:])):
            return ["`configdb-sync status` lists the environments with their IDs."] if "--env" in flags else []
    for pattern, explanation in _EXPLANATIONS.items():
        if re.match(pattern, " ".join(words)):
            return [explanation]
    if words[:1] in (["help"], ["version"]):
        path, _ = next(_guess_commands(root, (), words[1:]), (tuple(words[1:2]), []))
        return [f"Did you mean `{_join([*path[: len(words) - 1], f'--{words[0]}'])}`?"]
    commands = list(_guess_commands(root, (), words))
    # Hide secrets first. They are recognized by their position after a key, and a repair reorders the words.
    placeholders = {word: "VALUE" for _, rest in commands for word in _find_values_of_secret_keys(rest)}
    words = [placeholders.get(word, word) for word in words]
    lines = (_repair(root, path, [placeholders.get(word, word) for word in rest]) for path, rest in commands)
    if guesses := [f"`{_format_line(line)}`" for line in lines if line is not None and _differs(line, words)]:
        return [f"Did you mean {' or '.join(guesses[:_MAX_GUESSES])}?"]
    if len(commands) == 1:
        return _describe_command(_get_command(root, commands[0][0]))
    return [] if error.ctx is None else _describe_command(error.ctx.command)


def hide_extra_arguments(message: str, arguments: Sequence[str]) -> str:
    """Remove the unexpected arguments from click's error message if any argument may be a secret."""
    has_secret = any(map(is_secret_name, arguments)) or _hide_secrets(arguments) != list(arguments)
    return _EXTRA_ARGUMENTS.sub(r"\1.", message) if has_secret else message


def _describe_command(command: click.Command) -> list[str]:
    if isinstance(command, click.Group):
        return [f"The commands are: {', '.join(command.list_commands(click.Context(command)))}."]
    own_flags = [option.opts[0] for option in list_options(command) if not is_shared_option(option)]
    example = command.example.partition("\n")[0] if isinstance(command, DocumentedCommand) else ""
    lines = [f"For example: `{example}`."] if example else []
    return [*lines, f"Its options are: {', '.join(own_flags)}."] if own_flags else lines


def _differs(line: _Line, words: Sequence[str]) -> bool:
    """Return whether a suggestion differs from the user's input in more than the order of its arguments."""
    typed_words = [part for word in words for part in _split_flag(word)]
    return tuple(typed_words[: len(line.path)]) != line.path or sorted(typed_words) != sorted(line.words)


def _get_command(root: click.Group, path: Sequence[str]) -> click.Command:
    command: click.Command | None = root
    for name in path:
        command = command.get_command(click.Context(command), name) if isinstance(command, click.Group) else None
    if command is None:
        raise LookupError(path)
    return command


def _list_subcommands(root: click.Group, path: Sequence[str]) -> list[str]:
    command = _get_command(root, path)
    return command.list_commands(click.Context(command)) if isinstance(command, click.Group) else []


def _find_commands_named(root: click.Group, path: tuple[str, ...], name: str) -> Iterator[tuple[str, ...]]:
    """Yield the paths of the commands with this name below ``path``. At the top level, this imports them all."""
    children = _list_subcommands(root, path)
    if name in children:
        yield (*path, name)
    for child in children:
        yield from _find_commands_named(root, (*path, child), name)


def _guess_commands(
    root: click.Group, path: tuple[str, ...], words: list[str]
) -> Iterator[tuple[tuple[str, ...], list[str]]]:
    """Yield ``(command path, remaining arguments)`` for each command that the user may have meant."""
    names = _list_subcommands(root, path)
    if not names:
        yield path, words
    elif words and not words[0].startswith("-"):
        for target, rest in _guess_subcommands(root, path, words):
            yield from _guess_commands(root, target, rest)
    elif name := next((word for word in words if word in names), None):
        # Options were given before the command.
        position = words.index(name)
        yield from _guess_commands(root, (*path, name), [*words[position + 1 :], *words[:position]])
    elif "list" in names:
        yield (*path, "list"), words


def _guess_subcommands(
    root: click.Group, path: tuple[str, ...], words: list[str]
) -> list[tuple[tuple[str, ...], list[str]]]:
    """Return the commands that the first word may refer to, using the first heuristic that matches."""
    name, *rest = words
    names = _list_subcommands(root, path)
    if name in names:
        return [((*path, name), rest)]
    for target, synonyms in _SYNONYMS.get(" ".join(path), {}).items():
        if name in synonyms.split():
            target_path, separator, flag = target.partition(" --")
            return [(tuple(target_path.split()), [*rest, *([f"--{flag}"] if separator else [])])]
    if name in _SUBCOMMAND_NAMES.split() or name in _list_subcommands(root, ()):
        matches = [*_find_commands_named(root, path, name)] or [*_find_commands_named(root, (), name)]
        return [(match, rest) for match in matches]
    if "=" in name and path in {(), ("override",)}:
        return [(("override", "set"), words)]
    if similar_name := next(iter(find_similar_names(name, names, 0.7)), None):
        return [((*path, similar_name), rest)]
    # If another operand follows, the word is probably an unknown subcommand rather than an argument for `show`.
    is_alone = not rest or rest[0].startswith("-")
    return [((*path, "show"), words)] if "show" in names and is_alone else []


def _get_options(command: click.Command) -> dict[str, click.Option]:
    return {flag: option for option in command.params if isinstance(option, click.Option) for flag in option.opts}


def _split_flag(word: str) -> list[str]:
    return word.split("=", 1) if word.startswith("--") else [word]


def _repair(root: click.Group, path: tuple[str, ...], words: Sequence[str]) -> _Line | None:
    """Return a corrected command line, or None if there is no obvious correction."""
    if not {"--help", "-h"}.isdisjoint(words):
        return _Line(path, options=[("--help",)])
    for (name, flag), target in _SPECIAL_CASES.items():
        # With a key, `override unset KEY --all` is a valid line.
        if name == " ".join(path) and flag in words and (name != "override unset" or list(words) == [flag]):
            return _repair(root, tuple(target.split()), [word for word in words if word != flag or flag == "--node"])
    command = _get_command(root, path)
    line = _repair_options(command, path, words)
    if line is not None:
        line = _repair_operands(command, line)
    return None if line is None else _remove_repetitions(command, line)


def _remove_repetitions(command: click.Command, line: _Line) -> _Line:
    """Keep each option once. A repair may have added an option that the user also typed, possibly in another form."""
    options = _get_options(command)
    unique_options: dict[tuple[str | None, ...], tuple[str, ...]] = {}
    for flag, *value in line.options:
        unique_options.setdefault((options[flag].name, *value), (flag, *value))
    return replace(line, options=list(unique_options.values()), follow_ups=list(dict.fromkeys(line.follow_ups)))


def _repair_options(command: click.Command, path: tuple[str, ...], words: Sequence[str]) -> _Line | None:
    options = _get_options(command)
    has_arguments = any(isinstance(parameter, click.Argument) for parameter in command.params)
    line, remaining = _Line(path), [part for word in words for part in _split_flag(word)]
    while remaining:
        word = remaining.pop(0)
        if word == "-" or not word.startswith("-"):
            line.operands.append(word)
        elif word in options and options[word].is_flag:
            line.options.append((word,))
        elif word in options and "--format" in options[word].opts and remaining and _is_file_option(word, remaining[0]):
            continue
        elif word in options:
            line.options.append((word, remaining.pop(0) if remaining else options[word].metavar or "VALUE"))
        elif replacement := _guess_flag(word, options):
            remaining[:0] = replacement
        elif word in _FOLLOW_UPS and path[0] in {"override", "history", "node", "config", "admin"}:
            line.follow_ups.append(_FOLLOW_UPS[word])
        elif not (word in _NEEDLESS_FLAGS or (word in _FLAGS_FOR_OPERANDS and has_arguments)):
            return None
    return line


def _is_file_option(flag: str, value: str) -> bool:
    """Return whether the user passed a file name to ``-f`` or ``-o``, which expect an output format."""
    return flag in {"-f", "-o"} and bool(_FILE_NAME.search(value))


def _guess_flag(flag: str, options: dict[str, click.Option]) -> list[str]:
    """Return the replacement for an unknown flag, or an empty list if no option is similar."""
    for replacement, synonyms in _FLAG_SYNONYMS.items():
        if flag in synonyms.split() and replacement.split()[0] in options:
            return replacement.split()
    long_names = [name.removeprefix("--") for name in options if name.startswith("--") and not options[name].hidden]
    typed_name = flag.lstrip("-")
    if typed_name == "data-source":
        return []  # It selects one file, whereas --data-sources replaces the list that later syncs use.
    for name, similarity in find_similar_names(typed_name, long_names).items():
        # One wrong letter in a short name is a typing error, but --sync does not mean --since.
        if similarity >= _MIN_FLAG_SIMILARITY or len(name) == len(typed_name):
            return [f"--{name}"]
    return []


def _repair_operands(command: click.Command, line: _Line) -> _Line | None:
    """Convert extra operands to options, and add placeholders for missing arguments and options."""
    options = _get_options(command)
    arguments = [parameter for parameter in command.params if isinstance(parameter, click.Argument)]
    operands, new_options = list(line.operands), list(line.options)
    if all(argument.nargs == 1 for argument in arguments) and len(operands) > len(arguments):
        # In `config override --key workers 3`, the number is the value.
        flags = {options[flag].opts[0] for flag, *_ in line.options}
        lacks_value = "--value" in options and "--key" in flags and "--value" not in flags
        nodes = list(filter(_NODE_NAMES.fullmatch, operands)) if "--node" in options and not lacks_value else []
        if nodes:
            new_options.insert(0, ("--node", ",".join(nodes)))
        operands = [operand for operand in operands if operand not in nodes]
        operands, extra_operands = operands[: len(arguments)], operands[len(arguments) :]
        if extra_operands:
            flag = _guess_flag_of_operand(line.path, extra_operands[0], options)
            may_be_value = flag == "--role" and any(map(is_secret_name, operands))
            if flag is None or extra_operands[1:] or may_be_value:
                return None
            new_options.insert(0, (flag, extra_operands[0]))
    for argument in arguments[len(operands) :]:
        if argument.required:
            name = argument.human_readable_name.strip("[].")
            operands.append(_DEFAULT_OPERANDS.get(name, name))
    given_flags = {options[flag].opts[0] for flag, *_ in new_options}
    required_flags = [option.opts[:1] for option in dict.fromkeys(options.values()) if option.required]
    choices = (*required_flags, _NEEDED_FLAGS.get(" ".join(line.path), []))
    missing_flags = [flags[0] for flags in choices if flags and given_flags.isdisjoint(flags)]
    new_options += [(flag, flag.removeprefix("--").upper()) for flag in missing_flags]
    return replace(line, operands=operands, options=new_options)


def _guess_flag_of_operand(path: tuple[str, ...], operand: str, options: dict[str, click.Option]) -> str | None:
    if "--from" in options and (operand in {"mcollective", "nailgun"} or _is_directory(operand)):
        return "--from"
    if path[0] == "config" and (operand in {"globals", "astute", "cluster", "node"} or operand.startswith("override/")):
        return "--data-source"
    flag = _FLAGS_BY_COMMAND.get(" ".join(path))
    if flag == "--set" and "=" not in operand:
        return "--value"
    if flag in {"--env", "--limit"} and not operand.isdecimal():
        return "--since" if "--since" in options and operand[:1].isdecimal() else None
    if (
        flag is None
        and path[0] in {"plan", "sync", "deploy", "doctor", "lookup"}
        and operand.replace("-", "").isalpha()
    ):
        return "--role"
    return flag


def _is_directory(name: str) -> bool:
    try:
        return Path(name).is_dir()
    except (OSError, ValueError):
        return False


def _format_line(line: _Line) -> str:
    target = [word for option in line.options if option[0] == "--env" for word in option]
    return " && ".join(map(_join, [line.words, *([name, *target] for name in line.follow_ups)]))


def _join(words: Sequence[str]) -> str:
    return shlex.join(["configdb-sync", *_hide_secrets(words)])


def _find_values_of_secret_keys(words: Sequence[str]) -> Iterator[str]:
    """Yield each word after a secret key that is neither a flag nor the value of a harmless option."""
    has_secret_key = False
    for previous, word in pairwise(["", *words]):
        if has_secret_key and not word.startswith("-") and previous not in _HARMLESS_FLAGS.split():
            yield word
        key = word.removeprefix("--key=").removeprefix("--set=").partition("=")[0]
        has_secret_key |= not key.startswith("-") and is_secret_name(key)


def _hide_secrets(words: Sequence[str]) -> list[str]:
    """Escape the words and replace possible secrets with VALUE, because the error message may be logged."""
    shown_words = []
    for previous, word in zip(["", *words], words, strict=False):
        name, separator, value = word.partition("=")
        looks_secret = may_be_secret(word) and not word.startswith("req-") and previous not in {"--digest", "approve"}
        if separator and not may_be_secret(name) and (is_secret_name(name) or may_be_secret(value) or "{" in value):
            shown_words.append(f"{sanitize_line(name)}=VALUE")
        elif looks_secret or previous in {"--value", "-v"}:
            shown_words.append("VALUE")
        else:
            shown_words.append(sanitize_line(word))
    return shown_words
