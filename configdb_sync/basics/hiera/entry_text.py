"""Edit the text of a YAML entry so that only the lines of the changed values differ.

An *entry* is a key with its value, or a list item. It is split into its children, and only the children that differ are
split further. A value that cannot be split, such as an alias or a collection in flow style, is replaced as a whole.

An edit can change the meaning of other lines, for example through an alias. The caller must therefore parse the
resulting file and check its values (see ``writer``).
"""

import re
from collections.abc import Iterable, Iterator, Sequence
from dataclasses import dataclass, replace
from difflib import SequenceMatcher
from itertools import count, islice, takewhile, zip_longest
from operator import eq
from typing import Any

from yaml.error import YAMLError

from configdb_sync.basics.common.jsonvalues import ABSENT, Json, dumps_canonical, is_json_equal
from configdb_sync.basics.hiera.builder import Value, parse_yaml
from configdb_sync.basics.hiera.dumper import (
    YamlStyle,
    dump_block,
    dump_flow,
    dump_item,
    dump_leaf,
    dump_literal,
    dump_nested,
)
from configdb_sync.basics.hiera.events import (
    ALIAS,
    MAPPING,
    MAPPING_END,
    SCALAR,
    SEQUENCE,
    SEQUENCE_END,
    ScalarCache,
    convert_key,
    iter_events,
    resolve_scalar_event,
)
from configdb_sync.basics.hiera.file_text import (
    NEWLINE,
    UnsupportedLayoutError,
    find_last_line_end,
    find_line_start,
    split_line_end,
    strip_newline,
)
from configdb_sync.basics.hiera.scalars import MERGE, RubyScalar, ScalarError
from configdb_sync.basics.hiera.type_marks import to_json

_GAP = re.compile(r"(?:[ \t\r\n]|#[^\r\n]*[\r\n])*")
_COLON = re.compile(r"[ \t]*:")
_COMMENT = re.compile(r"[ \t]+#[^\r\n]*")
_LITERAL_START = re.compile(r"\|[-+]?(?:[ \t][^\r\n]*)?(?:\r\n?|\n)(?P<indent> +)\S")


@dataclass(frozen=True, slots=True)
class _Entry:
    """A key with its value, or a list item.

    Attributes:
        text: The entry's lines, without the final newline. In ``- a: 1``, the text of ``a`` has a space for the dash.
        lead: The text since the previous entry: a newline, and any comments and blank lines.
        key: The key, or None for a list item.
    """

    text: str
    lead: str = ""
    key: str | RubyScalar | None = None


@dataclass(frozen=True, slots=True)
class _Layout:
    """The parts of an entry's text.

    Attributes:
        label: The text up to and including the colon or the dash.
        event: The value's first parser event, which has its position, anchor and style.
        value_end: The offset of the end of the value.
        head: The text before the first child's ``lead``.
        children: The entries of a block mapping or block list. Empty if the value cannot be split.
        is_compact: Whether the first child is on the line of the dash, as in ``- a: 1``.
    """

    text: str
    label: str
    event: Any
    value_end: int
    head: str = ""
    children: Sequence[_Entry] = ()
    is_compact: bool = False

    def has_children(self, event_type: type) -> bool:
        return bool(self.children) and type(self.event) is event_type

    def render(self, children: Iterable[_Entry]) -> str:
        """Return the entry's text with other children."""
        body = "".join(child.lead + child.text for child in children)
        return self.head + (body.lstrip(" \r\n") if self.is_compact else body)

    def split_lines(self, line_end: str) -> tuple[_Layout, list[_Entry]]:
        """Move the first newline of each ``lead`` to the text before it, so that a line keeps its line end.

        Returns the layout with the new head, and the children. The last child ends with ``line_end``.
        """
        ends, leads = zip(*(split_line_end(child.lead) for child in self.children), strict=True)
        children = zip(self.children, leads, [*ends[1:], line_end], strict=True)
        layout = self if self.is_compact else replace(self, head=self.head + ends[0])
        return layout, [_Entry(child.text + end, lead, child.key) for child, lead, end in children]


