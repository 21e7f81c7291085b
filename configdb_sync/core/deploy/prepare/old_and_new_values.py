"""Compute the old and new values that a rollout plan displays.

The old value is the value that was last deployed, even if a newer value has been synced since. A *leaf* is a single
value inside a nested mapping, such as ``rabbit.user``.

This module performs no I/O.
"""

from collections.abc import Collection, Iterable, Iterator, Mapping
from dataclasses import dataclass, replace

from configdb_sync.basics.common.jsonvalues import ABSENT, JsonOrAbsent, find_changed_paths, is_json_equal
from configdb_sync.basics.common.masking import Masker, contains_mask
from configdb_sync.basics.common.names import CONFIGURATION_KEY
from configdb_sync.basics.hiera.keys import KeyPath
from configdb_sync.core.deploy.plan import ChangedKey, NodeChanges, PlannedValue, RolloutPlan, ShownValue
from configdb_sync.core.deploy.prepare.file_checks import list_outdated_daemons
from configdb_sync.core.inventory.keys import get_value, is_overlapping, is_prefix
from configdb_sync.core.overrides.model.ledger import compute_digest
from configdb_sync.core.overrides.options.service_options import (
    ServiceOption,
    is_file_option,
    iter_option_leaves,
    parse_option,
)
from configdb_sync.core.overrides.render.derived_values import GLOBALS
from configdb_sync.core.overrides.render.node_data import Documents, NodeData
from configdb_sync.core.overrides.render.rendering import Rendering, get_blocks
from configdb_sync.core.overrides.tracking.deployed_overrides import DeployedOverrides
from configdb_sync.core.overrides.tracking.states import NO_OVERRIDE, KeyDeployment
from configdb_sync.core.overrides.validate.option_validation import (
    find_secret_options,
    list_planned_lines,
    mask_option_value,
)
from configdb_sync.fuel.nodes.option_facts import OptionFacts, OptionInspection, PlannedLines, parse_texts

_UNKNOWN, _FUELS_VALUE = ShownValue("unknown"), ShownValue("fuel")
_NO_FACTS = OptionFacts(problem="the node was not queried")


@dataclass
class ValueFinder:
    """Finds the old and new values of changed keys, node by node. Any secrets found are added to ``masker``."""

    deployed_overrides: DeployedOverrides
    masker: Masker

    def find(
        self, rendering: Rendering, keys: Collection[ChangedKey], tracked: Collection[KeyDeployment]
    ) -> tuple[PlannedValue, ...]:
        """Return the individual values that change under a node's ``keys``, with secrets masked.

        For example, the key ``rabbit`` may produce an entry for ``rabbit.user``. If no value inside ``rabbit`` changes,
        the result contains an entry for ``rabbit`` itself, so that the key still appears in the plan.
        """
        data, paths = rendering.data, {key.path for key in keys}
        values: list[PlannedValue] = []
        for key in keys:
            if any(key.path[:length] in paths for length in range(1, len(key.path))):
                continue  # A parent mapping has changed too, and already covers this key.
            # If a deployed value is due again without any change, tasks may have run while it was missing.
            was_lost = key.was_deployed and not (key.is_pending or key.is_removed)
            deployed = None if was_lost else self._find_deployed(data, key.path, tracked)
            self._learn_secrets(key.path[0], (data.values, deployed or {}, rendering.effective))
            compare = _compare_resources if key.path[0] == CONFIGURATION_KEY else _compare_values
            visible_data = _choose_hierarchy(data, key.path, deployed or data.values, rendering.effective)
            leaves = list(compare(visible_data, key, deployed, rendering.effective))
            changed_leaves = [leaf for leaf in leaves if not leaf.is_unchanged]
            if not changed_leaves and len(leaves) != 1:
                leaves = list(_compare_values(visible_data, key, deployed, rendering.effective))
            values += map(self._mask, changed_leaves or leaves)
        return tuple(values)

    def _find_deployed(self, data: NodeData, path: KeyPath, tracked: Collection[KeyDeployment]) -> Documents | None:
        """Return a node's data with the key's last deployed overrides applied, or None if they are unknown."""
        entries = [entry for entry in tracked if is_overlapping(entry.key, path)]
        is_untracked = not entries and any(is_overlapping(entry.key, path) for entry in data.synced_digests)
        # After a deployment that has failed, some services may have one value and some another.
        if is_untracked or any(len(entry.used_digests) > 1 for entry in entries):
            return None
        digests = {entry.key: entry.deployed_digest for entry in entries if entry.deployed_digest != NO_OVERRIDE}
        if not digests:
            return data.values
        rendering = self.deployed_overrides.render(data, [path], digests)
        # If the version is not on record, these are the overrides in the files, which may be newer.
        return rendering.effective if rendering.digests == digests else None

    def _learn_secrets(self, top_key: str, versions: Iterable[Documents]) -> None:
        """Add the secrets under one top-level key to the masker.

        Other keys do not need to be scanned. Fuel gives all nodes the same passwords, and the masker was already loaded
        with the passwords of one node.
        """
        blocks = (block for documents in versions for block in get_blocks(documents, top_key).values())
        self.masker = self.masker.with_secrets_in({top_key: block} for block in blocks)

    def _mask(self, leaf: PlannedValue) -> PlannedValue:
        # If either the old or the new value is a copy of a known secret, the other value is probably a secret too.
        for shown in (leaf.before, leaf.after):
            self.masker = self.masker.with_keys_of_copies(shown.value, leaf.key)
        before, after = (
            replace(shown, value=self.masker.mask(leaf.key, shown.value)) for shown in (leaf.before, leaf.after)
        )
        return replace(leaf, key=self.masker.mask_path(leaf.key), before=before, after=after)


