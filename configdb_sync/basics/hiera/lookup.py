"""Hiera lookups: layer order, merge strategies, dotted keys and interpolation.

Lookups behave like Puppet's ``lookup`` function. For a dotted key such as ``rabbit.user``, the root key (``rabbit``) is
looked up and merged first. The rest of the key (``user``) is then read from the merged value.

The ``deep`` merge strategy corresponds to Hiera 3's ``hiera_hash`` function with ``merge_behavior: deeper``, which is
the setting in Fuel's ``hiera.yaml``.

Expressions are evaluated as the given ``HieraVersion`` does. Hiera 1 and 2 take any expression that they do not know
for the name of a variable, so the expression becomes empty.
"""

import re
from collections.abc import Callable, Iterator, Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass, field
from enum import IntEnum, StrEnum

from configdb_sync.basics.common.jsonvalues import ABSENT, Document, Json, JsonOrAbsent, dumps_canonical
from configdb_sync.basics.hiera import ruby_text
from configdb_sync.basics.hiera.keys import split_key

type LookupKey = tuple[str | int, ...]
"""The segments of a dotted key. The first is a string; a later integer is a list index."""

type Transform = Callable[[Sequence[str], Json], Json]
"""Given a key and its value, returns the value to use instead."""

_INDEX = re.compile(r"[+-]?[0-9]{1,9}", re.ASCII)
_EXPRESSION = re.compile(r"%\{([^}]*)\}")
_METHOD = re.compile(r"""(?P<name>\w+)\((?P<argument>"[^"]+"|'[^']+')\)""", re.ASCII)
_EMPTY_EXPRESSIONS = frozenset({"", "::", '""', "''", '"::"', "'::'"})
_VARIABLE = re.compile(r"[\w:-]+", re.ASCII)
_MAYBE_TYPED = re.compile(rf"{ruby_text.SYMBOL.pattern}|\d{{4}}-\d\d-\d\d(?:[T ]\d\d:.*)?", re.ASCII)
_TYPE_DOUBT = "an interpolated value may be a Ruby Symbol, date or integer key, which ConfigDB stores as a string"
_MAX_INTERPOLATION_DEPTH = 50
# Thirty keys that each interpolate the next one twice would otherwise expand to a billion copies.
_MAX_EXPRESSIONS = 10_000
_MAX_INTERPOLATED_VALUES = 500_000
_MAX_INTERPOLATED_CHARACTERS = 16 << 20


class HieraVersion(IntEnum):
    """The version of a node's Hiera. ``UNKNOWN`` interpolates like Hiera 3 and 5."""

    V1 = 1
    V2 = 2
    UNKNOWN = 3
    V5 = 5


_OLD_METHODS = {
    version: re.compile(rf"""%\{{({names})\(['"]([^"']*)["']\)\}}""")
    for version, names in ((HieraVersion.V1, "scope|hiera"), (HieraVersion.V2, "scope|hiera|literal|alias"))
}


class MergeStrategy(StrEnum):
    """A merge strategy, named as in Puppet."""

    FIRST = "first"
    UNIQUE = "unique"
    HASH = "hash"
    DEEP = "deep"

    @property
    def label(self) -> str:
        """The name of the strategy in messages, such as ``deep merge``."""
        return "first match" if self is MergeStrategy.FIRST else f"{self} merge"


class HieraLookupError(ValueError):
    """Raised for a lookup that would also fail in Hiera.

    The cause is a malformed key, values that cannot be merged, or an interpolation that expands without limit.

    The message never includes the text of a ``%{...}`` expression, because a password may contain ``%{`` by chance.
    """


@dataclass(frozen=True)
class Layer:
    """One document of the hierarchy. ``name`` identifies it in error messages."""

    name: str
    document: Document = field(repr=False)