def edit_entry(text: str, old: Value, new: Value, style: YamlStyle) -> str:
    """Return the text of an entry with its value changed from ``old`` to ``new``.

    New keys follow the existing keys. A removed key or item takes the comment lines above it along. The text and the
    result include their final newline, and new lines end with the same characters.

    >>> edit_entry("user:   'nova'  # since 9.0\\n", "nova", "admin", YamlStyle())
    "user:   'admin'  # since 9.0\\n"

    Raises:
        UnsupportedLayoutError: The text does not start with a dash, or with a key and a colon.
    """
    if is_json_equal(old, new):
        return text
    style = replace(style, newline=text[len(strip_newline(text)) :] or "\n")
    layout = _split_entry(text.removesuffix(style.newline), style)
    try:
        if new and isinstance(new, dict) and isinstance(old, dict) and layout.has_children(MAPPING):
            lines, children = layout.split_lines(style.newline)
            return lines.render(_edit_keys(children, old, new, style))
        if new and isinstance(new, list) and isinstance(old, list) and layout.has_children(SEQUENCE):
            lines, children = layout.split_lines(style.newline)
            return lines.render(_edit_items(children, old, new, style))
    except UnsupportedLayoutError:
        pass  # A child cannot be edited, so this entry has the smallest value that can be replaced.
    return _replace_value(layout, new, style) + style.newline


def _edit_keys(children: Sequence[_Entry], old: Value, new: Value, style: YamlStyle) -> list[_Entry]:
    # In Ruby, the last definition of a key wins, whether it is a duplicate or comes from a merge key.
    last_children = {child.key: child for child in children}
    if MERGE in last_children and (last_children[MERGE] is not children[0] or old.keys() - new or "<<" in old):
        raise UnsupportedLayoutError
    edited = []
    for child in children:
        if child.key in new and child is last_children[child.key]:
            edited.append(replace(child, text=edit_entry(child.text, old.get(child.key), new[child.key], style)))
        elif child.key in new or child.key is MERGE:
            edited.append(child)
    column = _measure_indent(children[0].text)
    return edited + [
        _Entry(dump_block(key, value, style, column) + style.newline)
        for key, value in new.items()
        if key not in last_children and not is_json_equal(old.get(key, ABSENT), value)
    ]


def _edit_items(children: Sequence[_Entry], old: Value, new: Value, style: YamlStyle) -> list[_Entry]:
    if len(children) != len(old):
        raise UnsupportedLayoutError  # A later merge key hides this list.
    column = _measure_indent(children[0].text)
    quote = _get_quote(_split_entry(children[-1].text.rstrip("\r\n"), style).event)
    edited = []
    for old_index, item in zip(_match_items(old, new), new, strict=True):
        if old_index is None:
            edited.append(_Entry(dump_item(item, style, column, quote) + style.newline))
        else:
            child = children[old_index]
            edited.append(replace(child, text=edit_entry(child.text, old[old_index], item, style)))
    return edited


def _match_items(old: list[Value], new: list[Value]) -> list[int | None]:
    """Return, for each new item, the index of the old item that it keeps or replaces. None means an insertion."""
    old_texts, new_texts = ([dumps_canonical(to_json(item)[0]) for item in items] for items in (old, new))
    # The matcher starts with the longest run of equal items, which can misalign a list that begins with them.
    start = sum(takewhile(bool, map(eq, old_texts, new_texts, strict=False)))
    old_texts, new_texts = old_texts[start:], new_texts[start:]
    matcher = SequenceMatcher(None, old_texts, new_texts)
    ranges = [opcode[1:] for opcode in matcher.get_opcodes()]
    # If items repeat, the matcher can report a move where an item has only changed.
    if sum(map(eq, old_texts, new_texts, strict=False)) >= sum(match.size for match in matcher.get_matching_blocks()):
        ranges = [(0, len(old_texts), 0, len(new_texts))]
    return [*range(start)] + [
        None if old_index is None else start + old_index
        for old_start, old_end, new_start, new_end in ranges
        for old_index, new_index in zip_longest(range(old_start, old_end), range(new_start, new_end))
        if new_index is not None
    ]


def _replace_value(layout: _Layout, value: Value, style: YamlStyle) -> str:
    """Replace an entry's whole value. Keep its key, anchor and comment, and if possible its quoting."""
    text, label, event = layout.text, layout.label, layout.event
    start, column, quote = event.start_mark.index, _measure_indent(text), _get_quote(event)
    anchor = f" &{event.anchor}" if event.anchor and type(event) is not ALIAS else ""
    if _is_block_collection(event) or quote in {"|", ">"}:
        first_line, _ = split_line_end(text[len(label) :])
        match = None if layout.is_compact else _COMMENT.search(first_line)
    else:
        match = _COMMENT.match(text, layout.value_end) or _COMMENT.match(text, len(label))
    comment = match[0] if match else ""

    if value and isinstance(value, dict | list):
        if not label.endswith("-"):
            return label + anchor + comment + style.newline + dump_nested(value, style, column)
        item = dump_item(value, style, column)
        return label + anchor + comment + style.newline + item.replace("-", " ", 1) if anchor or comment else item
    spaces = text[len(label) : start]
    prefix = label + anchor + (spaces if spaces and not spaces.strip(" \t") else " ")
    if (literal := _LITERAL_START.match(text, start)) and (lines := dump_literal(value, len(literal["indent"]))):
        return style.newline.join([prefix + lines[0] + comment, *lines[1:]])
    return prefix + dump_leaf(value, quote) + comment


