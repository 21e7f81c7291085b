"""Requests and replies for reading and editing service configuration files on nodes.

The ``read_files.py`` and ``edit_files.py`` scripts handle the requests. A *title* is an option name in
``SECTION/OPTION`` form. This module performs no I/O.
"""

from collections.abc import Collection, Iterable, Mapping
from typing import Annotated, Any

import msgspec

from configdb_sync.basics.common.grouping import group_pairs
from configdb_sync.basics.hiera.option_files import OPTION_FILES
from configdb_sync.fuel.nodes.remote.programs import build_node_layout

type OptionName = tuple[str, str]
"""The resource type and title that identify a service option, such as ``("nova_config", "DEFAULT/debug")``."""

type OptionWrites = Mapping[Any, tuple[str, ...] | None]
"""Maps each ``OptionName`` to the values to write, one per line, or to None to restore the original lines."""

COPIES_DIRECTORY = "/var/lib/configdb-sync-rollback"
"""The directory on a node for backups of configuration files.

The backups contain secrets. They must survive a reboot, because a rollout may resume afterward.
"""

_Name = Annotated[str, msgspec.Meta(pattern=r"\A\w[\w.@:-]{0,127}\Z")]


class OptionSource(msgspec.Struct, frozen=True):
    """The requested options as found in one of a daemon's configuration files.

    Attributes:
        lines: Maps each option title to its raw values, one per line. Options that the file does not set are omitted.
        repeated_sections: The non-empty sections whose header appears more than once.
        problem: The reason why oslo.config cannot read the file. If it is set, ``lines`` is empty.
    """

    path: str
    lines: Mapping[str, tuple[str, ...]] = {}
    repeated_sections: tuple[str, ...] = ()
    problem: str | None = None

    def __repr__(self) -> str:
        return f"OptionSource({self.path!r})"


class Daemon(msgspec.Struct, frozen=True):
    """A running daemon, including its worker processes.

    Attributes:
        name: The name that is used to restart the daemon. This is its Upstart or systemd job, or ``program`` if it has
            no job.
        program: The daemon's name in the process list.
        paths: The daemon's configuration files, in command-line order. Later files take precedence.
        changed_paths: The configuration files that have changed since the daemon started.
        started_at: The Unix time at which the daemon started, according to the node's clock.
        is_idle: Whether the daemon is an L3 or DHCP agent without any routers or networks.
    """

    name: _Name
    program: _Name
    paths: tuple[str, ...]
    changed_paths: tuple[str, ...] = ()
    started_at: float = 0.0
    is_idle: bool = False


class ServiceFile(msgspec.Struct, frozen=True):
    """A service configuration file on a node, such as ``nova.conf``, and the daemons that read it.

    Attributes:
        own: The requested options in this file.
        others: The requested options in the other configuration files that the same daemons read.
        daemons: The running daemons that read this file.
        originals: The original values of the requested options, by title, if the node has a backup of them.
        unsupervised: The service's programs that run as root or as the service's user without a known supervisor, for
            example because they were started manually. They are reported to the operator, but are not included in
            ``daemons``.
        changed_at: The Unix time at which the file last changed, according to the node's clock.
    """

    own: OptionSource
    others: tuple[OptionSource, ...] = ()
    daemons: tuple[Daemon, ...] = ()
    originals: Mapping[str, tuple[str, ...]] = {}
    unsupervised: tuple[_Name, ...] = ()
    changed_at: float = 0.0

    def __post_init__(self) -> None:
        paths = {source.path for source in (self.own, *self.others)}
        if not all(self.own.path in daemon.paths and paths.issuperset(daemon.paths) for daemon in self.daemons):
            raise ValueError("a daemon's configuration file is missing from the reply")

    def __repr__(self) -> str:
        return f"ServiceFile({self.own.path!r}, daemons={self.daemons!r})"

    @property
    def problems(self) -> list[str]:
        """The errors that would prevent a daemon from starting, in this file or any other file that it reads."""
        return [source.problem for source in (self.own, *self.others) if source.problem]

    def list_sources(self, daemon: Daemon | None) -> list[OptionSource]:
        """Return a daemon's configuration files, highest precedence first.

        If ``daemon`` is None, the result contains only this file.
        """
        sources = {source.path: source for source in (self.own, *self.others)}
        return [sources[path] for path in reversed(daemon.paths)] if daemon else [self.own]

    def exclude_programs(self, programs: Collection[str]) -> ServiceFile:
        """Return a copy that omits the given programs, and any files that only those programs read."""
        if not programs:
            return self
        daemons = tuple(daemon for daemon in self.daemons if daemon.program not in programs)
        paths = {path for daemon in daemons for path in daemon.paths}
        return msgspec.structs.replace(
            self,
            daemons=daemons,
            others=tuple(source for source in self.others if source.path in paths),
            unsupervised=tuple(program for program in self.unsupervised if program not in programs),
        )

    def is_outdated(self, daemon: Daemon) -> bool:
        """Return whether this file has changed since the given daemon started."""
        return self.own.path in daemon.changed_paths


def group_titles(options: Iterable[OptionName]) -> dict[str, list[str]]:
    """Group ``SECTION/OPTION`` names by Puppet resource type, such as ``nova_config``."""
    return dict(group_pairs(sorted(options)))


def build_request(titles: Mapping[str, Collection[str]]) -> dict[str, Any]:
    """Return the fields that are common to all requests for reading or editing configuration files.

    ``titles`` maps each resource type to a collection of ``SECTION/OPTION`` names.
    """
    files = {}
    for resource_type, names in titles.items():
        file = OPTION_FILES[resource_type]
        facts = {"project": file.project, "is_paste": file.is_paste, **file._asdict()}
        files[resource_type] = {"type": resource_type, "titles": sorted(names), **facts}
    return {"files": files, "copies": COPIES_DIRECTORY, "layout": build_node_layout()}


def build_upload(writes: OptionWrites) -> dict[str, dict[str, tuple[str, ...] | None]]:
    """Return the option values to upload for the ``write`` action, by resource type and title."""
    return {name: {title: writes[name, title] for title in titles} for name, titles in group_titles(writes).items()}
