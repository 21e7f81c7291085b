"""Reimplements the scripts in ``nodes/remote/scripts`` on an in-memory tree.

This is not a shell: any other command fails with "not found". Tests compare its behavior with a real shell's.
"""

import base64
import functools
import gzip
import hashlib
import posixpath
import re
import secrets
import shlex
import zlib
from collections.abc import Callable, Mapping, Sequence
from contextlib import suppress
from dataclasses import replace

from cryptography.hazmat.primitives.ciphers import Cipher, algorithms, modes

from configdb_sync.fuel.nodes.remote.command_output import CommandOutput
from configdb_sync.fuel.nodes.remote.commands import load_script
from tests.support.simulator.tree import Directory, File, Link, Tree

_YAML_SUFFIX = ".yaml"
_MAX_DEPTH = 17
_HIERA_YAML_PATH_COUNT = 3


def read(tree: Tree, arguments: Sequence[str]) -> bytes:
    """Return the output of ``read.sh``."""
    _, _, _, max_output, *_ = arguments
    return _gzip_and_base64(_build_listing(tree, arguments))[: int(max_output)]


def _gzip_and_base64(content: bytes) -> bytes:
    return base64.b64encode(gzip.compress(content, 1, mtime=0))


def _encode(text: str) -> bytes:
    return text.encode("utf-8", "surrogateescape")


def _build_listing(tree: Tree, arguments: Sequence[str]) -> bytes:
    """Return the uncompressed records of ``read.sh``. That script documents the arguments and the format."""
    root, option_paths, max_size, _, printer, max_hiera_yaml_size, *paths = arguments
    hiera_yaml_paths, directories = paths[:_HIERA_YAML_PATH_COUNT], paths[_HIERA_YAML_PATH_COUNT:]
    hiera_yaml = next((entry for path in hiera_yaml_paths if isinstance(entry := tree.find(path), File)), None)
    records = [b"configdb-sync 1\0"]
    if hiera_yaml is not None:
        records.append(b"h " + base64.b64encode(hiera_yaml.content[: int(max_hiera_yaml_size)]) + b"\0")
    records += [_encode(f"o {path}\0") for path in option_paths.split() if tree.find(root + path) is not None]
    names: list[str] = []
    for directory in directories:
        resolved_path = tree.resolve(directory)
        target = resolved_path if resolved_path and isinstance(tree.find(directory), Directory) else ""
        records.append(_encode(f"t {directory}\0{target}\0"))
        names += _walk(tree, directory, 0)
    _append_path_records(tree, names, int(max_size), records, with_contents=printer == "cat")
    return b"".join(records) + b"end"


def _walk(tree: Tree, path: str, depth: int) -> list[str]:
    """List the directories, symlinks and YAML files at and below ``path``, as the ``find`` in ``read.sh`` does."""
    entry = tree.get_entry(path) if depth else tree.find(path)
    if entry is None or depth > _MAX_DEPTH or (isinstance(entry, File) and not path.endswith(_YAML_SUFFIX)):
        return []
    paths = [path]
    if isinstance(entry, Directory) and not path.endswith(_YAML_SUFFIX):
        # The root may be a symlink, but its entries are listed under the symlink's path.
        resolved_path = path if depth else tree.resolve(path) or path
        for name in tree.list_names(resolved_path):
            paths += [
                path + descendant[len(resolved_path) :]
                for descendant in _walk(tree, f"{resolved_path}/{name}", depth + 1)
            ]
    return paths