@dataclass(frozen=True)
class HieraResult:
    """The result of a lookup in a list of documents (layers).

    Attributes:
        layers: The indexes of all layers that contain the top-level key. With ``MergeStrategy.FIRST``, only the first
            of these layers supplies the value.
        unknown_variables: The variables that were not in the scope, and were interpolated as empty strings.
        search_depths: Maps each top-level key to the index of the layer at which the search for it stopped. If the
            search did not stop early, the value is the number of layers. Besides the requested key, the mapping
            includes keys that were looked up for expressions such as ``%{hiera('x')}``.
        doubts: The reasons why the node may evaluate an expression differently.
        has_expressions: Whether any ``%{...}`` was evaluated.
        has_unsupported_expression: Whether an expression has a form that this version of Hiera cannot evaluate.
    """

    exists: bool
    value: Json = field(repr=False)
    layers: tuple[int, ...]
    unknown_variables: frozenset[str] = frozenset()
    search_depths: Mapping[str, int] = field(default_factory=dict, repr=False)
    doubts: tuple[str, ...] = ()
    has_expressions: bool = False
    has_unsupported_expression: bool = False


def parse_key(text: str) -> LookupKey:
    """Split a dotted key into segments.

    A quoted segment may contain dots, as in ``"a.b".c``. Raises ``HieraLookupError``.
    """
    try:
        (root, _), *segments = split_key(text)
    except ValueError as error:
        raise HieraLookupError(
            f'{error}: separate nested keys with dots (a.b), and quote a key that contains a dot ("a.b")'
        ) from None
    return (root, *(name if is_quoted or not _INDEX.fullmatch(name) else int(name) for name, is_quoted in segments))


def lookup(
    key: LookupKey,
    layers: Sequence[Layer],
    merge: MergeStrategy = MergeStrategy.FIRST,
    scope: Mapping[str, Json] | None = None,
    transform: Transform | None = None,
    *,
    hiera_version: HieraVersion = HieraVersion.V5,
) -> HieraResult:
    """Look up ``key`` in ``layers``, which are ordered highest priority first.

    Args:
        scope: The variables for interpolation, without the ``::`` prefix.
        transform: A function to apply to each value that is interpolated from another key.

    Raises:
        HieraLookupError: The values cannot be merged or interpolated, or a nested key cannot be looked up.
    """
    return _LookupContext(layers, scope or {}, hiera_version, transform).look_up(key, merge)


def interpolate(value: Json, layers: Sequence[Layer], scope: Mapping[str, Json], version: HieraVersion) -> HieraResult:
    """Evaluate the ``%{...}`` expressions in a value. Raises ``HieraLookupError``."""
    context = _LookupContext(layers, scope, version)
    return context.build_result(context.interpolate(value))


def split_template(text: str, scope: Mapping[str, Json], version: HieraVersion = HieraVersion.V5) -> list[str]:
    """Fill in the variables from ``scope``, and split the text at the ``%{...}`` expressions that remain.

    The result alternates between literal text and unresolved expressions. For example, if ``x`` is not in ``scope``,
    ``a/%{x}/b`` becomes ``["a/", "%{x}", "/b"]``.
    """
    parts, previous_end = [""], 0
    for match in iter_expressions(text):
        parts[-1] += text[previous_end : match.start()]
        previous_end = match.end()
        context = _LookupContext((), scope, version)
        with suppress(HieraLookupError):
            value = context.interpolate(match[0])
            if not context.unknown_variables and not context.search_depths:
                parts[-1] += ruby_text.to_string(value)
                continue
        parts += [match[0], ""]
    parts[-1] += text[previous_end:]
    return parts


def iter_expressions(text: str) -> Iterator[re.Match[str]]:
    """Yield the ``%{...}`` expressions in a text. Group 1 is the text between the braces."""
    # Each `%{` after the last brace would be scanned to the end of the text, which takes quadratic time.
    return _EXPRESSION.finditer(text, 0, text.rfind("}") + 1)


