"""Look up the current values and the definitions of service options on the nodes.

An option belongs to a *target file*, such as ``nova.conf`` for ``nova_config``, but a daemon may read other
configuration files too. In this module, a *title* is an option name in ``SECTION/OPTION`` form.

``OptionFacts`` determines the effective value in the same way as oslo.config. If several of a daemon's files set the
option, the last file takes precedence. Within that file, the current option name takes precedence over deprecated
names.
"""

import re
from collections import defaultdict
from collections.abc import Callable, Collection, Hashable, Iterator, Mapping, Sequence
from dataclasses import dataclass, field, replace
from typing import TYPE_CHECKING, NamedTuple

from configdb_sync.basics.common.jsonvalues import ABSENT, Json, JsonOrAbsent
from configdb_sync.basics.hiera.option_consumers import list_unaffected_programs
from configdb_sync.basics.hiera.option_files import OPTION_FILES, OptionOrigin
from configdb_sync.errors import ConfigDBSyncError, NodeError
from configdb_sync.fuel.nodes.option_definitions import OptionDescription, OptionQuery
from configdb_sync.fuel.nodes.service_files import Daemon, OptionName, ServiceFile, group_titles

if TYPE_CHECKING:
    from configdb_sync.fuel.nodes.services import NodeServices

type OptionQueries = Mapping[str, Sequence[OptionQuery]]
"""The options to look up, by node ID."""


type PlannedLines = Mapping[tuple[str, str], tuple[str, ...]]
"""The option values that are about to be written on a node, keyed by file path and option title."""

ENABLED_BACKENDS = OptionQuery("cinder_config", "DEFAULT/enabled_backends")
"""Cinder's list of backends. It is read with every Cinder option, because it determines which sections are used."""

USE_QUOTA_CLASS = OptionQuery("cinder_config", "DEFAULT/use_default_quota_class")
"""Whether Cinder takes its default quotas from its database. It is also read with every Cinder option."""

_NO_CHANGES: PlannedLines = frozendict()


class OptionLines(NamedTuple):
    """The values that one file assigns to one option name. ``texts`` has one value per line and may be secret."""

    path: str
    title: str
    texts: tuple[str, ...]


@dataclass(frozen=True)
class OptionFacts:
    """The current values and the definition of a service option on one node.

    Attributes:
        title: The option name in ``SECTION/OPTION`` form.
        file: The configuration file that the option belongs to, such as ``nova.conf``. Daemons that are known not to
            use the option are omitted from ``file.daemons``. None if the node was not queried, did not reply, or does
            not have the file.
        problem: The reason why the node or the service could not be queried.
        lacks_file: Whether the node reported that the file does not exist.
    """

    title: str = ""
    file: ServiceFile | None = None
    description: OptionDescription = field(default_factory=OptionDescription, repr=False)
    problem: str | None = None
    lacks_file: bool = False

    @property
    def titles(self) -> list[str]:
        """All names of the option, starting with the preferred name."""
        return list(dict.fromkeys([*filter(str.isprintable, self.description.titles), self.title]))

    @property
    def lines(self) -> dict[str, tuple[str, ...]]:
        """The option's values in its configuration file, keyed by option name (current or deprecated)."""
        return {lines.title: lines.texts for lines in self.list_lines(None)}

    @property
    def texts(self) -> tuple[str, ...]:
        """The option's values in its configuration file, one per line.

        Only lines that use the name ``self.title`` are included. See ``lines`` for the option's other names.
        """
        return self.lines.get(self.title, ())

    @property
    def original(self) -> tuple[str, ...] | None:
        """The option's values before a rollout first edited them, or None if the node has no backup of them."""
        return self.file.originals.get(self.title) if self.file else None

    @property
    def daemons(self) -> tuple[Daemon, ...]:
        """The running daemons that read the option's configuration file and may use the option."""
        return self.file.daemons if self.file else ()

    def list_lines(self, daemon: Daemon | None, planned: PlannedLines = _NO_CHANGES) -> list[OptionLines]:
        """Return the lines that set the option in a daemon's configuration files, highest precedence first.

        Args:
            daemon: The daemon, or None to search only the file that the option belongs to (``self.file``).
            planned: Values that are about to be written. They are treated as if they were already in the files.
        """
        return [lines for lines in self._iter_places(daemon, planned) if lines.texts]

    def find_shadowing_lines(self, daemon: Daemon, planned: PlannedLines = _NO_CHANGES) -> OptionLines | None:
        """Return the lines that cause a daemon to ignore the option's value in ``self.file``, or None.

        Such lines are either in a file that the daemon reads later, or use a newer name for the same option.
        """
        for lines in () if self.description.is_repeatable else self._iter_places(daemon, planned):
            if self.file and (lines.path, lines.title) == (self.file.own.path, self.title):
                break
            if lines.texts:
                return lines
        return None

    def _iter_places(self, daemon: Daemon | None, planned: PlannedLines) -> Iterator[OptionLines]:
        for source in self.file.list_sources(daemon) if self.file else ():
            for title in self.titles:
                yield OptionLines(source.path, title, planned.get((source.path, title), source.lines.get(title, ())))

    @property
    def common_daemon(self) -> Daemon | None:
        """The daemon whose configuration files determine ``value``.

        If all running daemons read the same value for the option, this is the first daemon. If they disagree or none is
        running, it is None, and ``value`` considers only the option's own file, such as ``nova.conf``.
        """
        values = [self.find_value(daemon) for daemon in self.daemons]
        return self.daemons[0] if values and values.count(values[0]) == len(values) else None

    @property
    def origin(self) -> OptionOrigin:
        """The source of ``value``.

        - ``file``: A configuration file sets the option.
        - ``default``: No file sets the option, so the service's default applies.
        - ``absent``: No file sets the option, and no definition of it was found.
        - ``unknown``: The node or the service could not be queried.
        """
        if self.list_lines(self.common_daemon):
            return "file"
        if self.problem and not self.lacks_file:
            return "unknown"
        return "default" if self.description.titles else "absent"

    @property
    def value(self) -> JsonOrAbsent:
        """The value that the daemons read. See ``find_value`` and ``common_daemon``."""
        return ABSENT if self.origin == "unknown" else self.find_value(self.common_daemon)

    def find_value(self, daemon: Daemon | None, planned: PlannedLines = _NO_CHANGES) -> JsonOrAbsent:
        """Return the unmasked option value that a daemon reads, or the default if the option is not set.

        If ``daemon`` is None, only the file that the option belongs to (``self.file``) is considered. If several lines
        apply, as with a repeatable option, the result is a list. See ``list_lines`` for ``planned``.
        """
        places = self.list_lines(daemon, planned)
        if not places:
            return parse_texts(self.description.default) if self.description.titles else ABSENT
        if self.description.is_repeatable:
            return parse_texts([text for lines in reversed(places) for text in lines.texts])
        return parse_texts(places[0].texts[-1:] if self.description.titles else places[0].texts)