def _append_path_records(
    tree: Tree, paths: list[str], max_size: int, records: list[bytes], *, with_contents: bool
) -> None:
    """Append the records of ``read.sh`` for these paths: link targets, file states, checksums and contents."""
    yaml_files: list[tuple[str, File]] = []
    for path in paths:
        entry, is_symlink = tree.find(path), isinstance(tree.get_entry(path), Link)
        if is_symlink:
            resolved_path = tree.resolve(path)
            records.append(_encode(f"t {path}\0" + (f"{resolved_path}\n.\0" if resolved_path else "\0")))
        if isinstance(entry, File) and len(entry.content) > max_size and not is_symlink:
            records.append(_encode(f"x {path}\0"))
            continue
        stat_line = _format_stat_line(tree, path)
        if stat_line:
            records.append(_encode(f"f {stat_line} {path}\0"))
        if path.endswith(_YAML_SUFFIX) and isinstance(entry, File) and len(entry.content) <= max_size:
            yaml_files.append((path, entry))
    if not yaml_files:
        return
    records.append(b"s\0")
    for path, file in yaml_files:
        escaped_path = path.replace("\\", "\\\\").replace("\n", "\\n").replace("\r", "\\r")
        prefix = "\\" if escaped_path != path else ""
        records.append(_encode(f"{prefix}{file.sha256} *{escaped_path}\n"))
    records.append(b"\n")
    records += [file.content for _, file in yaml_files] if with_contents else []


def _format_stat_line(tree: Tree, path: str) -> str:
    """Return a path's kind, mode, owner, group, size, time, device and inode as ``find -printf`` prints them."""
    entry = tree.find(path)
    if isinstance(entry, File):
        size, kind = len(entry.content), "f"
    elif isinstance(entry, Directory):
        size, kind = 4096, "d"
    else:
        return ""
    return f"{kind} {entry.mode:o} {entry.owner} {entry.group} {size} {entry.time}.0 1 {entry.inode}"


def read_chunks(tree: Tree, arguments: Sequence[str]) -> bytes:
    """Return the output of ``chunks.sh``. The arguments are triples of path, offset and length."""
    lines: list[bytes] = []
    for index in range(0, len(arguments) - 2, 3):
        path, offset, length = arguments[index], int(arguments[index + 1]), int(arguments[index + 2])
        entry, stat_line = tree.find(path), _encode(_format_stat_line(tree, path))
        if isinstance(entry, File):
            digest = b"" if offset else entry.sha256.encode()
            lines += [stat_line, digest, _gzip_and_base64(entry.content[offset : offset + length]), stat_line, b""]
        else:
            lines += [stat_line, b"", b"", b"", b""]
    return b"".join(line + b"\n" for line in lines)


MARKER_FILE = ".configdb-sync.directory"


class ScriptExitError(Exception):
    """Ends a simulated script with a status line, and optionally a path on a second line."""

    def __init__(self, status: str, details: str = "", path: str | None = None) -> None:
        super().__init__(status)
        line = f"configdb-sync 1 {status}{' ' if details else ''}{details}\n"
        self.stdout = (line if path is None else f"{line}{path}\n").encode("utf-8", "surrogateescape")


def _require_file_at_target(tree: Tree, path: str, target: str) -> File:
    """Return the file that ``path`` resolves to. Exits the script with ``changed`` unless that is ``target``."""
    entry = tree.get_entry(target)
    if tree.resolve(path) != target or not isinstance(entry, File):
        raise ScriptExitError("changed")
    return entry


def _create_inbox(tree: Tree, parent: str) -> bytes:
    """Return the output of ``inbox.sh``."""
    # Most trees hold only a node's /etc.
    for directory in ("/var", "/var/run"):
        if tree.get_entry(directory) is None:
            tree.put(directory, Directory(inode=tree.tick()))
    inbox, key = f"{parent}configdb-sync-inbox.{secrets.token_hex(5)}", base64.b64encode(secrets.token_bytes(33))
    tree.put(inbox, Directory(0o700, inode=tree.tick()))
    tree.put(f"{inbox}/key", File(key, 0o600))
    return b"%s\n%s\n" % (inbox.encode(), key)


