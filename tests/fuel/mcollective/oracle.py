"""Runs Ruby's own Marshal in a long-lived process, as a reference for our codec."""

import contextlib
import re
import subprocess
from collections.abc import Iterator
from dataclasses import dataclass
from pathlib import Path

from configdb_sync.fuel.mcollective.marshal import RubyValue, Symbol


@dataclass(frozen=True)
class Oracle:
    """A Ruby process. Queries return the value's description and Ruby's dump of it, or None if Ruby fails."""

    process: subprocess.Popen[str]

    def load(self, raw: bytes) -> tuple[str, bytes] | None:
        """Have Ruby parse a Marshal dump."""
        return self._query(f"load {raw.hex()}")

    def generate(self, seed: int) -> tuple[str, bytes]:
        """Have Ruby generate a random value from ``seed``."""
        response = self._query(f"generate {seed}")
        assert response is not None
        return response

    def _query(self, line: str) -> tuple[str, bytes] | None:
        assert self.process.stdin is not None
        assert self.process.stdout is not None
        self.process.stdin.write(f"{line}\n")
        self.process.stdin.flush()
        status, *fields = self.process.stdout.readline().split()
        if status != "ok":
            return None
        description, hex_dump = fields
        return description, bytes.fromhex(hex_dump)


def to_oracle_notation(value: RubyValue) -> str:
    """Return a value as text in the notation that ``oracle.rb`` prints."""
    match value:
        case None:
            return "n"
        case bool():
            return "t" if value else "f"
        case int():
            return f"i{value}"
        case str():
            return f"sUTF-8:{value.encode().hex()}"
        case bytes():
            return f"s:{value.hex()}"
        case Symbol():
            return f"y{value.name.encode().hex()}"
        case list():
            return f"[{','.join(map(to_oracle_notation, value))}]"
        case dict():
            pairs = (f"{to_oracle_notation(key)}>{to_oracle_notation(element)}" for key, element in value.items())
            return f"{{{','.join(pairs)}}}"
    raise AssertionError(type(value))


def drop_encodings(description: str) -> str:
    """Remove from a description what ``loads`` discards: the encodings, and whether a key is a String or a Symbol."""

    def describe_key(match: re.Match[str]) -> str:
        return f"s:{bytes.fromhex(match[1]).decode('utf-8', 'backslashreplace').encode().hex()}>"

    return re.sub(r"(?:s:|y)([0-9a-f]*)>", describe_key, re.sub(r"s[\w-]+:", "s:", description))


@contextlib.contextmanager
def run_oracle(ruby: str) -> Iterator[Oracle]:
    """Start the Ruby at the path ``ruby``, without this machine's variables."""
    with subprocess.Popen(
        [ruby, "-W0", str(Path(__file__).with_name("oracle.rb"))],
        stdin=subprocess.PIPE,
        stdout=subprocess.PIPE,
        stderr=subprocess.DEVNULL,
        text=True,
        env={"LANG": "C.UTF-8"},
    ) as process:
        yield Oracle(process)
