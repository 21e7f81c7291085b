"""Parse a service's file with the node's own oslo.config (U40). This runs on a node, under Python 2.7 or 3.

All texts are native strings, so a file keeps its bytes whatever its encoding.
"""

import collections
import re

from texts import RefusalError

Assignment = collections.namedtuple("Assignment", "name start end value")
"""One setting of the option ``name``, a result of ``parse_title``, in ``lines[start:end]``."""

Block = collections.namedtuple("Block", "section start assignments")
"""A section's header, which is ``lines[start]``, and what is set below it. A file may have several for one section."""


def fold_section(group):
    """Return the name of a section or an ``OptGroup`` as oslo.config compares it."""
    name = getattr(group, "name", group) or "DEFAULT"
    return name if name == "DEFAULT" else name.lower()


def parse_title(title):
    """Return the folded section and the option of ``SECTION/OPTION``."""
    section, _, option = title.partition("/")
    return fold_section(section), option


class IniFile(object):
    """A file's ``lines``, and the ``blocks`` that oslo.config finds in them. Raises ``RefusalError`` if it cannot."""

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
        """Return the text after the separator in each of an option's assignments, with any quotes."""
        groups = (self.lines[assignment.start : assignment.end] for assignment in self.find(title))
        return [re.sub(r"^[^=:]*[=:]\s*", "", "\n".join(line.strip() for line in group)) for group in groups]

    def _parse(self):
        try:
            from oslo_config import iniparser  # A node without any service lacks it.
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
                raise iniparser.ParseError("No section has begun", starts[-1] + 1, "")
            block = self.blocks[-1]
            name = fold_section(block.section), option
            block.assignments.append(Assignment(name, starts[-1], starts[-1] + len(parts), "\n".join(parts)))

        parser.new_section = lambda section: self.blocks.append(Block(section, parser.lineno - 1, []))
        parser.assignment = add_assignment
        try:
            parser.parse(feed_lines())
        except iniparser.ParseError as error:
            raise RefusalError("line %d of %s cannot be parsed: %s" % (error.lineno, self.path, error.msg))
