"""Find out what the nodes' files and installed services have for some options (U38)."""

from __future__ import annotations

import re
from collections import defaultdict
from collections.abc import Collection, Hashable, Mapping, Sequence
from dataclasses import dataclass, field, replace
from typing import TYPE_CHECKING, TypeAlias

from configdb_sync.basics.common.jsonvalues import ABSENT, Json, JsonOrAbsent
from configdb_sync.basics.hiera.option_files import OPTION_FILES, OptionOrigin
from configdb_sync.errors import ConfigDBSyncError, NodeError
from configdb_sync.fuel.nodes.option_descriptions import OptionDescription, OptionQuestion

if TYPE_CHECKING:
    from configdb_sync.fuel.nodes.services import NodeServices

OptionQuestions: TypeAlias = Mapping[str, Sequence[OptionQuestion]]
"""By node ID."""


@dataclass(frozen=True)
class OptionFacts:
    """What is known about one option on one node.

    Attributes:
        lines: The texts in the node's file under each of the option's titles that it has, the preferred title first.
        problem: Why the node or its service could not be asked.
        lacks_file: The node has replied that it does not have the file.
    """

    description: OptionDescription = field(default_factory=OptionDescription, repr=False)
    lines: Mapping[str, tuple[str, ...]] = field(default_factory=dict, repr=False)
    problem: str | None = None
    lacks_file: bool = False

    @property
    def origin(self) -> OptionOrigin:
        """Where ``value`` is from."""
        if self.lines:
            return "file"
        if self.problem and not self.lacks_file:
            return "unknown"
        return "default" if self.description.titles else "absent"

    @property
    def value(self) -> JsonOrAbsent:
        """The unmasked value in the file, or else the default. Several lines that all count give a list."""
        if self.origin == "default":
            texts = self.description.default
        elif not self.lines:
            return ABSENT
        elif self.description.is_repeatable or not self.description.titles:
            texts = tuple(text for group in reversed(list(self.lines.values())) for text in group)
        else:
            texts = next(iter(self.lines.values()))[-1:]
        values = list(map(_parse_text, texts))
        return values if len(values) > 1 else next(iter(values), None)


Survey: TypeAlias = dict[str, dict[OptionQuestion, OptionFacts]]
"""By node ID."""


def _parse_text(text: str) -> Json:
    """Return a boolean or a number if Puppet would write it as this very text, and otherwise the text."""
    if text in {"True", "False"}:
        return text == "True"
    if re.fullmatch(r"-?\d{1,15}(\.\d+)?", text):
        number = float(text) if "." in text else int(text)
        return number if str(number) == text else text
    return text


def build_failed_survey(questions: OptionQuestions, problem: str) -> Survey:
    """Return the result for nodes that cannot be asked."""
    return {
        node_id: dict.fromkeys(node_questions, OptionFacts(problem=problem))
        for node_id, node_questions in questions.items()
    }


def survey_options(services: NodeServices, questions: OptionQuestions, roles: Mapping[str, Collection[str]]) -> Survey:
    """Read every node's files, and ask the service on one node per file and set of roles. Failures become facts.

    The files come first. That is quick, and shows which nodes respond and have the service.
    """
    survey = {node_id: dict.fromkeys(node_questions, OptionFacts()) for node_id, node_questions in questions.items()}
    try:
        survey = _add_lines(services, survey)
        survey = _add_descriptions(services, survey, roles)
        # The file may have an option under another of its names.
        renamed = {
            node_id: {question: facts for question, facts in node_facts.items() if facts.description.titles[1:]}
            for node_id, node_facts in survey.items()
        }
        return {node_id: survey[node_id] | node_facts for node_id, node_facts in _add_lines(services, renamed).items()}
    except ConfigDBSyncError as error:
        return build_failed_survey(questions, error.message)


def _add_lines(services: NodeServices, survey: Survey) -> Survey:
    def list_names(question: OptionQuestion, facts: OptionFacts) -> list[tuple[str, str]]:
        titles = [*filter(str.isprintable, facts.description.titles), question.title]
        return [(question.resource_type, title) for title in titles]

    names = {
        node_id: {name for question, facts in node_facts.items() for name in list_names(question, facts)}
        for node_id, node_facts in survey.items()
    }
    files = services.read_options(names)
    result: Survey = {node_id: {} for node_id in survey}
    for node_id, options in files.items():
        for question, facts in survey[node_id].items():
            if isinstance(options, NodeError):
                result[node_id][question] = replace(facts, problem=options.message)
            elif question.name not in options:
                problem = f"{OPTION_FILES[question.resource_type].path} does not exist"
                result[node_id][question] = OptionFacts(problem=problem, lacks_file=True)
            else:
                lines = {name[1]: options[name] for name in list_names(question, facts) if options[name]}
                result[node_id][question] = replace(facts, lines=lines)
    return result


def _add_descriptions(services: NodeServices, survey: Survey, roles: Mapping[str, Collection[str]]) -> Survey:
    def get_group(node_id: str, question: OptionQuestion) -> Hashable:
        return question.resource_type, frozenset(role.removeprefix("primary-") for role in roles[node_id])

    pairs = [
        (node_id, question)
        for node_id, node_facts in survey.items()
        for question, facts in node_facts.items()
        if facts.problem is None and not OPTION_FILES[question.resource_type].is_paste
    ]
    asked_ids: dict[Hashable, str] = {}
    questions: dict[str, set[OptionQuestion]] = defaultdict(set)
    for node_id, question in pairs:
        asked_id = asked_ids.setdefault(get_group(node_id, question), node_id)
        questions[asked_id].add(question)
    replies = services.describe_options(
        {node_id: sorted(node_questions) for node_id, node_questions in questions.items()}
    )
    result = {node_id: dict(node_facts) for node_id, node_facts in survey.items()}
    for node_id, question in pairs:
        reply = replies[asked_ids[get_group(node_id, question)]]
        description = reply if isinstance(reply, NodeError) else reply[question]
        facts = survey[node_id][question]
        if isinstance(description, NodeError):
            result[node_id][question] = replace(facts, problem=description.message)
        else:
            result[node_id][question] = replace(facts, description=description)
    return result