def _take_upload(tree: Tree, inbox: str) -> bytes | None:
    """Remove an inbox, and return its data, which is empty if it is damaged. Return None if there is no inbox."""
    entries = [tree.get_entry(f"{inbox}/{name}") for name in tree.list_names(inbox)]
    if not entries:
        return None
    tree.remove(inbox)
    key, *parts = (entry.content for entry in entries if isinstance(entry, File))
    aes_key = hashlib.sha256(key).digest()
    cipher = Cipher(algorithms.AES256(aes_key), modes.CTR(hashlib.sha256(aes_key + key).digest()[:16]))
    try:
        return gzip.decompress(cipher.decryptor().update(base64.b64decode(b"".join(parts))))
    except ValueError, EOFError, gzip.BadGzipFile, zlib.error:
        return b""


def _unpack_upload(tree: Tree, upload: bytes | None, target: str) -> tuple[File, str]:
    """Return the uploaded file, and the digest that the old file must have. Exits the script if it was resent."""
    if upload is None:
        existing = tree.get_entry(target)
        raise _build_written_exit(existing, target) if isinstance(existing, File) else ScriptExitError("lost")
    line, _, content = upload.partition(b"\n")
    new_sha256, _, old_sha256 = line.decode().partition(" ")
    file = File(content, 0o600, time=tree.tick(), inode=tree.tick())
    if file.sha256 != new_sha256:
        raise ScriptExitError("damaged")
    return file, old_sha256


def _build_written_exit(file: File, target: str) -> ScriptExitError:
    """Return the exit with which a script reports a successful write, and the file's mode, owner and digest."""
    details = f"{file.mode:o} {file.owner} {file.group} {file.sha256}"
    return ScriptExitError("written", details, posixpath.dirname(target))


def _prune_directories(tree: Tree, hiera_dir: str, path: str) -> None:
    """Remove the parent directories of ``path`` that a run created and that are now empty except for the marker."""
    directory = posixpath.dirname(f"{hiera_dir}/{path}")
    while (
        directory != hiera_dir
        and isinstance(tree.get_entry(directory), Directory)
        and tree.list_names(directory) == [MARKER_FILE]
    ):
        tree.remove(directory)
        directory = posixpath.dirname(directory)


def _replace_file(tree: Tree, upload: bytes | None, arguments: list[str]) -> None:
    """Simulate the script ``replace``: move the uploaded content over the file if that is still unchanged."""
    path, target, link = arguments
    if link and tree.resolve(link) != target:
        raise ScriptExitError("forbidden")
    current_file = _require_file_at_target(tree, path, target)
    file, old_sha256 = _unpack_upload(tree, upload, target)
    if current_file.sha256 != old_sha256:
        raise ScriptExitError("changed")
    file = replace(file, mode=current_file.mode, owner=current_file.owner, group=current_file.group)
    tree.put(target, file)
    raise _build_written_exit(file, target)


def _create_file(tree: Tree, upload: bytes | None, arguments: list[str]) -> None:
    """Simulate the script ``create``: move the uploaded content into place unless something is there."""
    hiera_dir, path, mode, *writable_paths = arguments
    try:
        target = _create_parents(tree, hiera_dir, path, writable_paths)
        if upload is not None and tree.get_entry(target) is not None:
            raise ScriptExitError("dangling" if tree.find(target) is None else "appeared")
        file, _ = _unpack_upload(tree, upload, target)
        parent = tree.get_entry(posixpath.dirname(target))
        assert isinstance(parent, Directory)
        file = replace(file, mode=int(mode, 8), owner=parent.owner, group=parent.group)
        tree.put(target, file)
        raise _build_written_exit(file, target)
    finally:
        _prune_directories(tree, hiera_dir, path)