def _choose_hierarchy(data: NodeData, path: KeyPath, before: Documents, after: Documents) -> NodeData:
    """Return a node's data with the Hiera hierarchy in which the change of a key is visible.

    Some files are outside the normal hierarchy and apply only to specific Puppet classes. If the key changes only in
    such files, they are placed at the top of the hierarchy.
    """
    sources = [
        source
        for source in data.values
        if not is_json_equal(get_value(before, (source, *path)), get_value(after, (source, *path)))
    ]
    is_special = sources and set(sources).isdisjoint(data.hierarchy)
    return replace(data, hierarchy=(*sources, *data.hierarchy)) if is_special else data


def _look_up(data: NodeData, documents: Documents, path: KeyPath) -> JsonOrAbsent:
    """Return a key's highest-priority value. If ``globals`` contains a copy of an override, it is searched last."""
    has_copy = any(is_overlapping(copy.input_key, path) for copy in data.globals_copies)
    sources = sorted(data.hierarchy, key=lambda source: has_copy and source == GLOBALS)
    values = (get_value(documents, (source, *path)) for source in sources)
    return next((value for value in values if value is not ABSENT), ABSENT)


def _compare_values(
    data: NodeData, key: ChangedKey, deployed: Documents | None, desired: Documents
) -> Iterator[PlannedValue]:
    """Yield each nested value of a key that changes, or the whole key if there is no such value."""
    new_value = _look_up(data, desired, key.path)
    if deployed is None:
        yield PlannedValue(key.path, key.key, _UNKNOWN, ShownValue.build(new_value))
        return
    old_value = _look_up(data, deployed, key.path)
    for path in list(find_changed_paths(old_value, new_value)) or [()]:
        before, after = (ShownValue.build(get_value(value, path)) for value in (old_value, new_value))
        yield PlannedValue((*key.path, *path), key.key, before, after)


def _compare_resources(
    data: NodeData, key: ChangedKey, deployed: Documents | None, desired: Documents
) -> Iterator[PlannedValue]:
    """Compare a key under ``configuration``, yielding one entry per service option or other resource parameter."""
    documents = (*(deployed or {}).values(), *desired.values())
    leaves = [leaf for document in documents for leaf in iter_option_leaves(key.path, get_value(document, key.path))]
    # Fuel writes `configuration: {}`. The tasks merge all files, so ignore an empty mapping that another file fills.
    filled_paths = {path[:length] for path, _ in leaves for length in range(len(path))}
    paths = {path for path, value in leaves if value != {} or path not in filled_paths}
    options = {option: option.resource_type for option in key.dropped_options if is_file_option(option)}
    if not paths and (own_option := parse_option(key.path)) and is_file_option(own_option):
        options[own_option] = key.path[1]
    for path in sorted(paths):
        option = parse_option(path)
        if option and is_file_option(option) and path[3:] in {("value",), ("ensure",)}:
            options[option] = path[1]  # Fuel 9.0 has other names for some types.
        elif is_prefix(key.path, path):
            before = _UNKNOWN if deployed is None else ShownValue.build(_look_up(data, deployed, path))
            yield PlannedValue(path, key.key, before, ShownValue.build(_look_up(data, desired, path)))
    for option, type_name in sorted(options.items()):
        resource = (CONFIGURATION_KEY, type_name, option.title)
        before = (deployed is not None and _look_up_option(data, deployed, resource)) or _UNKNOWN
        after = _look_up_option(data, desired, resource) or _FUELS_VALUE
        yield PlannedValue((*resource, "value"), key.key, before, after, option)


