"""The arguments and the output of the scripts that handle the options in the services' files (U38). No I/O."""

from __future__ import annotations

import base64
import re
from collections import defaultdict
from collections.abc import Collection, Iterable, Mapping
from typing import TypeAlias

from configdb_sync.basics.hiera.option_files import OPTION_FILES

OptionName: TypeAlias = tuple[str, str]
"""A resource type of ``OPTION_FILES`` and a title, such as ``("nova_config", "DEFAULT/debug")``."""

FileOptions: TypeAlias = Mapping[OptionName, tuple[str, ...]]
"""The text after the ``=`` in each line of each option. An option is omitted if its file does not exist."""


def group_titles(options: Iterable[OptionName]) -> dict[str, str]:
    """Return the titles by resource type, one per line."""
    titles = defaultdict(list)
    for resource_type, title in sorted(options):
        titles[resource_type].append(title)
    return {resource_type: "\n".join(names) for resource_type, names in titles.items()}


def build_file_arguments(options: Iterable[OptionName]) -> list[str]:
    """Return the arguments ``(FILE TITLES)...``."""
    return [word for name, titles in group_titles(options).items() for word in (OPTION_FILES[name].path, titles)]


def build_type_arguments(options: Iterable[OptionName]) -> list[str]:
    """Return the arguments ``(FILE TYPE TITLES)...``."""
    return [word for name, titles in group_titles(options).items() for word in (OPTION_FILES[name].path, name, titles)]


def parse_option_lines(options: Collection[OptionName], output: Iterable[str]) -> FileOptions:
    """Parse the lines that ``options-read.sh`` has printed for ``options``. Raises ``ValueError``."""
    files: dict[str, dict[str, list[str]]] = {}
    titles: dict[str, list[str]] = {}
    texts: list[str] = []
    for line in base64.b64decode("".join(output), validate=True).decode(errors="replace").split("\n"):
        kind, _, rest = line.partition(" ")
        if kind == "file":
            titles = files[rest] = {}
        elif kind == "option":
            texts = titles.setdefault(rest, [])
        elif kind == "line" and rest[:1].isspace() and texts:
            texts[-1] += f"\n{rest.strip()}"
        elif kind == "line":
            texts.append(re.sub(r"^[^=:]*[=:]?", "", rest).strip())
        elif line:
            raise ValueError("unexpected line")
    return {
        (resource_type, title): tuple(files[resource_type].get(title, ()))
        for resource_type, title in options
        if resource_type in files
    }
