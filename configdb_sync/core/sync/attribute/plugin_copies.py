"""Track and update overrides that another plugin has copied into its Hiera file.

Suppose that a rule sets ``storage.size`` to ``big``, and a node is then added. A plugin task on that node looks up
``storage`` and writes the result to ``plugins/example.yaml``. That file never had another value, so ``big`` looks like
its base value. Rerunning the task after the rule is removed does not help, because the lookup now finds the plugin's
file first.

To handle this, a sync checks whether each new value in a plugin file matches an override in another file. If so, the
value is recorded as a copy in the node's ledger (its override metadata in ConfigDB). The original value is called the
*input*. When the input changes, there are three cases:

- If the plugin copied the whole block, the copy is updated automatically.
- If only a single value matches, the match may be a coincidence. The value is left in the file, and its origin is
  treated as unknown.
- A copy in an operator file, such as ``override/common``, is also left in place with an unknown origin. The operator
  may have added it to make the override permanent.

Fuel's ``globals`` task copies overrides in the same way, into a new node's ``globals.yaml``. What that task would have
written without the override is often known, so ``correct_globals`` makes that the base value.

This module performs no I/O.
"""

from collections.abc import Iterator, Mapping
from dataclasses import replace

from configdb_sync.basics.common.jsonvalues import ABSENT, Document, JsonOrAbsent, is_json_equal
from configdb_sync.basics.hiera.keys import KeyPath
from configdb_sync.basics.hiera.layers import BASE_SOURCES, is_caller_specific, is_plugin_file
from configdb_sync.core.inventory.keys import get_value, is_overlapping, is_prefix
from configdb_sync.core.overrides.model.ledger import CopiedValue, PluginCopy, compute_digest
from configdb_sync.core.overrides.options.service_options import PRESENT, is_ensure_key
from configdb_sync.core.overrides.render.derived_values import GLOBALS, predict_forwarded_values
from configdb_sync.core.overrides.render.node_data import Documents
from configdb_sync.core.overrides.render.rendering import Rendering
from configdb_sync.core.sync.attribute.base_values import NodeValues
from configdb_sync.core.sync.attribute.overridden_leaves import iter_written_leaves, replace_leaves
from configdb_sync.core.sync.options import Accept
from configdb_sync.infrastructure.store.records import OverriddenKey


def is_operator_file(data_source: str) -> bool:
    """Return whether Fuel reserves a data source for operators. Some plugins also write to these data sources."""
    is_deployed = data_source.startswith(("override/configuration", "override/plugins"))
    return data_source.startswith("override/") and not is_deployed


def may_have_copies(data_source: str) -> bool:
    """Return whether a data source may contain copied overrides, because plugins or operators write to it."""
    return is_plugin_file(data_source) or is_operator_file(data_source) or is_caller_specific(data_source)


def follow_copies(
    documents: Mapping[str, NodeValues], stored_values: Documents, rendering: Rendering, accept: Accept
) -> tuple[frozenset[PluginCopy], dict[str, NodeValues]]:
    """Find the overrides that were copied into other files, and update the copies that are out of date.

    Args:
        documents: The documents that this sync has read, by data source.
        stored_values: The values in ConfigDB, for the documents that have changed on the node.
        rendering: The result of applying the rules to ``documents``.
        accept: Whether to trust the node or ConfigDB if a value may match an override only by coincidence.

    Returns:
        A pair: the copies to record in ConfigDB for later syncs, and the documents with corrected base values.
    """
    base_values = {
        **rendering.data.values,
        **{name: item.values_in_file for name, item in documents.items()},
    }
    # If several files contain the copied value, only one is tracked. The base file sorts last, so its entry wins.
    new_copies = sorted(_find_new_copies(documents, stored_values), reverse=True)
    current_copies = {
        (copy.data_source, copy.key): copy
        for copy in (*new_copies, *sorted(rendering.data.ledger.plugin_copies))
        if _has_value(copy, base_values, copy.data_source)
        and not _has_value(copy, base_values, copy.input_source)  # Skip values that Fuel has since adopted.
        and (_is_certain(copy) or accept is not Accept.NODE)
    }
    # A corrected copy remains in the ledger until the next sync, in case this sync is killed before it writes the file.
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


def correct_globals(documents: Mapping[str, NodeValues], rendering: Rendering) -> dict[str, NodeValues]:
    """Give Fuel's values to the keys that the ``globals`` task has copied from overrides, as base values.

    A copy is kept if Fuel's value is not known, and is then reported once it is stale. It is also kept while only the
    base file is overridden, because the override reaches Puppet through the copy.

    Returns:
        The corrected ``globals`` document by data source, or an empty dict if there is nothing to correct.
    """
    data = rendering.data
    copies = [copy for copy in data.globals_copies if copy.key == copy.input_key and copy.input_source in BASE_SOURCES]
    sources = [source for source in data.hierarchy if source in BASE_SOURCES and data.values.get(source)]
    if not copies or not documents.keys() >= {GLOBALS, *sources}:
        return {}
    keys = [copy.key for copy in copies]
    fuel_values = predict_forwarded_values(keys, [data.values[source] for source in sources])
    new_values = predict_forwarded_values(keys, [rendering.effective[source] for source in sources])
    uncertain_keys = [key for source in (GLOBALS, *sources) for key in documents[source].unknown_leaves]
    overridden_keys = rendering.list_overridden_keys(GLOBALS)
    document = documents[GLOBALS]
    for copy in copies:
        if copy.key not in fuel_values or any(is_overlapping(key, copy.key) for key in uncertain_keys):
            continue
        value = fuel_values[copy.key]
        is_overridden = any(is_prefix(key, copy.key) for key in overridden_keys)
        if compute_digest(value) != copy.digest and (is_overridden or is_json_equal(new_values[copy.key], value)):
            document = _replace_base_value(document, copy, value, kept_blocks=document.values)
    return {} if document is documents[GLOBALS] else {GLOBALS: document}


