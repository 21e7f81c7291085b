"""The input and the output of ``describe_options.py``, which asks an installed service about options (U38)."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from typing import Literal, NamedTuple, TypeAlias

import msgspec

from configdb_sync.basics.hiera.option_files import OPTION_FILES
from configdb_sync.errors import NodeError
from configdb_sync.fuel.nodes.remote.programs import parse_reply


class OptionQuestion(NamedTuple):
    """An option, and the text of each line that it should get, if any. The texts may be secret."""

    resource_type: str
    title: str
    texts: tuple[str, ...] = ()

    @property
    def name(self) -> tuple[str, str]:
        """The option, without its value."""
        return self.resource_type, self.title


class OptionDescription(msgspec.Struct, frozen=True):
    """What a service says about an option and a value.

    Attributes:
        titles: The current ``SECTION/OPTION``, and then the deprecated ones. Empty if the option is not declared.
        default: The lines that would set the default. Empty if there is none.
        is_repeatable: The service reads all of the option's lines, and not just the last.
        is_unknown: It is not declared, nor in a section whose name the operator chooses.
        suggestion: The title that was probably meant.
        is_rejected: The option's type does not accept the value.
        has_unknown_reference: A ``$`` in the value is followed by a name that no option has.
        failed_entry_points: The lists of options that could not be imported.
        scope: Whether Cinder reads it from each backend's section, from ``DEFAULT``, or from both. None if unknown.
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


OptionDescriptions: TypeAlias = Mapping[OptionQuestion, OptionDescription | NodeError]


class RejectedLine(msgspec.Struct, frozen=True):
    """A line that its service cannot read (U40). ``number`` counts from 1, and ``fault`` is a predicate."""

    path: str
    number: int
    title: str
    fault: str


def _group_by_type(questions: Sequence[OptionQuestion]) -> dict[str, list[OptionQuestion]]:
    groups: dict[str, list[OptionQuestion]] = {}
    for question in questions:
        groups.setdefault(question.resource_type, []).append(question)
    return groups


def build_question_upload(questions: Sequence[OptionQuestion]) -> dict[str, list[tuple[str, tuple[str, ...]]]]:
    """Return the titles and the values for the action ``describe``, by resource type."""
    return {name: [(title, texts) for _, title, texts in group] for name, group in _group_by_type(questions).items()}


def build_describe_requests(questions: Sequence[OptionQuestion]) -> list[dict[str, str]]:
    """Return one request for each file. They contain no value."""
    return [
        {"type": name, "project": OPTION_FILES[name].project, "path": OPTION_FILES[name].path}
        for name in _group_by_type(questions)
    ]


def parse_descriptions(questions: Sequence[OptionQuestion], lines: Sequence[str]) -> OptionDescriptions:
    """Parse the replies to ``build_describe_requests``. Raises ``ValueError``."""
    descriptions: dict[OptionQuestion, OptionDescription | NodeError] = {}
    for group, line in zip(_group_by_type(questions).values(), lines, strict=True):
        reply = parse_reply(line, list[OptionDescription])
        descriptions.update(zip(group, [reply] * len(group) if isinstance(reply, NodeError) else reply, strict=True))
    return descriptions
