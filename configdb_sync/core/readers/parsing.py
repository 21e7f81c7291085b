"""Find the Hiera lookups and other references in a single manifest, template or Ruby function.

The code is only parsed, never evaluated.
"""

import re
from collections import Counter
from collections.abc import Iterator
from dataclasses import dataclass, field
from typing import Any, ClassVar, NamedTuple

from pygments.lexer import inherit
from pygments.lexers.dsls import PuppetLexer
from pygments.token import Comment, Error, Name, Operator, String, Whitespace

from configdb_sync.basics.common.names import CONFIGURATION_KEY
from configdb_sync.core.readers.model import HieraCall, LookupType, find_hiera_files

_LOOKUP_TYPES = {
    "hiera": LookupType.FIRST,
    "hiera_hash": LookupType.HASH,
    "hiera_array": LookupType.ARRAY,
    "hiera_include": LookupType.ARRAY,
}
_CLASS_FUNCTIONS = frozenset({"include", "contain", "require", "inherits"})
_RESOURCE_FUNCTIONS = frozenset({"create_resources", "ensure_resource", "ensure_resources"})
_UNFOLLOWED_FUNCTIONS = frozenset({"import", "lookup", "epp", "inline_epp", "loadyaml"})
_OVERRIDE_KEYS = frozenset({CONFIGURATION_KEY, "configuration_options"})
_MAX_CONSTANT_LENGTH = 300
"""Constants can be built from each other, so without a limit, a small manifest could double one until memory ends."""
_OPENING, _CLOSING = frozenset("([{"), frozenset(")]}")

_WORD = r"\w++(?:-\w++)*+"
_INTERPOLATION = r'\$\{(?:[^{}"\n]|"[^"\n]{0,200}+"){0,200}+\}'
_INTERPOLATION_PATTERN = re.compile(_INTERPOLATION)
_VARIABLE_IN_STRING = re.compile(r"\$\{(\w+)\}|\$(\w+)")
_RUBY_COMMENT = re.compile(r"^[ \t]*#.*", re.MULTILINE)
_RUBY_CALL = re.compile(
    r"""\b(?:function_(?P<method>\w+)|call_function[\s(]++['":](?P<name>\w+)['"]?\s*+,)"""
    r"""[\s(\[]*+(?:['"](?P<argument>[^'"#\n]*+)['"][ \t]*+(?:[,\])}#\r\n]|-?%>|\Z))?"""
)


class _ManifestLexer(PuppetLexer):  # type: ignore[misc]
    """The Pygments lexer for Puppet, with fixes for inaccuracies that would hide lookups.

    In the original lexer, a variable extends to the next space, a string ends at an escaped quote, a quote in a regular
    expression starts a string, and ``::`` splits a name.

    In this lexer, an unterminated string or comment consumes the rest of the file, which keeps the running time linear.
    """

    tokens: ClassVar[dict[str, list[Any]]] = {
        "root": [
            (r"(?<=[\w)\]])[ \t]*+/(?!\*)", Operator),
            (r"\s+", Whitespace),
            (rf"(?:::)?(?=[a-zA-Z_]){_WORD}(?:::{_WORD})*+", Name),
            (r"\$(?:::)?\w++(?:::\w++)*+", Name.Variable),
            (r"'(?:\\[\s\S]|[^'\\])*+'", String.Single),
            (rf'"(?:\\[\s\S]|{_INTERPOLATION}|[^"\\])*+"', String.Double),
            (r"/\*[\s\S]*?\*/", Comment),
            (r"""(?:['"]|/\*)[\s\S]*""", Error.Unterminated),
            (r"/(?:\\.|[^/\\\n])*+/?", String.Regex),
            (r"==|=~", Operator),
            inherit,
        ]
    }


_LEXER = _ManifestLexer()


class _PuppetToken(NamedTuple):
    kind: Any
    text: str
    offset: int


_END = _PuppetToken(None, "", 0)


