"""Follow the overrides that another plugin has copied into its own file (F8). No I/O.

Suppose that a rule sets ``storage.size`` to ``big``, and a node is added. A plugin's task there looks up ``storage``
and writes it to ``plugins/example.yaml``. That file never had another value, so ``big`` looks like its own. Running the
task again after the rule has ended does not help, because its lookup finds its own file first.

So the node's ledger notes each value that appears in a plugin's file while we have written the same one to another
file, the *input*. When the input changes, the copy follows it if the plugin took the whole block. A single equal value
may be a coincidence, so it stays in the file as one of unknown origin. So does any copy in an operator's file, such as
``override/common``, because it may be there to make the override permanent.
"""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from dataclasses import replace

from configdb_sync.basics.common.jsonvalues import ABSENT, Document, JsonOrAbsent, is_json_equal
from configdb_sync.basics.hiera.keys import KeyPath
from configdb_sync.basics.hiera.layers import is_caller_specific
from configdb_sync.core.inventory.keys import get_value, is_prefix
from configdb_sync.core.overrides.ledger import PluginCopy, compute_digest
from configdb_sync.core.overrides.node_data import Documents
from configdb_sync.core.overrides.rendering import Rendering
from configdb_sync.core.overrides.service_options import PRESENT, is_ensure_key
from configdb_sync.core.sync.attribute.base_values import NodeValues, compute_values_digest
from configdb_sync.core.sync.attribute.overridden_leaves import iter_written_leaves, replace_leaves
from configdb_sync.core.sync.options import Accept
from configdb_sync.infrastructure.store.records import OverriddenKey


def is_plugin_file(data_source: str) -> bool:
    """Return whether a data source is one that the tasks of plugins write."""
    return data_source.startswith("plugins/") or data_source == "override/plugins"


def is_operator_file(data_source: str) -> bool:
    """Return whether a data source is one that Fuel leaves to operators. Some plugins write there too."""
    is_deployed = data_source.startswith(("override/configuration", "override/plugins"))
    return data_source.startswith("override/") and not is_deployed


def may_have_copies(data_source: str) -> bool:
    """Return whether a data source is written by someone other than Fuel, who may have looked up an override."""
    return is_plugin_file(data_source) or is_operator_file(data_source) or is_caller_specific(data_source)


def follow_copies(
    documents: Mapping[str, NodeValues], stored_values: Documents, rendering: Rendering, accept: Accept
) -> tuple[frozenset[PluginCopy], dict[str, NodeValues]]:
    """Return the copies for the node's ledger, and the documents whose own values change because an input has.

    Args:
        documents: The documents that this run has read, by data source.
        stored_values: ConfigDB's values of those documents that differ from them.
        rendering: The rules, rendered on ``documents``.
        accept: Settles the copies that may be a coincidence.
    """
    own_values = {
        **rendering.data.values,
        **{name: item.values_in_file for name, item in documents.items()},
    }
    # A value that several inputs have is followed only once. Sorting makes the base file's entry the last one.
    new_copies = sorted(_find_new_copies(documents, stored_values), reverse=True)
    current_copies = {
        (copy.data_source, copy.key): copy
        for copy in (*new_copies, *sorted(rendering.data.ledger.plugin_copies))
        if _has_value(copy, own_values, copy.data_source)
        and not _has_value(copy, own_values, copy.input_source)  # Otherwise it is Fuel's own value by now.
        and (_is_certain(copy) or accept is not Accept.NODE)
    }
    # A corrected copy stays listed until the next run, in case this one is killed before it writes the file.
    ledger_copies = set(current_copies.values())
    corrected: dict[str, NodeValues] = {}
    for copy in current_copies.values():
        if copy.data_source not in documents or not _is_outdated(copy, rendering):
            continue
        value = get_value(rendering.effective, (copy.input_source, *copy.key))
        document = corrected.get(copy.data_source, documents[copy.data_source])
        is_certain = _is_certain(copy) or accept is Accept.CONFIGDB
        corrected[copy.data_source] = _replace_copy(document, copy, value, is_certain=is_certain)
        ledger_copies.add(copy._replace(digest=compute_digest(value)))  # The new value may be an override too.
    return frozenset(ledger_copies), corrected