def _get_quote(event: Any) -> str:
    """Return the character that gives a scalar its style, or "" if it is plain. Other values count as quoted."""
    return (event.style or "") if type(event) is SCALAR else '"'


def restore_entry(text: str, saved_text: str, values: Sequence[Json], aliases: list[str], style: YamlStyle) -> str:
    """Restore the original text of the overridden values in an entry that another program has also edited.

    A value is overridden if it differs from its base value. Its text is restored only if the saved text still has that
    base value. All other lines remain as they are.

    Args:
        saved_text: The entry's text before the overrides and the other program's edits.
        values: The value of ``text``, the value of ``saved_text``, and the base value. Each may be ``ABSENT``.
        aliases: The aliases in the file before the overrides (``list_aliases``).
    """
    current_value, saved_value, base_value = values
    if text == saved_text or _measure_indent(text) != _measure_indent(saved_text):
        return text
    try:
        layout, saved = _split_entry(text, style), _split_entry(saved_text, style)
    except UnsupportedLayoutError:
        return text
    if layout.has_children(MAPPING) and saved.has_children(MAPPING) and all(isinstance(each, dict) for each in values):
        if saved.event.anchor in aliases and not layout.event.anchor:  # The anchor was moved to an alias.
            layout = replace(layout, head=f"{layout.label} &{saved.event.anchor}{layout.head[len(layout.label) :]}")
        return layout.render(_restore_keys(layout.children, saved.children, values, aliases, style))
    # An override nearby can replace an alias or a block scalar, although its own value does not change.
    was_replaced = not is_json_equal(current_value, base_value) or _count_fragile(saved_text) > _count_fragile(text)
    return saved_text if was_replaced and is_json_equal(saved_value, base_value) else text


def _restore_keys(
    children: Sequence[_Entry],
    saved_children: Sequence[_Entry],
    values: Sequence[Json],
    aliases: list[str],
    style: YamlStyle,
) -> list[_Entry]:
    current_values, saved_values, base_values = values
    last_children = {child.key: child for child in children}
    saved_texts = {child.key: child.text for child in saved_children}

    # A key that an override removed returns to its place after the nearest key that is still there.
    removed_after: dict[object, list[_Entry]] = {}
    previous_key = None
    for child in saved_children:
        if child.key in last_children:
            previous_key = child.key
        elif str(child.key) in base_values:
            removed_after.setdefault(previous_key, []).append(child)

    restored = removed_after.pop(None, [])
    for child in children:
        name = str(child.key)
        saved_value, base_value = saved_values.get(name, ABSENT), base_values.get(name, ABSENT)
        if child.key in saved_texts and child is last_children[child.key]:
            child_values = current_values.get(name, ABSENT), saved_value, base_value
            text = restore_entry(child.text, saved_texts[child.key], child_values, aliases, style)
            restored.append(replace(child, text=text))
        elif child.key in saved_texts or child.key is MERGE or not is_json_equal(saved_value, base_value):
            restored.append(child)
        else:
            # An override added this key, so any comment above it is someone else's.
            restored.append(_Entry("", strip_newline(child.lead)))
        restored += removed_after.pop(child.key, [])
    return restored


def list_aliases(text: str) -> list[str]:
    """Return the names that the aliases in a valid YAML text refer to."""
    return [event.anchor for event in iter_events(text) if type(event) is ALIAS] if "*" in text else []


def _count_fragile(text: str) -> int:
    """Count the values that depend on other lines. The blank lines after a block scalar can be a part of it."""
    return sum(type(event) is ALIAS or _get_quote(event) in {"|", ">"} for event in iter_events(text))


def move_changed_anchors(old_text: str, new_text: str) -> str:
    """Return ``new_text`` with each edited or removed anchor moved to its first alias, so aliases keep their values.

    The old value is written on the line of that alias. The other aliases do not change, however many there are:

    >>> print(move_changed_anchors("a: &x [1]\\nb: *x\\nc: *x", "a: &x [2]\\nb: *x\\nc: *x"))
    a: [2]
    b: &x [1]
    c: *x

    ``old_text`` must be valid, and neither text may start with a byte order mark. A ``new_text`` with a syntax error is
    returned unchanged.
    """
    old_anchors = parse_yaml(old_text, ScalarCache()).anchors
    old_definitions = {definition for _, definition in _list_anchors_and_aliases(old_text)}
    try:
        events = _list_anchors_and_aliases(new_text)
    except YAMLError:
        return new_text
    intact_names, edited_offsets, replacements = set(), {}, []
    for event, definition in events:
        name, start = event.anchor, event.start_mark.index
        if type(event) is not ALIAS and definition in old_definitions:
            intact_names.add(name)
        elif type(event) is not ALIAS:
            intact_names.discard(name)
            edited_offsets[name] = new_text.index(f"&{name}", start)
        elif name not in intact_names and name in old_anchors:
            intact_names.add(name)
            replacements.append((start, event.end_mark.index, f"&{name} {dump_flow(old_anchors[name].value)}"))
            if offset := edited_offsets.pop(name, None):
                # PyYAML rejects a file that defines an anchor twice.
                has_space = new_text[offset - 1] == " "
                replacements.append((offset - has_space, offset + len(f"&{name}"), ""))
    for start, end, replacement in sorted(replacements, reverse=True):
        new_text = new_text[:start] + replacement + new_text[end:]
    return new_text


