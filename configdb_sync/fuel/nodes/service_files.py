"""What a node's services read: the requests and replies of ``read_files.py`` and ``edit_files.py`` (U40). No I/O."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Collection, Iterable, Mapping
from typing import Annotated, Any, TypeAlias

import msgspec

from configdb_sync.basics.hiera.option_files import OPTION_FILES
from configdb_sync.fuel.nodes.remote.programs import build_node_layout

OptionName: TypeAlias = tuple[str, str]
"""A resource type of ``OPTION_FILES`` and a title, such as ``("nova_config", "DEFAULT/debug")``."""

OptionWrites: TypeAlias = Mapping[Any, tuple[str, ...] | None]
"""By ``OptionName``, the text of each line that an option is to have, or None for its original lines."""

COPIES_DIRECTORY = "/var/lib/configdb-sync-rollback"
"""Where a node keeps old files. They hold secrets, and must outlast a reboot, after which a rollout may resume."""

_Name = Annotated[str, msgspec.Meta(pattern=r"\A\w[\w.@:-]{0,127}\Z")]


class OptionSource(msgspec.Struct, frozen=True):
    """One file that a daemon reads.

    Attributes:
        lines: The text after the ``=`` in each line, by title, for those of the requested options that it has.
        repeated_sections: The sections that have options, and more than one header.
        problem: Why oslo.config cannot read it. It has no ``lines`` then.
    """

    path: str
    lines: Mapping[str, tuple[str, ...]] = {}
    repeated_sections: tuple[str, ...] = ()
    problem: str | None = None

    def __repr__(self) -> str:
        return f"OptionSource({self.path!r})"


class Daemon(msgspec.Struct, frozen=True):
    """A running daemon, with its workers.

    Attributes:
        name: What to restart: its job in Upstart or systemd, or else ``program``.
        program: Its name in the process list.
        paths: Its files, as its command line lists them. A later one wins.
        changed_paths: Those that have changed since it started.
        started_at: When it started, in seconds since the epoch by the node's clock.
        is_idle: Whether it is an L3 or DHCP agent without any router or network (U43).
    """

    name: _Name
    program: _Name
    paths: tuple[str, ...]
    changed_paths: tuple[str, ...] = ()
    started_at: float = 0.0
    is_idle: bool = False


class ServiceFile(msgspec.Struct, frozen=True):
    """One of the ``OPTION_FILES`` on a node.

    Attributes:
        others: The other files of its readers.
        originals: By title, the original lines of those requested options for which the node has kept them.
        unsupervised: The file's programs that root or the service's user runs without a known supervisor, for
            example by hand. They are not readers, and are only mentioned to the operator (U41).
        changed_at: When the file last changed, in seconds since the epoch by the node's clock.
    """

    own: OptionSource
    others: tuple[OptionSource, ...] = ()
    readers: tuple[Daemon, ...] = ()
    originals: Mapping[str, tuple[str, ...]] = {}
    unsupervised: tuple[_Name, ...] = ()
    changed_at: float = 0.0

    def __post_init__(self) -> None:
        paths = {source.path for source in (self.own, *self.others)}
        if not all(self.own.path in reader.paths and paths.issuperset(reader.paths) for reader in self.readers):
            raise ValueError("a reader's file is missing")

    def __repr__(self) -> str:
        return f"ServiceFile({self.own.path!r}, readers={self.readers!r})"

    @property
    def problems(self) -> list[str]:
        """Why a reader could not start now, because oslo.config cannot parse one of its files."""
        return [source.problem for source in (self.own, *self.others) if source.problem]

    def list_sources(self, reader: Daemon | None) -> list[OptionSource]:
        """Return a reader's files, the one that wins first. For None, that is only the file itself."""
        sources = {source.path: source for source in (self.own, *self.others)}
        return [sources[path] for path in reversed(reader.paths)] if reader else [self.own]

    def exclude_programs(self, programs: Collection[str]) -> ServiceFile:
        """Return the file without the processes of some programs, and without the files that only they read."""
        if not programs:
            return self
        readers = tuple(reader for reader in self.readers if reader.program not in programs)
        paths = {path for reader in readers for path in reader.paths}
        return msgspec.structs.replace(
            self,
            readers=readers,
            others=tuple(source for source in self.others if source.path in paths),
            unsupervised=tuple(program for program in self.unsupervised if program not in programs),
        )

    def is_outdated(self, reader: Daemon) -> bool:
        """Return whether a reader started before the file last changed."""
        return self.own.path in reader.changed_paths


def group_titles(options: Iterable[OptionName]) -> dict[str, list[str]]:
    """Return the titles by resource type."""
    titles = defaultdict(list)
    for resource_type, title in sorted(options):
        titles[resource_type].append(title)
    return dict(titles)


def build_request(titles: Mapping[str, Collection[str]]) -> dict[str, Any]:
    """Return what every action needs to know about some files, given their options' titles by resource type."""
    files = {}
    for resource_type, names in titles.items():
        file = OPTION_FILES[resource_type]
        facts = {"project": file.project, "is_paste": file.is_paste, **file._asdict()}
        files[resource_type] = {"type": resource_type, "titles": sorted(names), **facts}
    return {"files": files, "copies": COPIES_DIRECTORY, "layout": build_node_layout()}


def build_upload(writes: OptionWrites) -> dict[str, dict[str, tuple[str, ...] | None]]:
    """Return the values for the action ``write``, by resource type and title."""
    return {name: {title: writes[name, title] for title in titles} for name, titles in group_titles(writes).items()}
