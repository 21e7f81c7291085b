"""The input and the output of ``describe_options.py``, which asks an installed service about options (U38)."""

from __future__ import annotations

import base64
import gzip
import json
from collections.abc import Mapping, Sequence
from importlib.resources import files
from typing import NamedTuple, TypeAlias

import msgspec

from configdb_sync.basics.common.names import sanitize_line
from configdb_sync.basics.hiera.option_files import OPTION_FILES
from configdb_sync.errors import NodeError

QUESTIONS_FILE = "questions.json"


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


OptionDescriptions: TypeAlias = Mapping[OptionQuestion, OptionDescription | NodeError]


class _FileReply(msgspec.Struct):
    options: tuple[OptionDescription, ...] = ()
    error: str | None = None


def _group_by_type(questions: Sequence[OptionQuestion]) -> dict[str, list[OptionQuestion]]:
    groups: dict[str, list[OptionQuestion]] = {}
    for question in questions:
        groups.setdefault(question.resource_type, []).append(question)
    return groups


def encode_questions(questions: Sequence[OptionQuestion]) -> bytes:
    """Return the content of ``QUESTIONS_FILE``."""
    groups = _group_by_type(questions)
    return json.dumps({name: [(title, texts) for _, title, texts in group] for name, group in groups.items()}).encode()


def build_describe_arguments(directory: str, questions: Sequence[OptionQuestion]) -> list[str]:
    """Return the arguments of ``describe.sh``. They contain no value."""
    program = (files("configdb_sync.fuel.nodes.remote") / "scripts" / "describe_options.py").read_bytes()
    arguments = [directory, base64.b64encode(gzip.compress(program, mtime=0)).decode()]
    for resource_type in _group_by_type(questions):
        file = OPTION_FILES[resource_type]
        arguments += [resource_type, file.project, file.path]
    return arguments


def parse_descriptions(questions: Sequence[OptionQuestion], lines: Sequence[str]) -> OptionDescriptions:
    """Parse what ``describe.sh`` has printed. Raises ``ValueError``."""
    descriptions: dict[OptionQuestion, OptionDescription | NodeError] = {}
    for group, line in zip(_group_by_type(questions).values(), lines, strict=True):
        try:
            reply = msgspec.json.decode(line, type=_FileReply)
        except (msgspec.DecodeError, RecursionError):
            raise ValueError("unexpected line") from None
        if reply.error is None:
            descriptions.update(zip(group, reply.options, strict=True))
        else:
            descriptions.update(dict.fromkeys(group, NodeError(sanitize_line(reply.error))))
    return descriptions