@dataclass
class FileReferences:
    """The lookups, definitions and references found in one file.

    Names are stored as written, so they may be relative or start with ``::``.

    Attributes:
        definitions: Maps each class defined in the file to its parameter names, and each defined type to None.
        problems: Maps a description of each construct that could not be analyzed to its line number.
    """

    calls: set[HieraCall] = field(default_factory=set)
    definitions: dict[str, frozenset[str] | None] = field(default_factory=dict)
    classes: set[str] = field(default_factory=set)
    resource_types: set[str] = field(default_factory=set)
    functions: set[str] = field(default_factory=set)
    templates: set[str] = field(default_factory=set)
    hiera_files: set[str] = field(default_factory=set)
    problems: dict[str, int] = field(default_factory=dict)

    def add_problem(self, problem: str, text: str, offset: int) -> None:
        """Record a problem at ``offset`` in the file's ``text``. Only its first occurrence is kept."""
        if problem not in self.problems:
            self.problems[problem] = text.count("\n", 0, offset) + 1


def parse_manifest(text: str) -> FileReferences:
    """Return the Hiera lookups, definitions and references to other code in a Puppet manifest."""
    return _ManifestParser(text).parse()


def parse_ruby(text: str) -> FileReferences:
    """Return the Hiera lookups and other references found in the Ruby source of a Puppet function."""
    return parse_template(_RUBY_COMMENT.sub("", text))


def parse_template(text: str) -> FileReferences:
    """Return the Hiera lookups and other references found in an ERB template."""
    references = FileReferences()
    _add_ruby_calls(references, text, 0, len(text))
    return references


def _add_ruby_calls(references: FileReferences, text: str, start: int, end: int) -> None:
    for match in _RUBY_CALL.finditer(text, start, end):
        function, argument = match["method"] or match["name"], match["argument"]
        if function in _LOOKUP_TYPES and argument:
            references.calls.add(HieraCall(argument, _LOOKUP_TYPES[function]))
        elif function in _LOOKUP_TYPES:
            references.add_problem("a key is computed", text, match.start())
        elif function == "template" and argument:
            references.templates.add(argument)
        elif function in _RESOURCE_FUNCTIONS and argument:
            references.resource_types.add(argument)
        elif function in _CLASS_FUNCTIONS and argument:
            references.classes.add(argument)
        else:
            references.functions.add(function)
    if (offset := text.find("Hiera.new", start, end)) >= 0:
        references.add_problem("Hiera is called directly", text, offset)


def _tokenize(text: str, start: int = 0) -> Iterator[_PuppetToken]:
    """Yield all tokens except whitespace and comments, followed by the tokens of calls interpolated in strings."""
    expressions: list[tuple[str, int]] = []
    for offset, kind, token_text in _LEXER.get_tokens_unprocessed(text):
        if kind is not Whitespace and kind is not Comment:
            yield _PuppetToken(kind, token_text, start + offset)
        if kind is String.Double and "(" in token_text:
            matches = _INTERPOLATION_PATTERN.finditer(token_text)
            expressions += [(match[0][1:], start + offset + match.start() + 1) for match in matches]
    for expression, offset in expressions:
        yield from _tokenize(expression, offset)