def _create_parents(tree: Tree, hiera_dir: str, path: str, writable_paths: list[str]) -> str:
    """Create the missing directories of a new file, and return the file's resolved path."""

    def check_writable(candidate: str) -> None:
        if not any(candidate == allowed or candidate.startswith(allowed + "/") for allowed in writable_paths):
            raise ScriptExitError("forbidden", path=candidate)

    directory = tree.resolve(hiera_dir) or ""
    if not isinstance(tree.find(hiera_dir), Directory):
        raise ScriptExitError("failed")
    *components, name = path.split("/")
    for component in components:
        candidate = f"{directory}/{component}"
        if not isinstance(tree.find(candidate), Directory):
            if tree.get_entry(candidate) is not None:
                raise ScriptExitError("blocked")
            check_writable(candidate)
            parent = tree.get_entry(directory)
            template = parent if isinstance(parent, Directory) else Directory()
            tree.put(candidate, replace(template, inode=tree.tick()))
            # The marker belongs to the user who runs the script. That user also owns /etc: root, on a real node.
            etc = tree.get_entry("/etc")
            assert isinstance(etc, Directory)
            marker = File(b"", 0o600, owner=etc.owner, group=etc.group, inode=tree.tick())
            tree.put(f"{candidate}/{MARKER_FILE}", marker)
        directory = tree.resolve(candidate) or candidate
    check_writable(f"{directory}/{name}")
    return f"{directory}/{name}"


def _remove_file(tree: Tree, upload: bytes | None, arguments: list[str]) -> None:
    """Simulate the script ``remove``: delete the file if it is unchanged, and the directories created for it."""
    hiera_dir, path, target = arguments
    file = _require_file_at_target(tree, f"{hiera_dir}/{path}", target)
    if not upload:
        raise ScriptExitError("damaged")
    if file.sha256 != upload.decode():
        raise ScriptExitError("changed")
    tree.remove(target)
    _prune_directories(tree, hiera_dir, path)
    raise ScriptExitError("gone")


WRITE_SCRIPTS: Mapping[str, Callable[[Tree, bytes | None, list[str]], None]] = {
    "replace": _replace_file,
    "create": _create_file,
    "remove": _remove_file,
    "discard": lambda *_: None,
}


_FIXED_OUTPUTS = {
    "true": CommandOutput(b"", b"", 0),
    # The only Ruby program ever sent removes the Hiera backend, which simulated nodes do not have.
    "ruby": CommandOutput(
        b'configdb-sync 1 {"environment":null,"paths":[],"operator_config":null,"error":null}\n', b"", 0
    ),
}
_TIMEOUT_PATTERN = re.compile(r"timeout -k \d+ \d+")
_NOT_FOUND = CommandOutput(b"", b"sh: 1: not found\n", 127)


def execute(tree: Tree, command: str) -> CommandOutput:
    """Run a command on a node's tree."""
    invocation = parse_command(command)
    if invocation is None:
        return _NOT_FOUND
    name, arguments = invocation
    if name in _FIXED_OUTPUTS:
        return _FIXED_OUTPUTS[name]
    if name == "read":
        return CommandOutput(read(tree, arguments), b"", 0)
    if name == "chunks":
        return CommandOutput(read_chunks(tree, arguments), b"", 0)
    if name == "inbox":
        return CommandOutput(_create_inbox(tree, *arguments), b"", 0)
    try:
        WRITE_SCRIPTS[name](tree, _take_upload(tree, arguments[0]), list(arguments[1:]))
    except ScriptExitError as script_exit:
        return CommandOutput(script_exit.stdout, b"", 0)
    return CommandOutput(b"", b"", 0)


@functools.lru_cache(maxsize=64)
def parse_command(command: str) -> tuple[str, tuple[str, ...]] | None:
    """Return the name and arguments of the known script that a command runs, or None for any other command."""
    if command == "true":
        return "true", ()
    for name in ("read", "chunks", "ruby", "inbox", *WRITE_SCRIPTS):
        # Only the arguments are split, because shlex takes milliseconds for a whole script.
        prefix, script, arguments = command.partition(f" sh -c {shlex.quote(load_script(name))} {name} ")
        if script and _TIMEOUT_PATTERN.fullmatch(prefix):
            with suppress(ValueError):
                return name, tuple(shlex.split(arguments))
    return None
