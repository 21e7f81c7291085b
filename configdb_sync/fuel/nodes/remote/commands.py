"""Builds the shell commands that run on nodes, using the files in the ``scripts`` directory.

The commands require only tools that Ubuntu 14.04 and CentOS 7 provide: a POSIX shell, coreutils, findutils, gzip and
OpenSSL. Every command runs under ``timeout``, because the MCollective agent does not kill a command that times out.
Commands are visible in ``ps`` and in the node's log, so settings and their digests go through ``inbox.py`` instead.
"""

import base64
import functools
import gzip
import re
import shlex
from collections.abc import Sequence
from dataclasses import dataclass
from importlib.resources import files

from configdb_sync.basics.hiera.option_files import OPTION_PATHS
from configdb_sync.fuel.nodes.node_files import HIERA_DIR, HIERA_YAML_PATHS, MAX_HIERA_YAML_BYTES

MAX_OUTPUT_BYTES = 1_900_000
"""The output limit of a read command. It is a multiple of 4 for base64 and keeps the message below 2 MB."""

MAX_CHUNK_BATCH_BYTES = 1_300_000
"""The maximum total size of the chunks that one command reads.

This amount of data fits in one message after base64 encoding, even if it is incompressible.
"""

MAX_ARGUMENT_BYTES = 90_000
"""The space for file names in one command. Linux limits the argument of ``sh -c``, script included, to 128 KiB."""

_KILL_AFTER_SECONDS = 5
_STANDALONE_SCRIPTS = frozenset({"read", "chunks", "ruby", "inbox", "health", "puppet", "options-lists", "quorum"})
_LIBRARIES = {
    **dict.fromkeys(("health", "restart"), ("daemons",)),
    **dict.fromkeys(("python", "discard"), ("upload",)),
    **dict.fromkeys(("replace", "create", "remove"), ("upload", "common")),
}
"""The shell libraries to prepend to any other script, by the first word of the script's name."""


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

    def build_read_command(self, directories: Sequence[bytes], *, contents: bool = True) -> str:
        """Return a command that prints ``hiera.yaml`` and the settings files below ``directories``.

        The command also reports which service configuration files exist. If ``contents`` is false, the settings files
        are listed without their contents. Use ``parse_listing`` to parse the output.
        """
        hiera_yaml_paths = [self.root + path for path in HIERA_YAML_PATHS]
        print_command = "cat" if contents else "true"
        # Read one byte more than the limit to detect an oversized hiera.yaml.
        return self.build_command(
            "read",
            self.root,
            " ".join(OPTION_PATHS.values()),
            self.max_file_bytes,
            MAX_OUTPUT_BYTES,
            print_command,
            MAX_HIERA_YAML_BYTES + 1,
            *hiera_yaml_paths,
            *directories,
        )

    def build_chunks_command(self, chunks: Sequence[FileChunk]) -> str:
        """Return a command that prints the given file chunks."""
        arguments = [argument for chunk in chunks for argument in (chunk.path, chunk.offset, chunk.length)]
        return self.build_command("chunks", *arguments)

    def build_ruby_command(self, program: bytes, *arguments: str) -> str:
        """Return a command that runs a Ruby program. The program is visible in the node's process list."""
        return self.build_command("ruby", base64.b64encode(gzip.compress(program, mtime=0)), *arguments)

    def build_command(self, script_name: str, *arguments: str | bytes | int) -> str:
        """Return the command that runs a script. Each script documents its arguments in its header comment."""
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
            load_script(script_name),
            script_name,
            *string_arguments,
        ]
        return shlex.join(words)


def count_argument_bytes(argument: str) -> int:
    """Return the number of bytes that ``argument`` takes in a command after shell quoting."""
    return len(shlex.quote(argument).encode()) + 1


@functools.cache
def load_script(name: str) -> str:
    """Return a script with its shared preamble, stripped of comments, indentation and blank lines."""
    directory = files(__package__) / "scripts"
    libraries = () if name in _STANDALONE_SCRIPTS else _LIBRARIES[name.partition("-")[0]]
    script_names = ["environment", *libraries, name]
    source = "".join((directory / f"{script_name}.sh").read_text(encoding="utf-8") for script_name in script_names)
    return re.sub(r"^(?:[ ]+|[ ]*#.*\n|\n)", "", source, flags=re.MULTILINE)
