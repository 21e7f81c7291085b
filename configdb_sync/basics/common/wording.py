"""Shared helpers that format counts, names, node lists and problems for output."""

from collections.abc import Callable, Collection, Iterable, Iterator, Mapping, Sequence
from dataclasses import replace

from configdb_sync.basics.common.grouping import group_pairs
from configdb_sync.basics.common.sorting import natural_sort_key
from configdb_sync.errors import ConfigDBSyncError

_MAX_NAMED_FILES = 3


def format_count(count: int, noun: str) -> str:
    """Return a number with a noun, such as ``1 node`` or ``2 nodes``."""
    return f"{count} {noun}" if count == 1 else f"{count} {noun}s"


def format_node_ids(node_ids: Iterable[str]) -> str:
    """Format node IDs for a message, each once and in natural order, such as ``node 7`` or ``nodes 2, 10``.

    A list of more than ten IDs is cut off, and ends with the total number in parentheses.
    """
    sorted_ids = sorted(set(node_ids), key=natural_sort_key)
    return f"node{'' if len(sorted_ids) == 1 else 's'} {format_names(sorted_ids)}"


def append_node_ids(node_ids_by_line: Mapping[str, Iterable[str]]) -> list[str]:
    """Append to each line the IDs of the nodes that it concerns."""
    return [f"{text} ({format_node_ids(node_ids)})" for text, node_ids in node_ids_by_line.items()]


def group_by_line(node_lines: Iterable[tuple[str, str]]) -> list[str]:
    """Merge identical output lines from different nodes.

    For example, the pairs ``("1", "offline")`` and ``("2", "offline")`` become the line ``offline (nodes 1, 2)``.
    """
    node_ids_by_line = group_pairs((line, node_id) for node_id, line in node_lines)
    return append_node_ids(node_ids_by_line)


def format_problems(problems: Iterable[ConfigDBSyncError]) -> list[str]:
    """Group problems by cause, and return one line per cause that lists the affected nodes and files."""
    problems_by_cause = group_pairs((problem.cause_id, problem) for problem in problems)
    return [_format_cause(group) if group[1:] else str(group[0]) for group in problems_by_cause.values()]


def _format_cause(problems: Sequence[ConfigDBSyncError]) -> str:
    node_ids = {problem.node for problem in problems if problem.node}
    files = [(problem.node or "", name) for problem in problems if (name := problem.file or problem.data_source)]
    names = sorted({name for _, name in files})
    phrases = [format_node_ids(node_ids)] if node_ids else []
    if len(names) > _MAX_NAMED_FILES:
        phrases.append(format_count(len(files), "file"))
    elif len(set(files)) < len(names) * len(node_ids):  # Not every one of these nodes has the problem in every file.
        phrases = group_by_line(files)
    else:
        phrases += names
    if len({(problem.message, problem.hint) for problem in problems}) > 1:
        phrases.append("for example")
    text = str(replace(problems[0], node=None, file=None, data_source=None))
    return f"{', '.join(phrases)}: {text}" if phrases else text


def describe_outage(items: Collection[str]) -> str:
    """Return a message that lists the services or other monitored items that have been down since a deployment.

    The message appears in rollout plans and in findings.
    """
    return f"down since a deployment: {format_names(sorted(items))}"


class Note(str):
    """An informational line of output, as opposed to a result or an error. ``--quiet`` suppresses it."""

    __slots__ = ()


def format_names(names: Iterable[str]) -> str:
    """Join names with commas. If there are more than ten, show the first ten and the total number of names."""
    name_list = list(names)
    if len(name_list) <= 10:
        return ", ".join(name_list)
    return f"{', '.join(name_list[:10])}, ... ({len(name_list)})"


def list_first[T](
    items: Sequence[T], limit: int, format_item: Callable[[T], str], prefix: str = "", advice: str = ""
) -> Iterator[str]:
    """Yield a line for each of the first ``limit`` items, and one that counts the rest and ends with ``advice``."""
    for item in items[:limit]:
        yield prefix + format_item(item)
    if len(items) > limit:
        yield f"{prefix}... and {len(items) - limit} more{advice}"


def sanitize_line(text: str, max_length: int | None = None) -> str:
    """Escape unprintable characters so that the text stays on one line, and truncate it to ``max_length``."""
    escaped_text = "".join(character if character.isprintable() else _escape_character(character) for character in text)
    return (
        escaped_text if max_length is None or len(escaped_text) <= max_length else f"{escaped_text[: max_length - 1]}…"
    )


def _escape_character(character: str) -> str:
    code_point = ord(character)
    return f"\\u{code_point:04x}" if code_point < 0x10000 else f"\\U{code_point:08x}"
