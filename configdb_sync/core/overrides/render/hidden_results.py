"""Find the files that hide what Fuel's ``globals`` task computes from an override.

For example, the task copies ``quantum_settings`` to ``neutron_config`` in ``globals.yaml``. If a plugin's file also
contains ``neutron_config``, Hiera prefers that file, and an override of ``quantum_settings`` does not reach Neutron.

This module performs no I/O.
"""

from collections.abc import Iterator
from typing import NamedTuple

from configdb_sync.basics.common.jsonvalues import ABSENT, JsonOrAbsent, find_changed_paths, is_json_equal
from configdb_sync.basics.hiera.keys import KeyPath, format_key
from configdb_sync.core.inventory.keys import get_value, iter_leaves
from configdb_sync.core.overrides.render.derived_values import DERIVED_KEYS, is_read_by_globals_task, iter_results
from configdb_sync.core.overrides.render.rendering import Rendering


class HiddenResult(NamedTuple):
    """A key that the ``globals`` task derives from an override, and the data source that Hiera prefers for that key.

    ``is_certain`` is true if Hiera is known to return a value that differs from the task's result.
    """

    data_source: str
    key: KeyPath
    is_certain: bool

    def __str__(self) -> str:
        return (
            f"{self.data_source}, which hides the value that Fuel's globals task derives from this key;"
            f" override {format_key(self.key)} as well"
        )


def find_hidden_results(rendering: Rendering, key: KeyPath) -> dict[KeyPath, list[HiddenResult]]:
    """Map each value that the override of ``key`` changes to its hidden results. Empty if nothing is hidden."""
    if key[0] not in DERIVED_KEYS or not rendering.data.hiding_blocks:
        return {}
    results = {
        path: list(_iter_hidden_results(rendering, path, value)) for path, value in _iter_changed_inputs(rendering, key)
    }
    return results if any(results.values()) else {}


def _iter_changed_inputs(rendering: Rendering, key: KeyPath) -> Iterator[tuple[KeyPath, JsonOrAbsent]]:
    """Yield the paths and values that the override of ``key`` gives to the ``globals`` task."""
    for source in filter(is_read_by_globals_task, rendering.targets.get(key, ())):
        base_value = get_value(rendering.data.values, (source, *key))
        value = get_value(rendering.effective, (source, *key))
        # An override of a mapping usually repeats most of Fuel's values, which a plugin may replace on purpose.
        for path in find_changed_paths(base_value, value, key) if isinstance(value, dict) else [key]:
            yield from iter_leaves(get_value(rendering.effective, (source, *path)), path)


def _iter_hidden_results(rendering: Rendering, input_key: KeyPath, value: JsonOrAbsent) -> Iterator[HiddenResult]:
    data = rendering.data
    found_keys: set[KeyPath] = set()
    for source, name, base_block, stored_block in data.hiding_blocks:
        is_rendered = data.keys is None or name in data.keys
        block = get_value(rendering.effective, (source, name)) if is_rendered else stored_block
        for key, is_copy in iter_results(input_key, name):
            # Fuel merges the derived mappings from all files, so a block hides only the keys that it contains.
            hiding_value = get_value(block, key[1:])
            if hiding_value is ABSENT or key in found_keys:
                continue
            is_always_read = source in data.hierarchy
            if is_always_read and not isinstance(hiding_value, list | dict):
                found_keys.add(key)
            if is_copy:
                is_hidden = not _is_same_setting(hiding_value, value)
            else:
                # Only the task can compute the result, so trust the operator's override of the derived key.
                is_hidden = is_json_equal(hiding_value, get_value(base_block, key[1:]))
            if is_hidden:
                yield HiddenResult(source, key, is_certain=is_copy and is_always_read)


def _is_same_setting(first: JsonOrAbsent, second: JsonOrAbsent) -> bool:
    """Compare two values. Puppet 3 writes numbers as strings, so ``60`` equals ``"60"``."""
    return is_json_equal(*(str(value) if type(value) is int else value for value in (first, second)))