def _look_up_option(data: NodeData, documents: Documents, resource: KeyPath) -> ShownValue | None:
    """Return the option value that the ``configuration`` key specifies, or None if Fuel's manifests determine it."""
    if _look_up(data, documents, (*resource, "ensure")) == "absent":
        return ShownValue("absent")
    value = _look_up(data, documents, (*resource, "value"))
    return None if value is ABSENT or value is None else ShownValue("value", value)


def add_option_facts(
    plan: RolloutPlan, inspection: OptionInspection, masker: Masker, nodes: Mapping[str, NodeChanges]
) -> RolloutPlan:
    """Return a copy of the plan in which the old option values are the values reported by the nodes.

    Options that a service declares as secret are masked.
    """
    # If any node reports an option as secret, also mask it for the nodes that could not be queried.
    masker = masker.with_secrets(keys=find_secret_options(inspection, masker))
    values, direct_ids = {}, {node_id for batch in plan.batches if batch.is_direct for node_id in batch.keys}
    for node_id, leaves in plan.values.items():
        facts = {ServiceOption(*query.name): entry for query, entry in inspection.get(node_id, {}).items()}
        shown = (
            [_add_restored_value(leaf, facts, nodes[node_id]) for leaf in leaves] if node_id in direct_ids else leaves
        )
        desired = nodes[node_id].desired_options.items() if facts and node_id in nodes else ()
        planned = list_planned_lines({option: entry.texts for option, entry in desired})
        values[node_id] = tuple(
            _apply_facts(leaf, facts.get(leaf.option, _NO_FACTS), planned, masker) if leaf.option else leaf
            for leaf in shown
        )
    return replace(plan, values=values)


def _add_restored_value(
    leaf: PlannedValue, facts: Mapping[ServiceOption, OptionFacts], changes: NodeChanges
) -> PlannedValue:
    """If an option is no longer overridden, set its planned value to the unmasked value that will be restored."""
    if leaf.option not in changes.kept_options | changes.untouched_options or leaf.option not in facts:
        return leaf
    entry = facts[leaf.option]
    texts = entry.original if leaf.option in changes.kept_options else entry.texts
    if texts is None:
        return leaf
    if entry.daemons and all(map(entry.find_shadowing_lines, entry.daemons)):
        return replace(leaf, after=ShownValue.build(entry.value))
    return replace(leaf, after=ShownValue("value", parse_texts(texts)) if texts else ShownValue("absent"))


def _apply_facts(leaf: PlannedValue, facts: OptionFacts, planned: PlannedLines, masker: Masker) -> PlannedValue:
    before, after = leaf.before, leaf.after
    # The service also uses the lines of a repeatable option that have another name or are in another file.
    if facts.description.is_repeatable and after.kind == "value" and facts.list_lines(facts.common_daemon, planned)[1:]:
        after = ShownValue.build(facts.find_value(facts.common_daemon, planned))
    if facts.origin != "unknown":
        before = ShownValue("default", facts.value) if facts.origin == "default" else ShownValue.build(facts.value)
    # The file has the new value, but a daemon that started before the file changed may still use another.
    if replace(leaf, before=before, after=after).is_unchanged and list_outdated_daemons(facts):
        before = _UNKNOWN
    if contains_mask(
        [leaf.before.value, after.value, *(masker.mask(leaf.key, side.value) for side in (before, after))]
    ):
        masker = masker.with_secrets(keys=[leaf.key])
    before, after = (
        replace(shown, value=mask_option_value(leaf.key, shown.value, facts, masker)) for shown in (before, after)
    )
    return replace(leaf, before=before, after=after)


def group_values(plan: RolloutPlan) -> list[tuple[PlannedValue, list[str]]]:
    """Return each distinct value change in a plan with the IDs of the affected nodes, in node order."""
    groups: dict[tuple[object, ...], tuple[PlannedValue, list[str]]] = {}
    for node_id in plan.keys:
        for leaf in plan.values.get(node_id, ()):
            # Group by digest, because lists and mappings are not hashable, and because 1 == True in Python.
            sides = ((shown.kind, compute_digest(shown.value)) for shown in (leaf.before, leaf.after))
            groups.setdefault((leaf.cause, leaf.key, *sides), (leaf, []))[1].append(node_id)
    return list(groups.values())