class _LookupContext:
    def __init__(
        self,
        layers: Sequence[Layer],
        scope: Mapping[str, Json],
        version: HieraVersion,
        transform: Transform | None = None,
    ) -> None:
        self._transform = transform
        self._layers = layers
        self._scope = scope
        self._version = version
        self._depth = self._expression_count = self._value_count = self._character_count = 0
        self._open_expressions: list[str] = []
        self._doubts: set[str] = set()
        self._has_unsupported_expression = False
        self.unknown_variables: set[str] = set()
        self.search_depths: dict[str, int] = {}

    def look_up(self, key: LookupKey, merge: MergeStrategy) -> HieraResult:
        root_key = str(key[0])
        layer_indexes = [index for index, layer in enumerate(self._layers) if root_key in layer.document]
        search_depth = layer_indexes[0] if layer_indexes and merge is MergeStrategy.FIRST else len(self._layers)
        self.search_depths.setdefault(root_key, search_depth)
        if not layer_indexes:
            return HieraResult(False, None, (), search_depths=self.search_depths)
        layers = [
            self._layers[index] for index in (layer_indexes[:1] if merge is MergeStrategy.FIRST else layer_indexes)
        ]
        named_values = [(layer.name, self.interpolate(layer.document[root_key])) for layer in layers]
        value = _merge_values(root_key, named_values, merge)
        is_single_list = merge is MergeStrategy.UNIQUE and len(layers) == 1
        if is_single_list and self._version is HieraVersion.V5 and value != _flatten(named_values[0][1]):
            self._doubts.add("Hiera 5 may keep the list's duplicates, depending on how hiera.yaml groups its paths")
        return self.build_result(_get_nested_value(key[1:], value), layer_indexes)

    def build_result(self, value: JsonOrAbsent, layer_indexes: Sequence[int] = ()) -> HieraResult:
        return HieraResult(
            value is not ABSENT,
            None if value is ABSENT else value,
            tuple(layer_indexes),
            frozenset(self.unknown_variables),
            self.search_depths,
            tuple(sorted(self._doubts)),
            self._expression_count > 0,
            self._has_unsupported_expression,
        )

    def interpolate(self, value: Json) -> Json:
        if self._depth:
            self._count_interpolated_value(value)
        if isinstance(value, str):
            return self._interpolate_string(value) if "%{" in value else value
        if isinstance(value, list):
            return [self.interpolate(item) for item in value]
        if isinstance(value, dict):
            return {ruby_text.to_string(self.interpolate(key)): self.interpolate(item) for key, item in value.items()}
        return value

    def _count_interpolated_value(self, value: Json) -> None:
        """Count a value that an expression inserts, and raise ``HieraLookupError`` if the result grows too large."""
        self._value_count += 1
        self._character_count += len(value) if isinstance(value, str) else 0
        if self._value_count > _MAX_INTERPOLATED_VALUES or self._character_count > _MAX_INTERPOLATED_CHARACTERS:
            raise HieraLookupError("the interpolations in the value expand to too much data")

    def _interpolate_string(self, text: str) -> Json:
        if self._depth > _MAX_INTERPOLATION_DEPTH:
            raise HieraLookupError("an interpolation in the value is recursive")
        if not self._depth:
            self._open_expressions.clear()
        self._depth += 1
        try:
            return self._substitute_expressions(text)
        finally:
            self._depth -= 1

    def _substitute_expressions(self, text: str) -> Json:
        """Expand each ``%{...}`` expression. The result is a string, unless the input is a single ``alias()`` call."""
        output_parts, previous_end = [], 0
        is_old = self._version in _OLD_METHODS
        # Hiera 2 decides by the first function in the text whether all of its expressions are aliases.
        old_method = _OLD_METHODS[self._version].search(text) if is_old else None
        for match in iter_expressions(text):
            if is_old:
                value = self._resolve_old_expression(match[0])
                is_alias = old_method is not None and old_method[1] == "alias" and not isinstance(value, str)
            else:
                value, is_alias = self._resolve_expression(match[1].strip())
            if is_alias:
                if match[0] != text:
                    raise HieraLookupError("alias() must be the entire value")
                return value
            output_parts += [text[previous_end : match.start()], ruby_text.to_string(self._convert_symbols(value))]
            previous_end = match.end()
        return "".join(output_parts) + text[previous_end:]

    def _count_expression(self) -> None:
        self._expression_count += 1
        if self._expression_count > _MAX_EXPRESSIONS:
            raise HieraLookupError(f"the value needs more than {_MAX_EXPRESSIONS} interpolations")

    def _convert_symbols(self, value: Json) -> Json:
        """Return a value as Hiera passes it on. Before Hiera 5, a Symbol becomes nil unless it is a key."""
        if isinstance(value, list):
            return [self._convert_symbols(item) for item in value]
        if isinstance(value, dict):
            if any(_INDEX.fullmatch(key) or _MAYBE_TYPED.fullmatch(key) for key in value):
                self._doubts.add(_TYPE_DOUBT)
            return {key: self._convert_symbols(item) for key, item in value.items()}
        if isinstance(value, str) and _MAYBE_TYPED.fullmatch(value):
            self._doubts.add(_TYPE_DOUBT)
            if self._version is not HieraVersion.V5 and ruby_text.SYMBOL.fullmatch(value):
                return None
        return value

    def _resolve_expression(self, expression: str) -> tuple[Json, bool]:
        """Return the value of the variable or function call in a ``%{...}``, and whether it is an alias."""
        self._count_expression()
        if expression in _EMPTY_EXPRESSIONS:
            return "", False
        method = _METHOD.fullmatch(expression)
        name, argument = (method["name"], method["argument"][1:-1]) if method else ("scope", expression)
        if name == "literal":
            return argument, False
        if name == "scope":
            return self.interpolate(self._get_variable(_parse_interpolated_key(argument))), False
        if name not in {"hiera", "lookup", "alias"}:
            raise HieraLookupError("the value calls a function that is not a Hiera interpolation function")
        value = self._look_up_first_match(_parse_interpolated_key(argument))
        return (value, True) if name == "alias" else (self.interpolate(value), False)

    def _resolve_old_expression(self, text: Json) -> Json:
        """Evaluate the first ``%{...}`` as Hiera 1 or 2, and then the first one in its result. Other text is lost."""
        if not isinstance(text, str) or (match := next(iter_expressions(text), None)) is None:
            return text
        self._count_expression()
        if match[1] in self._open_expressions or len(self._open_expressions) > _MAX_INTERPOLATION_DEPTH:
            raise HieraLookupError("an interpolation in the value is recursive, or repeats a literal() in Hiera 2")
        self._open_expressions.append(match[1])
        method = _OLD_METHODS[self._version].search(text)
        name, argument = method.groups() if method else ("scope", match[1])
        if name == "literal":
            return argument  # Hiera 2 leaves the expression open, and takes a second one for a recursion.
        value = self._resolve_old_expression(self._resolve_old_name(argument, is_variable=name == "scope"))
        self._open_expressions.pop()
        return value

    def _resolve_old_name(self, name: str, *, is_variable: bool) -> Json:
        root, *names = name.split(".") if self._version is HieraVersion.V2 else [name]
        key = (root, *(int(segment) if _INDEX.fullmatch(segment) else segment for segment in names))
        if not is_variable:
            value = self._look_up_first_match(key)
            self._has_unsupported_expression |= value is None and "." in root
            return value
        if _VARIABLE.fullmatch(root) and root != "::":
            return self._get_variable(key)
        if not name and self._version is HieraVersion.V2:
            self._doubts.add("Hiera 2 replaces an empty %{} with a description of Puppet's scope")
            self._has_unsupported_expression = True
        self._has_unsupported_expression |= name.strip() not in _EMPTY_EXPRESSIONS
        return None

    def _look_up_first_match(self, key: LookupKey) -> Json:
        value = self.look_up(key, MergeStrategy.FIRST).value
        return value if self._transform is None else self._transform([*map(str, key)], value)

    def _get_variable(self, key: LookupKey) -> Json:
        root = str(key[0]).removeprefix("::")
        value = _get_nested_value((root, *key[1:]), dict(self._scope))
        if value is ABSENT:
            self.unknown_variables.add(".".join([root, *map(str, key[1:])]) if root in self._scope else root)
            return None
        return value


