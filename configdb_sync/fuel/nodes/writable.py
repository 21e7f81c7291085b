"""Decides which files on a node may be written, according to the ``writable`` setting.

This module only compares path strings, so callers must resolve symlinks first.
"""

from collections.abc import Sequence
from dataclasses import dataclass

from configdb_sync.basics.settings.parsers import ENV_PLACEHOLDER, ROLE_PLACEHOLDER
from configdb_sync.errors import NodeFileError
from configdb_sync.fuel.nodes.node_files import escape_name, is_printable_name

ASTUTE_LINK = "/etc/astute.yaml"
"""Fuel's symlink to the node's main settings file, which may be named after a role."""


@dataclass(frozen=True)
class WritablePaths:
    """The parsed ``writable`` setting.

    Attributes:
        paths: Files at or below these paths may be written.
        role_patterns: The entries that contain a placeholder for a node role, each split into the text before and after
            the placeholder. A matching file may be written only if the ``/etc/astute.yaml`` symlink points to it.
        setting: All entries of the setting, for display.
    """

    paths: tuple[str, ...]
    role_patterns: tuple[tuple[str, str], ...] = ()
    setting: tuple[str, ...] = ()

    def allows(self, target: str) -> bool:
        """Return whether the resolved path ``target`` is at or below one of the writable ``paths``.

        Entries with a ``<role>`` placeholder are checked separately, by ``allows_via_astute_link``.
        """
        return any(target == path or target.startswith(f"{path}/") for path in self.paths)

    def allows_via_astute_link(self, target: str) -> bool:
        """Return whether ``target`` matches a ``writable`` entry that contains the ``<role>`` placeholder.

        A match alone does not permit a write. The caller must also verify that the ``/etc/astute.yaml`` symlink points
        to ``target``.
        """
        return any(
            len(target) > len(prefix) + len(suffix)
            and target.startswith(prefix)
            and target.endswith(suffix)
            and "/" not in target[len(prefix) : len(target) - len(suffix)]
            and is_printable_name(target)
            for prefix, suffix in self.role_patterns
        )

    def check(self, target: str) -> None:
        """Raise ``NodeFileError`` unless ``allows`` is true for ``target``."""
        if not self.allows(target):
            raise self.build_error(target)

    def build_error(self, target: str) -> NodeFileError:
        """Return the error for a file outside the locations that the ``writable`` setting allows."""
        return NodeFileError(
            f"the path resolves to {escape_name(target)}, which is not an allowed location",
            hint=f"the 'writable' setting allows {', '.join(self.setting)}",
            cause="location not allowed",
        )


def parse_writable_setting(setting: Sequence[str], env: int | None) -> WritablePaths:
    """Parse the ``writable`` setting, which the settings loader has validated and normalized.

    ``env`` replaces the environment ID placeholder. If ``env`` is None, entries with that placeholder are omitted.
    """
    paths = [
        path.replace(ENV_PLACEHOLDER, str(env)) for path in setting if env is not None or ENV_PLACEHOLDER not in path
    ]
    split_paths = [path.partition(ROLE_PLACEHOLDER) for path in paths]
    return WritablePaths(
        paths=tuple(prefix for prefix, role, _ in split_paths if not role),
        role_patterns=tuple((prefix, suffix) for prefix, role, suffix in split_paths if role),
        setting=tuple(paths),
    )
