"""The product's own commands on a tree in memory: does what ``nodes/remote/scripts`` do.

It is no shell: a command that the product doesn't send is "not found". Tests compare it with a real shell.
"""

from __future__ import annotations

import base64
import functools
import gzip
import hashlib
import posixpath
import re
import shlex
from collections.abc import Callable, Mapping, Sequence
from dataclasses import replace

from configdb_sync.nodes.remote.command_output import CommandOutput
from configdb_sync.nodes.remote.commands import load_script
from tests.support.simulator.tree import Directory, File, Link, Tree

_YAML_SUFFIX = ".yaml"
_MAX_DEPTH = 17


def read(tree: Tree, arguments: Sequence[str]) -> bytes:
    """Return what ``read.sh`` prints."""
    return _compress(_build_listing(tree, arguments))[: int(arguments[1])]


def _compress(content: bytes) -> bytes:
    return base64.b64encode(gzip.compress(content, 1, mtime=0))


def _encode(text: str) -> bytes:
    return text.encode("utf-8", "surrogateescape")


def _build_listing(tree: Tree, arguments: Sequence[str]) -> bytes:
    large, contents, directories = int(arguments[0]), arguments[2] == "cat", arguments[7:]
    own = [entry for path in arguments[4:7] if isinstance(entry := tree.find(path), File)]
    found = [b"configdb-sync 1\0"]
    found += [b"h " + base64.b64encode(entry.content[: int(arguments[3])]) + b"\0" for entry in own[:1]]
    names: list[str] = []
    for directory in directories:
        real = tree.resolve(directory)
        here = real if real and isinstance(tree.find(directory), Directory) else ""
        found.append(_encode(f"t {directory}\0{here}\0"))
        names += _walk(tree, directory, 0)
    _append_entries(tree, names, large, found, contents=contents)
    return b"".join(found) + b"end"


def _walk(tree: Tree, path: str, depth: int) -> list[str]:
    entry = tree.get_entry(path) if depth else tree.find(path)
    if entry is None or depth > _MAX_DEPTH or (isinstance(entry, File) and not path.endswith(_YAML_SUFFIX)):
        return []
    found = [path]
    if isinstance(entry, Directory) and not path.endswith(_YAML_SUFFIX):
        # A root may be a link: what lies in it has its path all the same.
        real = path if depth else tree.resolve(path) or path
        for name in tree.list_names(real):
            found += [path + inner[len(real) :] for inner in _walk(tree, f"{real}/{name}", depth + 1)]
    return found


def _append_entries(tree: Tree, names: list[str], large: int, found: list[bytes], *, contents: bool) -> None:
    hashed: list[tuple[str, bytes]] = []
    for name in names:
        entry, linked = tree.find(name), isinstance(tree.get_entry(name), Link)
        if linked:
            real = tree.resolve(name)
            found.append(_encode(f"t {name}\0" + (f"{real}\n.\0" if real else "\0")))
        if isinstance(entry, File) and len(entry.content) > large and not linked:
            found.append(_encode(f"x {name}\0"))
            continue
        state = _format_state(tree, name)
        if state:
            found.append(_encode(f"f {state} {name}\0"))
        if name.endswith(_YAML_SUFFIX) and isinstance(entry, File) and len(entry.content) <= large:
            hashed.append((name, entry.content))
    if not hashed:
        return
    found.append(b"s\0")
    for name, content in hashed:
        escaped = name.replace("\\", "\\\\").replace("\n", "\\n").replace("\r", "\\r")
        start = "\\" if escaped != name else ""
        found.append(_encode(f"{start}{hashlib.sha256(content).hexdigest()} *{escaped}\n"))
    found.append(b"\n")
    found += [content for _, content in hashed] if contents else []


def _format_state(tree: Tree, path: str) -> str:
    entry = tree.find(path)
    if isinstance(entry, File):
        size, kind = len(entry.content), "f"
    elif isinstance(entry, Directory):
        size, kind = 4096, "d"
    else:
        return ""
    return f"{kind} {entry.mode:o} {entry.owner} {entry.group} {size} {entry.time}.0 1 {entry.inode}"


def read_chunks(tree: Tree, arguments: Sequence[str]) -> bytes:
    """Return what ``chunks.sh`` prints."""
    lines: list[bytes] = []
    for place in range(0, len(arguments) - 2, 3):
        path, offset, length = arguments[place], int(arguments[place + 1]), int(arguments[place + 2])
        entry, state = tree.find(path), _encode(_format_state(tree, path))
        if isinstance(entry, File):
            digest = b"" if offset else hashlib.sha256(entry.content).hexdigest().encode()
            lines += [state, digest, _compress(entry.content[offset : offset + length]), state, b""]
        else:
            lines += [state, b"", b"", b"", b""]
    return b"".join(line + b"\n" for line in lines)