def _find_new_copies(documents: Mapping[str, NodeValues], stored_values: Documents) -> Iterator[PluginCopy]:
    """Yield the values that are new in a file, and that earlier runs wrote to the same key of another file.

    For example, a run has written ``storage.pg_num: 256`` to ``astute.yaml``. A plugin's task then saves
    ``hiera('storage')`` in its own file, which had 128 or no such key. That 256 is a copy, and must end with the rule.
    Had the plugin's file said 256 all along, the value would be the plugin's own.
    """
    inputs = [
        (name, key, state)
        for name, own in documents.items()
        if own.source.record is not None
        for key, state in own.source.record.overridden.items()
    ]
    for name in filter(may_have_copies, stored_values):
        before, after = stored_values[name], documents[name].values_in_file
        for input_source, key, state in inputs:
            if input_source == name or key not in after:
                continue
            is_whole_block = _is_copy_of_block(after[key], state)
            for leaf in iter_written_leaves(key, state):
                value = get_value(after, leaf.path)
                if value == PRESENT and is_ensure_key(leaf.path) and not _has_written_option(after, leaf.path, state):
                    continue  # Anyone who gives the option a value of their own may write that too.
                is_new = key not in before or not is_json_equal(get_value(before, leaf.path), value)
                # Plugins often write a part of a block, so a missing key means something only in a whole one.
                if is_new and is_json_equal(value, leaf.file_value) and (is_whole_block or value is not ABSENT):
                    yield PluginCopy(name, leaf.path, input_source, compute_digest(value), is_whole_block)


def _has_written_option(document: Document, ensure_key: KeyPath, state: OverriddenKey) -> bool:
    """Return whether the service option of an ``ensure`` has a value that we wrote."""
    key = (*ensure_key[:-1], "value")
    return any(is_json_equal(get_value(document, key), get_value(block, key[1:])) for block in state.written_values)


def _is_certain(copy: PluginCopy) -> bool:
    """Return whether a copy may follow its input without asking the operator."""
    return copy.is_whole_block and is_plugin_file(copy.data_source)


def _is_copy_of_block(block: JsonOrAbsent, state: OverriddenKey) -> bool:
    """Return whether a block has everything that we wrote to one of Fuel's mappings. It may have further keys."""
    if not isinstance(block, dict) or not isinstance(state.node_value, dict):
        return False
    return any(
        all(is_json_equal(block.get(key, ABSENT), value) for key, value in written_block.items())
        for written_block in state.written_values
        if isinstance(written_block, dict) and written_block
    )


def _has_value(copy: PluginCopy, documents: Documents, data_source: str) -> bool:
    """Return whether a data source has the copied value. A removed key counts only while its block exists."""
    document = documents.get(data_source, {})
    return copy.key[0] in document and compute_digest(get_value(document, copy.key)) == copy.digest


def _is_outdated(copy: PluginCopy, rendering: Rendering) -> bool:
    """Return whether neither the input nor an override of the plugin's file still has the copied value."""
    is_overridden = any(is_prefix(key, copy.key) for key in rendering.list_overridden_keys(copy.data_source))
    # The rule of an added key moves to the plugin's file once that has the key. Then there is no input to follow.
    has_rule_moved = copy.key[0] not in rendering.effective.get(copy.input_source, {})
    if is_overridden and (has_rule_moved or _has_value(copy, rendering.effective, copy.data_source)):
        return False
    return not _has_value(copy, rendering.effective, copy.input_source)


def _replace_copy(node_values: NodeValues, copy: PluginCopy, value: JsonOrAbsent, *, is_certain: bool) -> NodeValues:
    """Return the document with ``value`` as the node's own in place of a copy, which thereby becomes an override."""
    source = node_values.source
    if not is_certain and source.document is not None:
        file_value = get_value(source.document.values, copy.key)
        node_values = replace(node_values, unknown_leaves={**node_values.unknown_leaves, copy.key: file_value})
    # A block that stays in the file must stay in its values, if only empty, so that rules on its other keys go there.
    kept_blocks: Document = {copy.key[0]: {}} if not is_certain else {}
    if node_values.kept_values is not None:
        node_values = replace(
            node_values, kept_values=replace_leaves(node_values.kept_values, {copy.key: value}, kept_blocks)
        )
    if _has_value(copy, {copy.data_source: node_values.values}, copy.data_source):
        values = replace_leaves(node_values.values, {copy.key: value}, kept_blocks)
        node_values = replace(node_values, values=values, digest=compute_values_digest(values, source.document))
    return node_values