def _parse_interpolated_key(text: str) -> LookupKey:
    with suppress(HieraLookupError):
        return parse_key(text)
    raise HieraLookupError("an interpolation in the value has a malformed key")


def _get_nested_value(key: LookupKey, value: Json) -> JsonOrAbsent:
    """Return the nested value at ``key``, or ``ABSENT``."""
    for segment in key:
        if value is None:
            return ABSENT
        if isinstance(segment, int) and isinstance(value, list):
            if not 0 <= segment < len(value):
                return ABSENT
        elif not isinstance(value, dict):
            raise HieraLookupError("cannot look up a nested key in a value that is not a mapping")
        elif segment not in value:
            return ABSENT
        value = value[segment]
    return value


def _merge_values(root_key: str, named_values: Sequence[tuple[str, Json]], merge: MergeStrategy) -> Json:
    """Merge the ``(layer name, value)`` pairs of the key ``root_key``, which are ordered highest priority first.

    A first match has only one pair.
    """
    merged_name, first_value = named_values[0]
    merged_value = _merge_unique(first_value, []) if merge is MergeStrategy.UNIQUE else first_value
    for other_name, other_value in named_values[1:]:
        for layer_name, value in ((merged_name, merged_value), (other_name, other_value)):
            if merge is MergeStrategy.HASH and not isinstance(value, dict):
                raise HieraLookupError(f"{root_key!r} in {layer_name} is not a mapping, which a hash merge requires")
            if merge is MergeStrategy.UNIQUE and isinstance(value, dict | None):
                raise HieraLookupError(f"a unique merge requires {root_key!r} in {layer_name} to be a list or scalar")
        merged_value, merged_name = _MERGE_FUNCTIONS[merge](merged_value, other_value), other_name
    return merged_value


