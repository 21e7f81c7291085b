"""Parse a service configuration file with the node's oslo.config.

This module runs on a node, under Python 2.7 or 3. It uses native strings throughout, so a file's bytes are preserved
regardless of its encoding.
"""

import collections
import re

from texts import RefusalError

Assignment = collections.namedtuple("Assignment", "name start end value")
"""An option assignment that occupies ``lines[start:end]``. ``name`` is a (section, option) pair."""

Block = collections.namedtuple("Block", "section start assignments")
"""A section header at ``lines[start]`` and the assignments below it. A section can appear in several blocks."""


def fold_section(group):
    """Return the name of a section or ``OptGroup``, with its case normalized as in oslo.config."""
    name = getattr(group, "name", group) or "DEFAULT"
    return name if name == "DEFAULT" else name.lower()


def parse_title(title):
    """Split ``SECTION/OPTION`` into the normalized section name and the option name."""
    section, _, option = title.partition("/")
    return fold_section(section), option


class IniFile(object):
    """A parsed configuration file, with its raw ``lines`` and its sections (``blocks``).

    The constructor raises ``RefusalError`` if oslo.config cannot parse the file.
    """

    def __init__(self, path, lines):
        self.path = path
        self.lines = lines
        self.blocks = []
        self._parse()
        self.assignments = [assignment for block in self.blocks for assignment in block.assignments]

    def find(self, title):
        """Return an option's assignments, in order."""
        name = parse_title(title)
        return [assignment for assignment in self.assignments if assignment.name == name]

    def list_texts(self, title):
        """Return the raw value of each assignment to an option, including any quotes."""
        groups = (self.lines[assignment.start : assignment.end] for assignment in self.find(title))
        return [re.sub(r"^[^=:]*[=:]\s*", "", "\n".join(line.strip() for line in group)) for group in groups]

    def _parse(self):
        try:
            from oslo_config import iniparser  # It is not installed on nodes without OpenStack services.
        except ImportError:
            raise RefusalError("oslo.config is not installed, so %s cannot be read" % self.path)

        parser = iniparser.BaseParser()
        starts = []

        def feed_lines():
            for index, line in enumerate(self.lines):
                yield line
                # The parser reports an assignment only once it has seen the next line.
                if line.strip() and not line.startswith((" ", "\t", "[", "#", ";")):
                    starts.append(index)

        def add_assignment(option, parts):
            if not self.blocks:
                raise iniparser.ParseError("Option appears before the first section header", starts[-1] + 1, "")
            block = self.blocks[-1]
            name = fold_section(block.section), option
            block.assignments.append(Assignment(name, starts[-1], starts[-1] + len(parts), "\n".join(parts)))

        parser.new_section = lambda section: self.blocks.append(Block(section, parser.lineno - 1, []))
        parser.assignment = add_assignment
        try:
            parser.parse(feed_lines())
        except iniparser.ParseError as error:
            raise RefusalError("line %d of %s cannot be parsed: %s" % (error.lineno, self.path, error.msg))