type OptionInspection = dict[str, dict[OptionQuery, OptionFacts]]
"""The results of inspecting service options, keyed by node ID and then by option query."""


def parse_texts(texts: Sequence[str]) -> Json:
    """Parse an option's values, given one string per configuration line.

    Return a single value for one line, a list for several lines, and None if there are no lines.
    """
    values = list(map(_parse_text, texts))
    return values if len(values) > 1 else next(iter(values), None)


def _parse_text(text: str) -> Json:
    """Convert a string to a boolean or a number if Puppet would write the result back as the same string.

    Any other string is returned unchanged.
    """
    if text in {"True", "False"}:
        return text == "True"
    if re.fullmatch(r"-?\d{1,15}(\.\d+)?", text):
        number = float(text) if "." in text else int(text)
        return number if str(number) == text else text
    return text


def build_failed_inspection(queries: OptionQueries, problem: str) -> OptionInspection:
    """Return placeholder results for use when the nodes cannot be queried. Every option reports ``problem``."""
    return {
        node_id: dict.fromkeys(node_queries, OptionFacts(problem=problem)) for node_id, node_queries in queries.items()
    }


@dataclass(frozen=True)
class OptionInspector:
    """Looks up service options on the nodes.

    Option definitions are cached, because loading them from a service takes several seconds.
    """

    services: NodeServices
    _descriptions: dict[OptionName, OptionDescription] = field(default_factory=dict, init=False, repr=False)

    def inspect_options(self, queries: OptionQueries, roles: Mapping[str, Collection[str]]) -> OptionInspection:
        """Return the current values and the definitions of options on the nodes.

        The configuration files are read first, on every node. This is fast, and shows which nodes respond and have the
        service installed. The definitions are loaded next. If several nodes have the same file and the same roles, only
        one of these nodes is queried.

        Errors are reported in ``OptionFacts.problem`` instead of being raised.
        """
        try:
            return self._add_descriptions(self._read(queries), roles, lambda _query, _facts: True)
        except ConfigDBSyncError as error:
            return build_failed_inspection(queries, error.message)

    def read_options[OptionT: OptionName](
        self, options: Mapping[str, Collection[OptionT]]
    ) -> dict[str, dict[OptionT, OptionFacts] | NodeError]:
        """Return the current option values by node ID, omitting options whose configuration file does not exist.

        This normally takes one request per node. If a daemon reads an option from two files, a further request loads
        the option's definition, which shows whether the later value replaces the earlier one or is added to it.

        Raises ``BusError``.
        """

        def needs_description(query: OptionQuery, facts: OptionFacts) -> bool:
            return query.name not in self._descriptions and any(map(facts.find_shadowing_lines, facts.daemons))

        queries = {node_id: [OptionQuery(*name) for name in names] for node_id, names in options.items() if names}
        inspection = self._add_descriptions(self._read(queries), dict.fromkeys(queries, ()), needs_description)
        results: dict[str, dict[OptionT, OptionFacts] | NodeError] = {}
        for node_id, node_facts in inspection.items():
            facts_by_option = {name: node_facts[OptionQuery(*name)] for name in options[node_id]}
            unread = [facts for facts in facts_by_option.values() if not (facts.file or facts.lacks_file)]
            if problems := [facts.problem or "" for facts in unread]:
                results[node_id] = NodeError(problems[0], node=node_id)
            else:
                results[node_id] = {name: facts for name, facts in facts_by_option.items() if facts.file}
        return results

    def _read(self, queries: OptionQueries) -> OptionInspection:
        """Read the options from the nodes' configuration files, under all of their known names."""
        no_description = OptionDescription()
        inspection = {
            node_id: {
                query: OptionFacts(query.title, description=self._descriptions.get(query.name, no_description))
                for query in node_queries
            }
            for node_id, node_queries in queries.items()
        }
        return self._add_files(inspection)

    def _add_files(self, inspection: OptionInspection) -> OptionInspection:
        names = {
            node_id: {(query.resource_type, title) for query, facts in entries.items() for title in facts.titles}
            for node_id, entries in inspection.items()
        }
        for node_names in names.values():
            if any(resource_type == ENABLED_BACKENDS.resource_type for resource_type, _ in node_names):
                node_names.update((ENABLED_BACKENDS.name, USE_QUOTA_CLASS.name))
        result: OptionInspection = {node_id: {} for node_id in inspection}
        replies = self.services.read_files({node_id: group_titles(names[node_id]) for node_id in inspection})
        for node_id, files in replies.items():
            for query, facts in inspection[node_id].items():
                if isinstance(files, NodeError):
                    result[node_id][query] = replace(facts, file=None, problem=files.message)
                elif file := files.get(query.resource_type):
                    file = file.exclude_programs(list_unaffected_programs(*query.name))
                    result[node_id][query] = replace(facts, file=file, problem=file.own.problem)
                else:
                    problem = f"{OPTION_FILES[query.resource_type].path} does not exist"
                    result[node_id][query] = OptionFacts(query.title, problem=problem, lacks_file=True)
        return result

    def _add_descriptions(
        self,
        inspection: OptionInspection,
        roles: Mapping[str, Collection[str]],
        needs_description: Callable[[OptionQuery, OptionFacts], bool],
    ) -> OptionInspection:
        def get_group(node_id: str, query: OptionQuery) -> Hashable:
            return query.resource_type, frozenset(role.removeprefix("primary-") for role in roles[node_id])

        pairs = [
            (node_id, query)
            for node_id, node_facts in inspection.items()
            for query, facts in node_facts.items()
            if facts.problem is None
            and not OPTION_FILES[query.resource_type].is_paste
            and needs_description(query, facts)
        ]
        queried_ids: dict[Hashable, str] = {}
        queries: dict[str, set[OptionQuery]] = defaultdict(set)
        for node_id, query in pairs:
            queries[queried_ids.setdefault(get_group(node_id, query), node_id)].add(query)
        replies = self.services.describe_options({node_id: sorted(group) for node_id, group in queries.items()})
        result = {node_id: dict(node_facts) for node_id, node_facts in inspection.items()}
        renamed: OptionInspection = defaultdict(dict)
        for node_id, query in pairs:
            reply = replies[queried_ids[get_group(node_id, query)]]
            description = reply if isinstance(reply, NodeError) else reply[query]
            old_facts = inspection[node_id][query]
            if isinstance(description, NodeError):
                self._descriptions.setdefault(query.name, OptionDescription())
                result[node_id][query] = replace(old_facts, problem=description.message)
                continue
            self._descriptions[query.name] = description
            result[node_id][query] = facts = replace(old_facts, description=description)
            if facts.titles != old_facts.titles:
                renamed[node_id][query] = facts
        # Read the files again for options that turned out to have other names, which the files may be using.
        for node_id, node_facts in self._add_files(renamed).items():
            result[node_id] |= node_facts
        return result