def _flatten(value: Json) -> list[Json]:
    if not isinstance(value, list):
        return [value]
    return [inner for item in value for inner in _flatten(item)]


def _concatenate_unique(*lists: list[Json]) -> list[Json]:
    unique_items: dict[str, Json] = {}
    for items in lists:
        for item in items:
            unique_items.setdefault(dumps_canonical(item), item)
    return list(unique_items.values())


def _merge_unique(upper: Json, lower: Json) -> Json:
    return _concatenate_unique(_flatten(upper), _flatten(lower))


def _merge_hash(upper: Json, lower: Json) -> Json:
    return {**lower, **upper}


def deep_merge(upper: Json, lower: Json) -> Json:
    """Merge ``upper`` over ``lower`` like Ruby's deep_merge gem, including its quirks.

    Lists are concatenated and deduplicated. A nested list is deduplicated even if it exists only in ``upper``. An empty
    mapping in ``upper`` does not replace the value in ``lower``.
    """
    if upper is None:
        return lower
    if lower is None or lower is False:
        return upper
    if isinstance(upper, dict):
        if not upper:
            return lower
        keys = iter(upper)
        if isinstance(lower, dict):
            merged_value = dict(lower)
        else:
            # When the gem processes the first key, it replaces the non-mapping value with all of `upper`. It then
            # merges each remaining value with itself.
            merged_value = dict(upper)
            next(keys)
        for key in keys:
            lower_value = merged_value.get(key)
            merged_value[key] = deep_merge(
                upper[key], upper[key] if lower_value is None or lower_value is False else lower_value
            )
        return merged_value
    if isinstance(upper, list) and isinstance(lower, list):
        return _concatenate_unique(lower, upper)
    return upper


_MERGE_FUNCTIONS: Mapping[MergeStrategy, Callable[[Json, Json], Json]] = {
    MergeStrategy.UNIQUE: _merge_unique,
    MergeStrategy.HASH: _merge_hash,
    MergeStrategy.DEEP: deep_merge,
}
