"""Builds the shell commands that run on nodes from the files in ``scripts`` (U8, U10).

They need only what Ubuntu 14.04 and CentOS 7 provide: a POSIX shell, coreutils, findutils and gzip. Every command runs
under ``timeout``, because the agent leaves a command running when it gives up on it. Commands never contain file
content, because they are visible in ``ps`` and in the node's log.
"""

from __future__ import annotations

import base64
import functools
import gzip
import re
import shlex
from collections.abc import Sequence
from dataclasses import dataclass
from importlib.resources import files

from configdb_sync.nodes.node_files import HIERA_DIR, HIERA_YAML_PATHS, MAX_HIERA_YAML_BYTES, NEW_FILE_MODE, NodeFile

MAX_OUTPUT_BYTES = 1_900_000
"""The output limit of a read command. It is a multiple of 4 for base64 and keeps the message below 2 MB."""

MAX_CHUNK_BATCH_BYTES = 1_300_000
"""The total size of the chunks in one command. In base64, they fit in a message even if they are incompressible."""

MAX_ARGUMENT_BYTES = 90_000
"""The space for file names in one command. Linux limits the argument of ``sh -c``, script included, to 128 KiB."""

_KILL_AFTER_SECONDS = 5
_STANDALONE_SCRIPTS = frozenset({"read", "chunks", "ruby"})
"""The scripts that do not need ``common.sh``."""


@dataclass(frozen=True)
class FileChunk:
    """A byte range of one file."""

    path: str
    offset: int
    length: int


@dataclass(frozen=True)
class CommandBuilder:
    """Builds commands that time out after ``timeout`` seconds. ``root`` is prepended to all paths, for tests."""

    timeout: int = 60
    max_file_bytes: int = 32 << 20
    root: str = ""

    @property
    def hiera_dir(self) -> str:
        """The path of the Hiera directory, including ``root``."""
        return self.root + HIERA_DIR

    def read(self, directories: Sequence[bytes], *, contents: bool = True) -> str:
        """Return a command that prints ``hiera.yaml`` and the settings files below ``directories``.

        If ``contents`` is false, the settings files are only listed. ``parse_listing`` parses the output.
        """
        hiera_yaml_paths = [self.root + path for path in HIERA_YAML_PATHS]
        print_command = "cat" if contents else "true"
        # Read one byte more than the limit to detect an oversized hiera.yaml.
        return self._build_command(
            "read",
            self.max_file_bytes,
            MAX_OUTPUT_BYTES,
            print_command,
            MAX_HIERA_YAML_BYTES + 1,
            *hiera_yaml_paths,
            *directories,
        )

    def read_chunks(self, chunks: Sequence[FileChunk]) -> str:
        """Return a command that prints the given file chunks."""
        arguments = [argument for chunk in chunks for argument in (chunk.path, chunk.offset, chunk.length)]
        return self._build_command("chunks", *arguments)

    def begin_replace(self, file: NodeFile, temp_name: str, parts: Sequence[str], link: str = "") -> str:
        """Return a command that prepares to replace ``file``. If ``link`` is given, it must point to the file."""
        return self._build_command(
            "replace-begin", *self._build_file_arguments(file), temp_name, link and self.root + link, *parts
        )

    def finish_replace(self, file: NodeFile, new_sha256: str, temp_name: str, parts: Sequence[str]) -> str:
        """Return a command that verifies the uploaded content and moves it over ``file``."""
        return self._build_command("replace-end", *self._build_file_arguments(file), new_sha256, temp_name, *parts)

    def begin_create(self, path: str, temp_name: str, writable: Sequence[str], parts: Sequence[str]) -> str:
        """Return a command that prepares to create a file, provided that it is at or below a ``writable`` path."""
        allowed_paths = [self.root + allowed_path for allowed_path in writable]
        return self._build_command(
            "create-begin", self.hiera_dir, path, temp_name, len(allowed_paths), *allowed_paths, *parts
        )

    def finish_create(self, directory: str, path: str, new_sha256: str, temp_name: str, parts: Sequence[str]) -> str:
        """Return a command that verifies the upload and links it into the directory reported by ``begin_create``."""
        return self._build_command(
            "create-end", directory, self.hiera_dir, path, new_sha256, f"{NEW_FILE_MODE:04o}", temp_name, *parts
        )

    def remove(self, file: NodeFile) -> str:
        """Return the command that removes a file."""
        return self._build_command("remove", self.hiera_dir, file.path, self.root + file.target, file.sha256)

    def discard(self, directory: str, temp_name: str, path: str) -> str:
        """Return a command that cleans up after a failed write. ``directory`` already includes ``root``."""
        return self._build_command("discard", directory, temp_name, self.hiera_dir, path)

    def run_ruby(self, program: bytes, *arguments: str) -> str:
        """Return a command that runs a Ruby program. The program is visible in the node's process list."""
        return self._build_command("ruby", base64.b64encode(gzip.compress(program, mtime=0)), *arguments)

    def _build_file_arguments(self, file: NodeFile) -> tuple[str, str, str]:
        return f"{self.hiera_dir}/{file.path}", self.root + file.target, file.sha256

    def _build_command(self, name: str, *arguments: str | bytes | int) -> str:
        string_arguments = [
            argument.decode("utf-8") if isinstance(argument, bytes) else str(argument) for argument in arguments
        ]
        words = [
            "timeout",
            "-k",
            str(_KILL_AFTER_SECONDS),
            str(self.timeout),
            "sh",
            "-c",
            load_script(name),
            name,
            *string_arguments,
        ]
        return shlex.join(words)


def measure_argument(name: str) -> int:
    """Return the number of bytes that ``name`` takes in a command after shell quoting."""
    return len(shlex.quote(name).encode()) + 1


@functools.cache
def load_script(name: str) -> str:
    """Return a script with its shared preamble, stripped of comments, indentation and blank lines."""
    directory = files(__package__) / "scripts"
    parts = ["environment", name] if name in _STANDALONE_SCRIPTS else ["environment", "common", name]
    source = "".join((directory / f"{part}.sh").read_text(encoding="utf-8") for part in parts)
    return re.sub(r"^(?:[ ]+|[ ]*#.*\n|\n)", "", source, flags=re.MULTILINE)
