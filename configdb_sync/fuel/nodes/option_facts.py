"""Find out what the nodes' daemons read for some options, and what their services say about them (U38, U40).

``OptionFacts`` has the one rule for which line counts. It is that of oslo.config: the daemon's last file that has the
option under any of its names, and there its newest name.
"""

from __future__ import annotations

import re
from collections import defaultdict
from collections.abc import Callable, Collection, Hashable, Iterator, Mapping, Sequence
from dataclasses import dataclass, field, replace
from types import MappingProxyType
from typing import TYPE_CHECKING, NamedTuple, TypeAlias, TypeVar

from configdb_sync.basics.common.jsonvalues import ABSENT, Json, JsonOrAbsent
from configdb_sync.basics.hiera.option_consumers import list_unaffected_programs
from configdb_sync.basics.hiera.option_files import OPTION_FILES, OptionOrigin
from configdb_sync.errors import ConfigDBSyncError, NodeError
from configdb_sync.fuel.nodes.option_definitions import OptionDescription, OptionQuestion
from configdb_sync.fuel.nodes.service_files import Daemon, OptionName, ServiceFile, group_titles

if TYPE_CHECKING:
    from configdb_sync.fuel.nodes.services import NodeServices

OptionT = TypeVar("OptionT", bound=OptionName)

OptionQuestions: TypeAlias = Mapping[str, Sequence[OptionQuestion]]
"""By node ID."""


PlannedLines: TypeAlias = Mapping[tuple[str, str], tuple[str, ...]]
"""The texts that are about to be written on a node, by path and title."""

ENABLED_BACKENDS = OptionQuestion("cinder_config", "DEFAULT/enabled_backends")
"""It is read along with any other option of its file, because it decides which sections count."""

_NO_CHANGES: PlannedLines = MappingProxyType({})


class OptionLines(NamedTuple):
    """The lines that one file has for an option under one of its titles. The texts may be secret."""

    path: str
    title: str
    texts: tuple[str, ...]


@dataclass(frozen=True)
class OptionFacts:
    """What is known about the option ``title`` on one node.

    Attributes:
        file: The option's file, without the daemons that are known not to use the option. It is None if the node was
            not asked, has not replied, or ``lacks_file``.
        problem: Why the node or its service could not be asked.
        lacks_file: The node has replied that it does not have the file.
    """

    title: str = ""
    file: ServiceFile | None = None
    description: OptionDescription = field(default_factory=OptionDescription, repr=False)
    problem: str | None = None
    lacks_file: bool = False

    @property
    def titles(self) -> list[str]:
        """The option's names, the preferred one first."""
        return list(dict.fromkeys([*filter(str.isprintable, self.description.titles), self.title]))

    @property
    def lines(self) -> dict[str, tuple[str, ...]]:
        """The texts in the named file under each of the ``titles`` that it has."""
        return {lines.title: lines.texts for lines in self.list_lines(None)}

    @property
    def texts(self) -> tuple[str, ...]:
        """The texts in the named file under ``title``."""
        return self.lines.get(self.title, ())

    @property
    def original(self) -> tuple[str, ...] | None:
        """The ``texts`` before a direct batch first changed them, or None if the node has not kept those."""
        return self.file.originals.get(self.title) if self.file else None

    @property
    def readers(self) -> tuple[Daemon, ...]:
        """The running daemons that read the named file, and may use the option."""
        return self.file.readers if self.file else ()

    def list_lines(self, reader: Daemon | None, planned: PlannedLines = _NO_CHANGES) -> list[OptionLines]:
        """Return the option's lines in a daemon's files, or for None in the named file. Those that win come first."""
        return [lines for lines in self._iter_places(reader, planned) if lines.texts]

    def find_winner(self, reader: Daemon, planned: PlannedLines = _NO_CHANGES) -> OptionLines | None:
        """Return the lines that a daemon reads whatever the named file has under ``title``, if there are any."""
        for lines in () if self.description.is_repeatable else self._iter_places(reader, planned):
            if self.file and (lines.path, lines.title) == (self.file.own.path, self.title):
                break
            if lines.texts:
                return lines
        return None

    def _iter_places(self, reader: Daemon | None, planned: PlannedLines) -> Iterator[OptionLines]:
        for source in self.file.list_sources(reader) if self.file else ():
            for title in self.titles:
                yield OptionLines(source.path, title, planned.get((source.path, title), source.lines.get(title, ())))

    @property
    def common_reader(self) -> Daemon | None:
        """A daemon that has the value of all others. If they differ, or none runs, the named file stands for them."""
        values = [self.find_value(reader) for reader in self.readers]
        return self.readers[0] if values and values.count(values[0]) == len(values) else None

    @property
    def origin(self) -> OptionOrigin:
        """Where ``value`` is from."""
        if self.list_lines(self.common_reader):
            return "file"
        if self.problem and not self.lacks_file:
            return "unknown"
        return "default" if self.description.titles else "absent"

    @property
    def value(self) -> JsonOrAbsent:
        """The value that the daemons read. See ``find_value`` and ``common_reader``."""
        return ABSENT if self.origin == "unknown" else self.find_value(self.common_reader)

    def find_value(self, reader: Daemon | None) -> JsonOrAbsent:
        """Return the unmasked value of ``list_lines``, or else the default. Lines that all count give a list."""
        places = self.list_lines(reader)
        if not places:
            return parse_texts(self.description.default) if self.description.titles else ABSENT
        if self.description.is_repeatable:
            return parse_texts([text for lines in reversed(places) for text in lines.texts])
        return parse_texts(places[0].texts[-1:] if self.description.titles else places[0].texts)


