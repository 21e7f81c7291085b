"""Which of a node's files may be written (the setting ``writable``). Pure: the caller follows links."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import dataclass

from configdb_sync.errors import NodeFileError, SettingsError
from configdb_sync.nodes.node_files import escape_name, is_printable_name
from configdb_sync.settings.loader import DEFAULT_WRITABLE
from configdb_sync.settings.parsers import ENV_PLACEHOLDER, ROLE_PLACEHOLDER
from configdb_sync.settings.parsers import parse_writable_paths as checked_places

ASTUTE_LINK = "/etc/astute.yaml"
"""Fuel's link that may lead to a file named after a role."""


@dataclass(frozen=True)
class WritablePaths:
    """``places``: absolute paths at or below which files may be written. ``linked``: files that may be written only
    where ``BASE`` leads to them, as the texts before and after a role. ``setting``: both, as they are shown."""

    paths: tuple[str, ...]
    role_patterns: tuple[tuple[str, str], ...] = ()
    setting: tuple[str, ...] = ()

    def allows(self, target: str) -> bool:
        """Return whether a file may be written, whatever links to it; ``target`` is where links lead."""
        return any(target == place or target.startswith(f"{place}/") for place in self.paths)

    def allows_via_astute_link(self, target: str) -> bool:
        """Return whether a file may be written if ``BASE`` leads to it."""
        return any(
            len(target) > len(before) + len(after)
            and target.startswith(before)
            and target.endswith(after)
            and "/" not in target[len(before) : len(target) - len(after)]
            and is_printable_name(target)
            for before, after in self.role_patterns
        )

    def check(self, target: str) -> None:
        """Raise ``NodeFileError`` for a file that may not be written, links to it aside."""
        if not self.allows(target):
            raise self.build_error(target)

    def build_error(self, target: str) -> NodeFileError:
        """Return the error for a file that may not be written."""
        return NodeFileError(
            f"leads to {escape_name(target)}, which may not be written",
            hint=f"the setting writable allows {', '.join(self.setting)}",
        )


def parse_writable_setting(setting: Sequence[str] = DEFAULT_WRITABLE, env: int | None = None) -> WritablePaths:
    """Return the places that a setting allows on nodes; those that name the environment don't count without ``env``.

    Raises ``SettingsError`` for what the setting can't hold.
    """
    try:
        setting = checked_places(list(setting))
    except ValueError as error:
        raise SettingsError("writable is not valid", hint=str(error)) from None
    known = [
        place.replace(ENV_PLACEHOLDER, str(env)) for place in setting if env is not None or ENV_PLACEHOLDER not in place
    ]
    halves = [place.partition(ROLE_PLACEHOLDER) for place in known]
    return WritablePaths(
        paths=tuple(before for before, role, _ in halves if not role),
        role_patterns=tuple((before, after) for before, role, after in halves if role),
        setting=tuple(known),
    )
