"""Reading the libraries and symbol versions that a binary needs."""

import re
import subprocess
from pathlib import Path

import elf_versions
import pytest

BINARY = Path("/bin/sh")


@pytest.mark.needs("rpm")
def test_libraries_and_symbol_versions_match_the_output_of_readelf() -> None:
    output = subprocess.check_output(["readelf", "--dynamic", "--version-info", "--wide", BINARY], text=True)
    content = BINARY.read_bytes()
    assert elf_versions.read_libraries(content) == re.findall(r"\(NEEDED\).*\[(.+)\]", output)
    assert [version.name for version in elf_versions.read_versions(content)] == re.findall(
        r"Name: (\S+) +Flags", output
    )


def test_versions_above_the_limits_are_unsupported() -> None:
    names = ("GLIBC_2.17", "GLIBC_2.18", "GLIBC_2.2.5", "GLIBC_PRIVATE", "GLIBCXX_3.4.20", "OPENSSL_3.0.0")
    versions = [elf_versions.Version("lib", name) for name in names]
    unsupported = elf_versions.find_unsupported(versions, elf_versions.LIMITS)
    assert [version.name for version in unsupported] == ["GLIBC_2.18", "GLIBC_PRIVATE", "GLIBCXX_3.4.20"]


@pytest.mark.slow
def test_truncated_binary_is_rejected() -> None:
    with pytest.raises(elf_versions.InvalidElfError):
        elf_versions.read_versions(BINARY.read_bytes()[:100])


def test_binary_without_section_headers_is_rejected() -> None:
    content = bytearray(BINARY.read_bytes())
    content[0x28:0x30] = bytes(8)  # e_shoff
    content[0x3C:0x40] = bytes(4)  # e_shnum and e_shstrndx
    with pytest.raises(elf_versions.InvalidElfError):
        elf_versions.read_versions(bytes(content))
