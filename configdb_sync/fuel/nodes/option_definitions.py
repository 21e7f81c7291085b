"""Requests and replies for ``describe_options.py``, which looks up option definitions on a node.

An option is identified by a Puppet resource type, such as ``nova_config``, and a title, such as ``DEFAULT/debug``.
"""

from collections.abc import Mapping, Sequence
from typing import Literal, NamedTuple

import msgspec

from configdb_sync.basics.common.grouping import group_pairs
from configdb_sync.basics.hiera.option_files import OPTION_FILES
from configdb_sync.errors import NodeError
from configdb_sync.fuel.nodes.remote.programs import parse_reply


class OptionQuery(NamedTuple):
    """A service option to look up, optionally with proposed values to validate.

    ``texts`` contains one value for each line that would be written to the configuration file. The values may be
    secret.
    """

    resource_type: str
    title: str
    texts: tuple[str, ...] = ()

    @property
    def name(self) -> tuple[str, str]:
        """The resource type and title that identify the option."""
        return self.resource_type, self.title


class OptionDescription(msgspec.Struct, frozen=True):
    """An option's definition in the installed service, and the result of validating a proposed value.

    Attributes:
        titles: The current ``SECTION/OPTION`` name, followed by the deprecated names. Empty if the service does not
            declare the option.
        default: The default value, as one string per configuration line. Empty if there is no default.
        is_repeatable: Whether the service uses every line that sets the option, rather than only the last line.
        is_unknown: Whether to report that the service does not declare the option. Always false in a custom section,
            such as a storage backend's, because the service cannot list the options of a section that it does not know.
        suggestion: For an unknown option, the name that was probably intended.
        is_rejected: Whether the proposed value is invalid for the option's type.
        has_unknown_reference: Whether the value contains a ``$name`` reference to an option that does not exist.
        failed_entry_points: The oslo.config entry points that could not be imported.
        scope: Where Cinder reads the option: in each backend's section, in ``DEFAULT``, or in both. None if unknown.
    """

    titles: tuple[str, ...] = ()
    type: str | None = None
    help: str | None = None
    default: tuple[str, ...] = ()
    is_secret: bool = False
    is_repeatable: bool = False
    is_unknown: bool = False
    suggestion: str | None = None
    is_rejected: bool = False
    has_unknown_reference: bool = False
    failed_entry_points: tuple[str, ...] = ()
    scope: Literal["backend", "default", "both"] | None = None

    @property
    def is_unreadable(self) -> bool:
        """Whether the service would raise an error when it uses the proposed value."""
        return self.is_rejected or self.has_unknown_reference


type OptionDescriptions = Mapping[OptionQuery, OptionDescription | NodeError]


class RejectedLine(msgspec.Struct, frozen=True):
    """A configuration file line with a value that the service would reject.

    ``number`` is the line number, starting at 1. ``fault`` describes the problem, as in ``is not a valid Integer``.
    """

    path: str
    number: int
    title: str
    fault: str


def _group_by_type(queries: Sequence[OptionQuery]) -> dict[str, list[OptionQuery]]:
    return dict(group_pairs((query.resource_type, query) for query in queries))


def build_describe_upload(queries: Sequence[OptionQuery]) -> dict[str, list[tuple[str, tuple[str, ...]]]]:
    """Return the data to upload for the ``describe`` action: option titles and values, by resource type."""
    return {name: [(title, texts) for _, title, texts in group] for name, group in _group_by_type(queries).items()}


def build_describe_requests(queries: Sequence[OptionQuery]) -> list[dict[str, str]]:
    """Return one ``describe`` request per configuration file. The requests do not contain option values."""
    return [
        {"type": name, "project": OPTION_FILES[name].project, "path": OPTION_FILES[name].path}
        for name in _group_by_type(queries)
    ]


def parse_descriptions(queries: Sequence[OptionQuery], lines: Sequence[str]) -> OptionDescriptions:
    """Parse the replies to ``build_describe_requests``. Raises ``ValueError``."""
    descriptions: dict[OptionQuery, OptionDescription | NodeError] = {}
    for group, line in zip(_group_by_type(queries).values(), lines, strict=True):
        reply = parse_reply(line, list[OptionDescription])
        descriptions.update(zip(group, [reply] * len(group) if isinstance(reply, NodeError) else reply, strict=True))
    return descriptions