class _ManifestParser:
    """A partial Puppet parser that recognizes the relevant statements by their first tokens.

    The ``index`` argument of each method is a position in the token list.
    """

    def __init__(self, text: str) -> None:
        self._text = text
        self._tokens = list(_tokenize(text))
        self._references = FileReferences()
        self._constants: dict[str, str] = {}
        self._add_constants()
        self._outer_class = ""

    def parse(self) -> FileReferences:
        depth = 0
        for index, token in enumerate(self._tokens):
            if token.kind is Name:
                self._parse_word(index, is_nested=depth > 0)
            elif token.text in {"{", "}"}:
                depth += 1 if token.text == "{" else -1
            elif token.kind is Error.Unterminated:
                self._add_problem("a string or a comment does not end", index)
            elif token.kind is Name.Variable and token.text.lstrip("$:") == "astute_settings_yaml":
                self._add_problem("astute.yaml is read without Hiera", index)
            elif token.kind in String and "<%" in token.text:
                _add_ruby_calls(self._references, self._text, token.offset, token.offset + len(token.text))
            elif token.kind in {String.Single, String.Double}:
                self._references.hiera_files |= find_hiera_files(self._get_literal(index) or token.text)
        return self._references

    def _get(self, index: int) -> _PuppetToken:
        return self._tokens[index] if 0 <= index < len(self._tokens) else _END

    def _add_problem(self, problem: str, index: int) -> None:
        self._references.add_problem(problem, self._text, self._tokens[index].offset)

    def _add_constants(self) -> None:
        """Record the variables that are assigned exactly once, with a string that uses only earlier constants.

        Plugins use such variables for the names of their Hiera key and their Hiera file.
        """
        assignments = [
            (token.text[1:], index)
            for index, token in enumerate(self._tokens)
            if token.kind is Name.Variable and self._get(index + 1).text == "="
        ]
        counts = Counter(name for name, _ in assignments)
        for name, index in assignments:
            is_string = self._get(index + 2).kind in {String.Single, String.Double}
            is_parameter_default = self._get(index + 3).text in {",", ")"}
            if counts[name] == 1 and is_string and not is_parameter_default:
                value = self._get_literal(index + 2)
                if value is not None and "$" not in value and len(value) <= _MAX_CONSTANT_LENGTH:
                    self._constants[name] = value

    def _get_literal(self, index: int) -> str | None:
        """Return the value of a bare word, a string or a constant, or None if it is computed."""
        kind, text, _ = self._get(index)
        if self._get(index + 1).text in {"(", "[", "?"}:
            return None
        if kind is Name.Variable:
            return self._constants.get(text[1:])
        if kind is String.Double:
            text = _VARIABLE_IN_STRING.sub(lambda match: self._constants.get(match[1] or match[2], "$"), text)
            return None if "$" in text else text[1:-1]
        if kind is String.Single:
            return text[1:-1]
        return text if kind is Name else None

    def _parse_word(self, index: int, *, is_nested: bool) -> None:
        word, following = self._tokens[index].text, self._get(index + 1)
        if word in {"class", "define"} and following.kind is Name:
            self._parse_definition(index, is_nested=is_nested)
        elif self._get(index - 1).text in {"class", "define", "inherits"}:
            return
        elif word == "class" and following.text == "{":
            for title_index in self._find_titles(index + 1):
                self._add_names(self._references.classes, title_index, "a class name is computed")
        elif following.text == "{":
            if not word.lstrip(":")[0].isupper():
                self._references.resource_types.add(word)
        elif following.text in {"(", "["} or following.kind in {Name, Name.Variable, String.Single, String.Double}:
            self._parse_call(word, index)

    def _parse_definition(self, index: int, *, is_nested: bool) -> None:
        name = self._tokens[index + 1].text.removeprefix("::").lower()
        if not is_nested:
            self._outer_class = name
            self._constants["module_name"] = name.partition("::")[0]
        elif self._outer_class:
            name = f"{self._outer_class}::{name}"
        parameter_indexes = self._iter_children(index + 2) if self._get(index + 2).text == "(" else ()
        parameters = frozenset(
            self._tokens[child].text[1:]
            for child in parameter_indexes
            if self._tokens[child].kind is Name.Variable and self._get(child + 1).text in {"=", ",", ")"}
            if self._tokens[child - 1].kind not in Operator
        )
        self._references.definitions[name] = parameters if self._tokens[index].text == "class" else None

    def _parse_call(self, function: str, index: int) -> None:
        references = self._references
        argument_index = index + (2 if self._get(index + 1).text == "(" else 1)
        if function in _LOOKUP_TYPES:
            if self._get(index + 1).text == "(":
                self._parse_lookup(function, index)
        elif function in _CLASS_FUNCTIONS:
            self._add_names(references.classes, argument_index, "a class name is computed")
        elif function == "template":
            self._add_names(references.templates, argument_index, "a template's name is computed")
        elif function in _UNFOLLOWED_FUNCTIONS:
            self._add_problem(f"{function} is not followed", index)
        elif function not in _RESOURCE_FUNCTIONS:
            references.functions.add(function)
        elif (resource_type := self._get_literal(argument_index)) is None:
            self._add_problem("a resource type is computed", index)
        elif resource_type.lower() != "class":
            references.resource_types.add(resource_type.lstrip("@").lower())
        elif function == "ensure_resource" and (name := self._get_literal(argument_index + 2)):
            references.classes.add(name)
        else:
            self._add_problem("a class name is computed", index)

    def _parse_lookup(self, function: str, index: int) -> None:
        key = self._get_literal(index + 2)
        if key is None:
            self._add_problem("a key is computed", index)
            return
        if function == "hiera_include":
            self._add_problem("a class name is computed", index)
        call = HieraCall(key, _LOOKUP_TYPES[function])
        if key in _OVERRIDE_KEYS and not any(known_call.key == key for known_call in self._references.calls):
            self._references.calls.update(self._narrow_override_call(call, index))
        else:
            self._references.calls.add(call)

    def _narrow_override_call(self, call: HieraCall, index: int) -> list[HieraCall]:
        """Inspect how the result of a ``configuration`` lookup is used, to determine which subkeys are read."""
        texts = [token.text for token in self._tokens]
        if self._get(index - 1).text != "=":
            uses = [index]
        else:
            uses = [use for use, text in enumerate(texts) if text == texts[index - 2] and use != index - 2]
        # Fuel 9.0 selects specific resource types, as in $configuration['nova_config'].
        sub_keys = [self._get_literal(use + 2) if self._get(use + 1).text == "[" else None for use in uses]
        if sub_keys and all(sub_keys):
            return [HieraCall(call.key, call.lookup_type, sub_key) for sub_key in sub_keys]
        # Later releases pass the whole hash to override_resources, which by default only updates existing resources.
        is_passed_on = bool(uses) and all(
            self._get(use - 2).text in {"configuration", "options"} and self._get(use - 1).text == "=>" for use in uses
        )
        updates_only = is_passed_on and "override_resources" in texts and "create" not in texts
        return [HieraCall(call.key, call.lookup_type, updates_only=updates_only)]

    def _add_names(self, names: set[str], index: int, problem: str) -> None:
        """Add the literals of a comma-separated list, which may be in brackets."""
        index += self._get(index).text == "["
        while (name := self._get_literal(index)) is not None:
            names.add(name)
            if self._get(index + 1).text != "," or self._get(index + 2).text in _CLOSING:
                return
            index += 2
        self._add_problem(problem, min(index, len(self._tokens) - 1))

    def _find_titles(self, index: int) -> list[int]:
        """Return where the titles start in the resource body that opens at ``index``: ``{ 'a': ; 'b': }``."""
        separators = [index, *(child for child in self._iter_children(index) if self._tokens[child].text == ";")]
        return [separator + 1 for separator in separators if self._get(separator + 1).text != "}"]

    def _iter_children(self, index: int) -> Iterator[int]:
        """Yield the tokens that are directly inside the bracket that opens at ``index``."""
        depth = 0
        for child in range(index, len(self._tokens)):
            text = self._tokens[child].text
            depth += (text in _OPENING) - (text in _CLOSING)
            # A class or definition cannot start inside the brackets, so it indicates a missing closing bracket.
            if depth == 0 or (text in {"class", "define"} and self._get(child + 1).text != "=>"):
                return
            if depth == 1:
                yield child