def _list_anchors_and_aliases(text: str) -> list[tuple[Any, str]]:
    """Return the first event and the text of each alias, and of each value that has an anchor."""
    events = list(iter_events(text))
    return [
        (event, text[event.start_mark.index : _skip_node(event, map(events.__getitem__, count(index + 1)))])
        for index, event in enumerate(events)
        if getattr(event, "anchor", None)
    ]


def _split_entry(text: str, style: YamlStyle) -> _Layout:
    """Locate an entry's value and its children. Raises ``UnsupportedLayoutError``."""
    try:
        events = islice(iter_events(text), 2, None)  # Skip the start of the stream and of the document.
        label_end = _measure_indent(text) + 1
        if type(next(events)) is MAPPING:
            if (colon := _COLON.match(text, next(events).end_mark.index)) is None:
                raise UnsupportedLayoutError
            label_end = colon.end()
        event = next(events)
        nodes = list(_iter_child_nodes(events)) if _is_block_collection(event) else []
        layout = _Layout(text, text[:label_end], event, nodes[-1][1] if nodes else _skip_node(event, events))
    except YAMLError:
        raise UnsupportedLayoutError from None
    try:
        return _add_children(layout, nodes, style) if nodes else layout
    except UnsupportedLayoutError, ScalarError:
        return layout


def _add_children(layout: _Layout, nodes: list[tuple[Any, int]], style: YamlStyle) -> _Layout:
    """Return the layout of a block collection with its children. Raises ``UnsupportedLayoutError``."""
    text, scalar_cache = layout.text, ScalarCache()
    is_mapping = type(layout.event) is MAPPING
    first_start = layout.event.end_mark.index  # The start event ends at the first key or dash.
    first_newline = NEWLINE.search(text, 0, first_start)
    head_end = first_newline.start() if first_newline else first_start

    children: list[_Entry] = []
    offset = head_end
    for index in range(0, len(nodes), 2 if is_mapping else 1):
        start = gap.end() if (gap := _GAP.match(text, offset)) else offset
        event, value_end = nodes[index]
        key = None
        if is_mapping and type(event) is SCALAR and event.start_mark.index == start:
            key = convert_key(resolve_scalar_event(event, scalar_cache))
            _, value_end = nodes[index + 1]
        elif is_mapping or not text.startswith("-", start):
            raise UnsupportedLayoutError  # For example, the key is explicit (``? key``) or an alias.
        line_start = find_line_start(text, start)
        end = find_last_line_end(text, start, value_end, len(text))
        lead = text[offset:line_start] or style.newline
        children.append(_Entry(" " * (start - line_start) + text[start:end], lead, key))
        offset = end
    return replace(layout, head=text[:head_end], children=children, is_compact=not first_newline)


def _iter_child_nodes(events: Iterator[Any]) -> Iterator[tuple[Any, int]]:
    """Yield the first event and the end offset of each key, value or item of the collection that has just started."""
    for event in events:
        if type(event) is MAPPING_END or type(event) is SEQUENCE_END:
            return
        yield event, _skip_node(event, events)


def _skip_node(first_event: Any, events: Iterator[Any]) -> int:
    """Consume the remaining events of a key or value, and return the offset of its end."""
    event = last_event = first_event
    flow_styles = []
    while True:
        event_type = type(event)
        if event_type is MAPPING or event_type is SEQUENCE:
            flow_styles.append(event.flow_style)
        elif event_type is SCALAR or event_type is ALIAS or flow_styles.pop():
            last_event = event  # The end event of a block collection is ignored, because it is at the next token.
        if not flow_styles:
            return int(last_event.end_mark.index)
        event = next(events)


def _is_block_collection(event: Any) -> bool:
    return type(event) in {MAPPING, SEQUENCE} and not event.flow_style


def _measure_indent(text: str) -> int:
    return len(text) - len(text.lstrip(" "))