Survey: TypeAlias = dict[str, dict[OptionQuestion, OptionFacts]]
"""By node ID."""


def parse_texts(texts: Sequence[str]) -> Json:
    """Return the value of an option's lines: None for none, and a list for several."""
    values = list(map(_parse_text, texts))
    return values if len(values) > 1 else next(iter(values), None)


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


@dataclass(frozen=True)
class OptionSurveyor:
    """Asks the nodes about options. A service needs seconds to list its options, so their names are remembered."""

    services: NodeServices
    _descriptions: dict[OptionName, OptionDescription] = field(default_factory=dict, init=False, repr=False)

    def survey(self, questions: OptionQuestions, roles: Mapping[str, Collection[str]]) -> Survey:
        """Read every node's files, and ask the service on one node per file and set of roles. Failures become facts.

        The files come first. That is quick, and shows which nodes respond and have the service.
        """
        try:
            return self._add_descriptions(self._read(questions), roles, lambda _question, _facts: True)
        except ConfigDBSyncError as error:
            return build_failed_survey(questions, error.message)

    def inspect(self, options: Mapping[str, Collection[OptionT]]) -> dict[str, dict[OptionT, OptionFacts] | NodeError]:
        """Return the facts of the options whose files exist, by node ID. Raises ``BusError``.

        This is one request per node. A service is asked only if another of a daemon's files has an option too, because
        whether that replaces the line or adds to it depends on the option's type.
        """

        def is_in_doubt(question: OptionQuestion, facts: OptionFacts) -> bool:
            return question.name not in self._descriptions and any(map(facts.find_winner, facts.readers))

        questions = {node_id: [OptionQuestion(*name) for name in names] for node_id, names in options.items() if names}
        survey = self._add_descriptions(self._read(questions), dict.fromkeys(questions, ()), is_in_doubt)
        results: dict[str, dict[OptionT, OptionFacts] | NodeError] = {}
        for node_id, node_facts in survey.items():
            facts_by_option = {name: node_facts[OptionQuestion(*name)] for name in options[node_id]}
            unread = [facts for facts in facts_by_option.values() if not (facts.file or facts.lacks_file)]
            if problems := [facts.problem or "" for facts in unread]:
                results[node_id] = NodeError(problems[0], node=node_id)
            else:
                results[node_id] = {name: facts for name, facts in facts_by_option.items() if facts.file}
        return results

    def _read(self, questions: OptionQuestions) -> Survey:
        """Return what the files have for options, under each of the names that are known for them."""
        no_description = OptionDescription()
        survey = {
            node_id: {
                question: OptionFacts(question.title, description=self._descriptions.get(question.name, no_description))
                for question in node_questions
            }
            for node_id, node_questions in questions.items()
        }
        return self._add_files(survey)

    def _add_files(self, survey: Survey) -> Survey:
        names = {
            node_id: {(question.resource_type, title) for question, facts in entries.items() for title in facts.titles}
            for node_id, entries in survey.items()
        }
        for node_names in names.values():
            if any(resource_type == ENABLED_BACKENDS.resource_type for resource_type, _ in node_names):
                node_names.add(ENABLED_BACKENDS.name)
        result: Survey = {node_id: {} for node_id in survey}
        replies = self.services.read_files({node_id: group_titles(names[node_id]) for node_id in survey})
        for node_id, files in replies.items():
            for question, facts in survey[node_id].items():
                if isinstance(files, NodeError):
                    result[node_id][question] = replace(facts, file=None, problem=files.message)
                elif file := files.get(question.resource_type):
                    file = file.exclude_programs(list_unaffected_programs(*question.name))
                    result[node_id][question] = replace(facts, file=file, problem=file.own.problem)
                else:
                    problem = f"{OPTION_FILES[question.resource_type].path} does not exist"
                    result[node_id][question] = OptionFacts(question.title, problem=problem, lacks_file=True)
        return result

    def _add_descriptions(
        self,
        survey: Survey,
        roles: Mapping[str, Collection[str]],
        is_wanted: Callable[[OptionQuestion, OptionFacts], bool],
    ) -> Survey:
        def get_group(node_id: str, question: OptionQuestion) -> Hashable:
            return question.resource_type, frozenset(role.removeprefix("primary-") for role in roles[node_id])

        pairs = [
            (node_id, question)
            for node_id, node_facts in survey.items()
            for question, facts in node_facts.items()
            if facts.problem is None
            and not OPTION_FILES[question.resource_type].is_paste
            and is_wanted(question, facts)
        ]
        asked_ids: dict[Hashable, str] = {}
        questions: dict[str, set[OptionQuestion]] = defaultdict(set)
        for node_id, question in pairs:
            questions[asked_ids.setdefault(get_group(node_id, question), node_id)].add(question)
        replies = self.services.describe_options({node_id: sorted(group) for node_id, group in questions.items()})
        result = {node_id: dict(node_facts) for node_id, node_facts in survey.items()}
        renamed: Survey = defaultdict(dict)
        for node_id, question in pairs:
            reply = replies[asked_ids[get_group(node_id, question)]]
            description = reply if isinstance(reply, NodeError) else reply[question]
            old_facts = survey[node_id][question]
            if isinstance(description, NodeError):
                self._descriptions.setdefault(question.name, OptionDescription())
                result[node_id][question] = replace(old_facts, problem=description.message)
                continue
            self._descriptions[question.name] = description
            result[node_id][question] = facts = replace(old_facts, description=description)
            if facts.titles != old_facts.titles:
                renamed[node_id][question] = facts
        # The files may have an option under another of its names.
        for node_id, node_facts in self._add_files(renamed).items():
            result[node_id] |= node_facts
        return result