def _find_new_copies(documents: Mapping[str, NodeValues], stored_values: Documents) -> Iterator[PluginCopy]:
    """Yield the new values in a file that match an override of the same key in another file.

    For example, a sync wrote ``storage.pg_num: 256`` to ``astute.yaml``. A plugin task then saves ``hiera('storage')``
    to the plugin's file, where the key was previously 128 or missing. The new value is a copy, and must be reverted
    when the rule is removed. If the plugin's file had always contained 256, the value would not be a copy.
    """
    inputs = [
        (name, key, state)
        for name, node_values in documents.items()
        if node_values.source.record is not None
        for key, state in node_values.source.record.overridden.items()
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
                    # Anyone who sets the option may also write "ensure: present", so this alone is not a copy.
                    continue
                is_new = key not in before or not is_json_equal(get_value(before, leaf.path), value)
                # Plugins often write partial blocks, so a missing key is significant only if the whole block was
                # copied.
                if is_new and is_json_equal(value, leaf.file_value) and (is_whole_block or value is not ABSENT):
                    yield PluginCopy(name, leaf.path, input_source, compute_digest(value), is_whole_block)


def _has_written_option(document: Document, ensure_key: KeyPath, state: OverriddenKey) -> bool:
    """Return whether the service option that ``ensure_key`` belongs to has a value that a sync wrote."""
    key = (*ensure_key[:-1], "value")
    return any(is_json_equal(get_value(document, key), get_value(block, key[1:])) for block in state.written_values)


def _is_certain(copy: PluginCopy) -> bool:
    """Return whether a copied override can be updated without asking the operator."""
    return copy.is_whole_block and is_plugin_file(copy.data_source)


def _is_copy_of_block(block: JsonOrAbsent, state: OverriddenKey) -> bool:
    """Return whether ``block`` contains a complete copy of an overridden Fuel mapping. Extra keys are allowed."""
    if not isinstance(block, dict) or not isinstance(state.node_value, dict):
        return False
    return any(
        all(is_json_equal(block.get(key, ABSENT), value) for key, value in written_block.items())
        for written_block in state.written_values
        if isinstance(written_block, dict) and written_block
    )


def _has_value(copy: PluginCopy | CopiedValue, documents: Documents, data_source: str) -> bool:
    """Return whether a data source contains the copied value. A key removal matches only if the block still exists."""
    document = documents.get(data_source, {})
    return copy.key[0] in document and compute_digest(get_value(document, copy.key)) == copy.digest


def _is_outdated(copy: PluginCopy, rendering: Rendering) -> bool:
    """Return whether a copied value no longer matches its original file or any override of the plugin's file."""
    is_overridden = any(is_prefix(key, copy.key) for key in rendering.list_overridden_keys(copy.data_source))
    # A rule that adds a new key moves to the plugin's file as soon as that file contains the key. The original file
    # then has no value to compare with.
    has_rule_moved = copy.key[0] not in rendering.effective.get(copy.input_source, {})
    if is_overridden and (has_rule_moved or _has_value(copy, rendering.effective, copy.data_source)):
        return False
    return not _has_value(copy, rendering.effective, copy.input_source)


def _replace_copy(node_values: NodeValues, copy: PluginCopy, value: JsonOrAbsent, *, is_certain: bool) -> NodeValues:
    """Return the document with ``value`` as the base value of a copied key.

    From then on, the copied value in the file is treated as an override.
    """
    source = node_values.source
    if not is_certain and source.document is not None:
        file_value = get_value(source.document.values, copy.key)
        node_values = replace(node_values, unknown_leaves={**node_values.unknown_leaves, copy.key: file_value})
    # If the block remains in the file, keep it in the base values even if it is empty. Rules for its other keys then
    # still apply to this file.
    return _replace_base_value(node_values, copy, value, kept_blocks={copy.key[0]: {}} if not is_certain else {})


def _replace_base_value(
    node_values: NodeValues, copy: PluginCopy | CopiedValue, value: JsonOrAbsent, *, kept_blocks: Document
) -> NodeValues:
    """Return the document with a copied value replaced. An emptied mapping stays if ``kept_blocks`` has it."""
    if node_values.kept_values is not None:
        node_values = replace(
            node_values, kept_values=replace_leaves(node_values.kept_values, {copy.key: value}, kept_blocks)
        )
    data_source = node_values.source.data_source
    if _has_value(copy, {data_source: node_values.values}, data_source):
        values = replace_leaves(node_values.values, {copy.key: value}, kept_blocks)
        node_values = replace(node_values, values=values)
    return node_values