MARKER_FILE = ".configdb-sync.directory"
_TEMP_NAME_PATTERN = re.compile(r"\.configdb-sync\..{16}\.tmp")


class ScriptExitError(Exception):
    """A script says how it went, and ends."""

    def __init__(self, word: str, rest: str = "", more: str | None = None) -> None:
        super().__init__(word)
        line = f"configdb-sync 1 {word}{' ' if rest else ''}{rest}\n"
        self.stdout = (line if more is None else f"{line}{more}\n").encode("utf-8", "surrogateescape")


def _compute_digest(content: bytes) -> str:
    return hashlib.sha256(content).hexdigest()


def _get_current_file(tree: Tree, path: str, target: str) -> File:
    entry = tree.get_entry(target)
    if tree.resolve(path) != target or not isinstance(entry, File):
        raise ScriptExitError("changed")
    return entry


def _remove_stale_temp_dirs(tree: Tree, directory: str, temporary: str) -> None:
    for name in tree.list_names(directory):
        if _TEMP_NAME_PATTERN.fullmatch(name) and name[:-12] == temporary[:-12]:
            tree.remove(f"{directory}/{name}")


def _create_temp_dir(tree: Tree, directory: str, temporary: str, parts: Sequence[str]) -> None:
    _remove_stale_temp_dirs(tree, directory, temporary)
    tree.put(f"{directory}/{temporary}", Directory(0o700, inode=tree.tick()))
    for part in ("new", *parts):
        tree.put(f"{directory}/{temporary}/{part}", File(b"", 0o600, time=tree.tick(), inode=tree.tick()))


def _join_parts(tree: Tree, place: str, new: str, parts: Sequence[str], drop: Callable[..., None]) -> File:
    whole = tree.get_entry(f"{place}/new")
    content = whole.content if isinstance(whole, File) else b""
    if parts:
        pieces = [(part, tree.get_entry(f"{place}/{part}")) for part in parts]
        content = b"".join(
            entry.content[:-1] if part.endswith("p") else entry.content
            for part, entry in pieces
            if isinstance(entry, File)
        )
    if _compute_digest(content) != new:
        drop("damaged")
    return File(content, 0o600, time=tree.tick(), inode=tree.tick())


def _report_written(file: File) -> ScriptExitError:
    return ScriptExitError("written", f"{file.mode:o} {file.owner} {file.group} {_compute_digest(file.content)}")


def _prune_directories(tree: Tree, base: str, path: str) -> None:
    place = posixpath.dirname(f"{base}/{path}")
    while place != base and isinstance(tree.get_entry(place), Directory) and tree.list_names(place) == [MARKER_FILE]:
        tree.remove(place)
        place = posixpath.dirname(place)


def _begin_replace(tree: Tree, arguments: list[str]) -> None:
    path, target, sha256, temporary, link, *parts = arguments
    if link and tree.resolve(link) != target:
        raise ScriptExitError("forbidden")
    if _compute_digest(_get_current_file(tree, path, target).content) != sha256:
        raise ScriptExitError("changed")
    _create_temp_dir(tree, posixpath.dirname(target), temporary, parts)
    raise ScriptExitError("ready")


def _finish_replace(tree: Tree, arguments: list[str]) -> None:
    path, target, sha256, new, temporary, *parts = arguments
    live = _get_current_file(tree, path, target)
    place = f"{posixpath.dirname(target)}/{temporary}"
    if tree.get_entry(place) is None:
        raise _report_written(live) if _compute_digest(live.content) == new else ScriptExitError("lost")

    def drop(word: str) -> None:
        tree.remove(place)
        raise ScriptExitError(word)

    file = _join_parts(tree, place, new, parts, drop)
    if _compute_digest(live.content) != sha256:
        drop("changed")
    file = replace(file, mode=live.mode, owner=live.owner, group=live.group)
    tree.put(target, file)
    tree.remove(place)
    raise _report_written(file)


