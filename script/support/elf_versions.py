"""Read the shared libraries and symbol versions that an ELF binary needs. Requires ``build_tools.load()``."""

from __future__ import annotations

import io
import re
from collections.abc import Iterable, Iterator, Mapping
from contextlib import contextmanager
from dataclasses import dataclass
from typing import Any

LIMITS = {"GLIBC": (2, 17), "GLIBCXX": (3, 4, 19), "CXXABI": (1, 3, 7), "GCC": (4, 8, 0)}
"""The newest symbol versions on CentOS 7, which are also the limits of manylinux2014."""


class InvalidElfError(ValueError):
    """The requirements of an ELF file cannot be read."""


@dataclass(frozen=True)
class Version:
    """A required symbol version, such as ``GLIBC_2.17`` of ``libc.so.6``."""

    library: str
    name: str

    @property
    def family(self) -> str:
        """The name without its number, such as ``GLIBC``."""
        return self.name.rpartition("_")[0]

    @property
    def number(self) -> tuple[int, ...] | None:
        """The parsed number, such as ``(2, 17)``, or None for a name like ``GLIBC_PRIVATE``."""
        text = self.name.rpartition("_")[2]
        return tuple(map(int, text.split("."))) if re.fullmatch(r"\d+(\.\d+)*", text) else None


def is_elf(content: bytes) -> bool:
    """Return whether the content starts like an ELF file."""
    return content[:4] == b"\x7fELF"


def read_versions(content: bytes) -> list[Version]:
    """Return the symbol versions that a binary needs. Raises ``InvalidElfError``."""
    with _open_elf(content) as elf:
        versions = [
            Version(library.name, version.name)
            for section in elf.iter_sections("SHT_GNU_verneed")
            for library, library_versions in section.iter_versions()
            for version in library_versions
        ]
        # Otherwise a binary without section headers would appear to run anywhere.
        if not versions and _list_dynamic_tags(elf, "DT_VERNEED"):
            raise InvalidElfError("cannot check its symbol versions, because its section headers were stripped")
        return versions


def read_libraries(content: bytes) -> list[str]:
    """Return the names of the shared libraries that a binary links to. Raises ``InvalidElfError``."""
    with _open_elf(content) as elf:
        return [tag.needed for tag in _list_dynamic_tags(elf, "DT_NEEDED")]


def find_unsupported(versions: Iterable[Version], limits: Mapping[str, tuple[int, ...]]) -> list[Version]:
    """Return the versions that exceed ``limits``. Families without a limit are accepted."""
    return [
        version
        for version in versions
        if version.family in limits and (version.number is None or version.number > limits[version.family])
    ]


@contextmanager
def _open_elf(content: bytes) -> Iterator[Any]:
    # pyelftools is a build tool, which is installed on demand.
    from elftools.common.exceptions import ELFError
    from elftools.elf.elffile import ELFFile

    try:
        yield ELFFile(io.BytesIO(content))
    except ELFError as error:
        raise InvalidElfError(f"invalid ELF file: {error}") from None


def _list_dynamic_tags(elf: Any, tag_type: str) -> list[Any]:
    return [tag for segment in elf.iter_segments("PT_DYNAMIC") for tag in segment.iter_tags(tag_type)]