def _begin_create(tree: Tree, arguments: list[str]) -> None:
    base, path, temporary, count, *rest = arguments
    places, parts = rest[: int(count)], rest[int(count) :]

    def within(place: str) -> None:
        if not any(place == one or place.startswith(one + "/") for one in places):
            raise ScriptExitError("forbidden", more=place)

    def undo(word: str) -> None:
        _prune_directories(tree, base, path)
        raise ScriptExitError(word)

    here = tree.resolve(base) or ""
    if not isinstance(tree.find(base), Directory):
        raise ScriptExitError("failed")
    *steps, name = path.split("/")
    for step in steps:
        place = f"{here}/{step}"
        if not isinstance(tree.find(place), Directory):
            if tree.get_entry(place) is not None:
                undo("blocked")
            within(place)
            parent = tree.get_entry(here)
            like = parent if isinstance(parent, Directory) else Directory()
            tree.put(place, replace(like, inode=tree.tick()))
            tree.put(f"{place}/{MARKER_FILE}", File(b"", 0o600, inode=tree.tick()))
        here = tree.resolve(place) or place
    within(f"{here}/{name}")
    if tree.get_entry(f"{here}/{name}") is not None:
        undo("dangling" if tree.find(f"{here}/{name}") is None else "appeared")
    _create_temp_dir(tree, here, temporary, parts)
    raise ScriptExitError("ready", more=here)


def _finish_create(tree: Tree, arguments: list[str]) -> None:
    directory, base, path, new, mode, temporary, *parts = arguments
    target, place = f"{directory}/{posixpath.basename(path)}", f"{directory}/{temporary}"
    parent = tree.get_entry(directory)
    if not isinstance(parent, Directory):
        raise ScriptExitError("changed")
    if tree.get_entry(place) is None:
        there = tree.get_entry(target)
        raise (
            _report_written(there)
            if isinstance(there, File) and _compute_digest(there.content) == new
            else ScriptExitError("lost")
        )

    def undo(word: str) -> None:
        tree.remove(place)
        _prune_directories(tree, base, path)
        raise ScriptExitError(word)

    file = replace(
        _join_parts(tree, place, new, parts, undo), mode=int(mode, 8), owner=parent.owner, group=parent.group
    )
    if tree.get_entry(target) is not None:
        undo("appeared")
    tree.put(target, file)
    tree.remove(place)
    raise _report_written(file)


def _remove(tree: Tree, arguments: list[str]) -> None:
    base, path, target, sha256 = arguments
    if _compute_digest(_get_current_file(tree, f"{base}/{path}", target).content) != sha256:
        raise ScriptExitError("changed")
    tree.remove(target)
    _prune_directories(tree, base, path)
    raise ScriptExitError("gone")


def _discard(tree: Tree, arguments: list[str]) -> None:
    directory, temporary, base, path = arguments
    tree.remove(f"{directory}/{temporary}")
    _prune_directories(tree, base, path)
    raise ScriptExitError("gone")


WRITE_SCRIPTS: Mapping[str, Callable[[Tree, list[str]], None]] = {
    "replace-begin": _begin_replace,
    "replace-end": _finish_replace,
    "create-begin": _begin_create,
    "create-end": _finish_create,
    "remove": _remove,
    "discard": _discard,
}


_FIXED_OUTPUTS = {
    "true": CommandOutput(b"", b"", 0),
    # Simulated nodes have no Hiera backend, and the only Ruby program that is sent looks for it.
    "ruby": CommandOutput(b'configdb-sync 1 {"environment":null,"found":[],"own":null,"error":null}\n', b"", 0),
}
_NOT_FOUND = CommandOutput(b"", b"sh: 1: not found\n", 127)


def execute(tree: Tree, command: str) -> CommandOutput:
    """Carry out a command on a node's tree."""
    parsed = _parse_command(command)
    if parsed is None:
        return _NOT_FOUND
    name, arguments = parsed
    if name in _FIXED_OUTPUTS:
        return _FIXED_OUTPUTS[name]
    if name == "read":
        return CommandOutput(read(tree, arguments), b"", 0)
    if name == "chunks":
        return CommandOutput(read_chunks(tree, arguments), b"", 0)
    try:
        WRITE_SCRIPTS[name](tree, list(arguments))
    except ScriptExitError as said:
        return CommandOutput(said.stdout, b"", 0)
    return CommandOutput(b"", b"", 1)


@functools.lru_cache(maxsize=64)
def _parse_command(command: str) -> tuple[str, tuple[str, ...]] | None:
    try:
        words = shlex.split(command)
    except ValueError:
        return None
    if words == ["true"]:
        return "true", ()
    if len(words) < 8 or words[0] != "timeout" or words[4:6] != ["sh", "-c"]:
        return None
    name = words[7]
    known = name in {"read", "chunks", "ruby", *WRITE_SCRIPTS}
    return (name, tuple(words[8:])) if known and words[6] == load_script(name) else None
