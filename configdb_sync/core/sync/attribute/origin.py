"""Decide who wrote the value that a file has in place of an override (U36). See ``docs/design/sync.md``.

A sync overrides a key by writing to a file that Fuel and people write too. The next sync finds a value there, and must
know whose it is. Fuel's becomes the node's *own* value: it is uploaded, and is what remains when the override ends. A
person's edit of an overridden key is reported and discarded. Files do not name their author, so there are three clues:

1. The *record* of the last sync has the file's SHA-256, the value that we wrote, and the own value below it.
2. The *marker* is a comment line that we put into every file with overrides. An editor keeps it. Fuel generates whole
   files from data, which drops it. A file that has changed and has no marker is called *rewritten*.
3. A script that loads and dumps the YAML drops the marker too, so we check what Fuel really has. Fuel uploads the *base
   files*, such as ``astute.yaml``, and Nailgun can confirm their values. Tasks compute all other files on the node,
   such as ``globals.yaml``, so only the base files can say something about those.

Where the evidence does not decide, the origin is unknown. That never stops a deployment (F8), so nothing here needs to
guess. ``find_origin`` has the decision table. For the keys that are not overridden, see ``hand_edits``.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable, Mapping, Sequence
from dataclasses import dataclass
from enum import Enum
from typing import NamedTuple

from configdb_sync.basics.common.jsonvalues import ABSENT, Document, JsonOrAbsent, is_json_equal
from configdb_sync.basics.common.masking import is_secret_path
from configdb_sync.basics.hiera.keys import KeyPath
from configdb_sync.core.inventory.keys import get_value, is_prefix, iter_leaves
from configdb_sync.core.overrides.derived_values import contains_copy, list_input_keys
from configdb_sync.core.sync.attribute.overridden_leaves import OverriddenLeaf, iter_written_leaves
from configdb_sync.infrastructure.store.records import OverriddenKey


class Origin(Enum):
    """Who wrote the value of an overridden leaf, and what follows for the node's own value.

    Attributes:
        OVERRIDE: We did. The recorded own value still holds.
        COPY: A task copied our override from a base file. The own value is that of the base file.
        FUEL: Fuel or a plugin did. The file's value is the new own value.
        PERSON: Someone edited it. The edit is discarded, and the recorded own value still holds.
        UNKNOWN: It is our value, but Fuel may have written the same one. The user decides when the override ends.
    """

    OVERRIDE = "override"
    COPY = "copy"
    FUEL = "fuel"
    PERSON = "person"
    UNKNOWN = "unknown"


class RetiredSecret(NamedTuple):
    """A secret that the base files no longer have as their own. ``new`` is ``ABSENT`` if its successor is unknown."""

    old: str
    new: JsonOrAbsent


@dataclass(frozen=True)
class Evidence:
    """What is known about a file, apart from its values.

    Attributes:
        is_rewritten: The file has changed since the last run and has no marker, so a program has written all of it.
        is_base_file: Fuel uploads the file from Nailgun's data. Any other file is called *computed*.
        is_globals: The file is ``globals.yaml``, which one of Fuel's tasks computes from the base files.
        is_regenerated: The file is ``globals``, and Fuel's task, which never reads the old one, has just written it.
        follows_upload: The run follows the step in which Fuel uploads the base files of the nodes that it deploys.
        load_fuel_values: Returns what Fuel makes the file from, or nothing if that is unknown: Nailgun's data for a
            base file, and the node's own values in the base files for any other. It may send requests, and returns None
            if they fail.
        has_secret_rule_ended: For a base file, returns whether a key has a secret from a rule that has ended.
        base_overrides: For any other file, the overridden keys of each base file.
        load_base_versions: For any other file, returns every known version of the base files. The file may have copies
            of their secrets.
        load_retired_secrets: For any other file, returns the secrets that this run finds replaced in the base files.
        load_overridden_secrets: For any other file, returns the key and text of each override of one of Fuel's secrets.
        has_new_inputs: For any other file, whether Fuel has changed the base files since the last run.
        doubtful_base_keys: For any other file, the keys of the base files that are of unknown origin.
    """

    is_rewritten: bool = False
    is_base_file: bool = False
    is_globals: bool = False
    is_regenerated: bool = False
    follows_upload: bool = False
    load_fuel_values: Callable[[], Sequence[Document] | None] = tuple
    has_secret_rule_ended: Callable[[KeyPath, JsonOrAbsent], bool] = lambda *_: False
    base_overrides: Sequence[Mapping[str, OverriddenKey]] = ()
    load_base_versions: Callable[[], Iterable[Document]] = tuple
    load_retired_secrets: Callable[[], Sequence[RetiredSecret]] = tuple
    load_overridden_secrets: Callable[[], Sequence[tuple[KeyPath, str]]] = tuple
    has_new_inputs: bool = False
    doubtful_base_keys: Sequence[KeyPath] = ()

    def get_fuel_value(self, path: KeyPath) -> JsonOrAbsent:
        """Return Fuel's value of a key, or ``ABSENT`` if it has none or is unknown."""
        values = (get_value(document, path) for document in self.load_fuel_values() or ())
        return next((value for value in values if value is not ABSENT), ABSENT)

    def is_fuel_value(self, path: KeyPath, value: JsonOrAbsent) -> bool:
        """Return whether Fuel is known to have this value. Only Nailgun can confirm that a key is absent."""
        is_known = value is not ABSENT or (self.is_base_file and bool(self.load_fuel_values()))
        return is_known and is_json_equal(self.get_fuel_value(path), value)


def find_origin(leaf: OverriddenLeaf, evidence: Evidence, *, was_unknown: bool = False) -> Origin:
    """Return who wrote the value of an overridden leaf. ``was_unknown`` means that an earlier run could not tell.

    Within a group, the first row that applies decides::

        A. The file has another value than we wrote.
        A1   FUEL      A mapping around the override is gone from a plugin's or an operator's file.
        A2   PERSON    The file is not rewritten: it has kept the marker, as in an editor.
        A3   PERSON    A base file has a new value outside the stage pre, but Nailgun still has the own one.
        A4   FUEL      Otherwise: a program wrote the file, and nothing says that it was not Fuel.

        B. A base file has the value that we wrote.
        B1   OVERRIDE  It is our text, and not a secret whose rule has ended.
        B2   OVERRIDE  It is our text, and Nailgun is not configured or has no such key.
        B3   FUEL      Nailgun has the file's value: someone has set the same one in Fuel.
        B4   OVERRIDE  Nailgun has the own value: at most, the file was loaded and dumped.
        B5   FUEL      Nailgun has no data, but the file is rewritten and this is the stage pre.
        B6   UNKNOWN   Otherwise.

        C. A computed file has the value that we wrote.
        C1   FUEL      It follows a base file, whose own value is now the file's value.
        C2   UNKNOWN   It follows a base file, in which the key is in doubt.
        C3   COPY      It follows a base file, and hides a retired secret.
        C4   FUEL      It hides a retired secret, is not regenerated, and is the own text with the new secret.
        C5   UNKNOWN   It hides a retired secret, and is not regenerated.
        C6   OVERRIDE  It contains an overridden password, and the own value contains Fuel's present one.
        C7   COPY      It contains an overridden password, at that password's key in globals.
        C8   UNKNOWN   It contains an overridden password.
        C9   OVERRIDE  It is our text.
        C10  FUEL      It is a base file's own value, and either the key is not one we added or this is globals.
        C11  UNKNOWN   The key is in doubt in a base file.
        C12  FUEL      No base file had this override, and globals is regenerated from inputs without any.
        C13  UNKNOWN   No base file had this override.
        C14  COPY      A base file had this override, and this is globals.
        C15  OVERRIDE  A base file had this override, and has the same own value.
        C16  UNKNOWN   Otherwise.

    A value is *our text* if the file is not rewritten and no earlier run was in doubt. It *hides a retired secret* if
    the own value below it contains a password that Fuel has replaced. It *follows a base file* if that had the same
    override on the same own value, and it is in ``globals`` or hides a retired secret. The *stage pre* is the sync
    right after Fuel has uploaded the base files.

    ``FUEL`` names the consequence, not always the author: in A1, even a person's deletion becomes the node's own
    value, because undoing it would bring back the rest of the mapping, which may hold a retired password.

    Only a changed value can be a person's, and only an unchanged one can be unknown. Nailgun is asked only by the
    rows that name it, because that costs a request for each node.

    For example, Fuel deployed ``workers: 2``, we wrote 8, and the file now says 4. If the marker is still there, that
    is a hand edit (A2):

    >>> leaf = OverriddenLeaf(("workers",), node_value=2, written_values=[8], file_value=4)
    >>> find_origin(leaf, Evidence(is_base_file=True, is_rewritten=False)).name
    'PERSON'

    Without the marker it is Fuel's write (A4), unless Nailgun still has 2, which points to someone's script (A3):

    >>> def rewritten(nailgun_data):
    ...     return Evidence(is_base_file=True, is_rewritten=True, load_fuel_values=lambda: [nailgun_data])
    >>> find_origin(leaf, rewritten({"workers": 4})).name
    'FUEL'
    >>> find_origin(leaf, rewritten({"workers": 2})).name
    'PERSON'
    """
    if not leaf.is_unchanged:
        return _find_origin_of_changed_value(leaf, evidence)
    # If a program has written our value, either Fuel now has that very value, or the file was loaded and dumped. The
    # run that could not tell has put the marker back, so from then on the marker proves nothing about this leaf.
    is_our_text = not evidence.is_rewritten and not was_unknown
    if evidence.is_base_file:
        return _find_origin_in_base_file(leaf, evidence, is_our_text=is_our_text)
    return _find_origin_in_computed_file(leaf, evidence, is_our_text=is_our_text)


def _find_origin_of_changed_value(leaf: OverriddenLeaf, evidence: Evidence) -> Origin:
    """Tell a hand edit from Fuel's write (rows A1 to A4)."""
    if _is_removed_with_its_block(leaf, evidence):
        return Origin.FUEL
    if not evidence.is_rewritten:
        # Fuel never edits a file in place, so its write would have dropped the marker.
        return Origin.PERSON
    if _is_denied_by_nailgun(leaf, evidence):
        return Origin.PERSON
    return Origin.FUEL


def _is_removed_with_its_block(leaf: OverriddenLeaf, evidence: Evidence) -> bool:
    """Return whether a mapping of which only a part was overridden is gone from a plugin's or an operator's file.

    It is also gone if null, a scalar or a list has taken its place. That counts like Fuel's change, whoever made it.
    Discarding it would bring back the mapping's other keys, which no override names and which Fuel does not keep up to
    date. One of them may be a retired password (F8). So may the value below the override itself, which is why a mapping
    with a secret stays removed even if all of it was overridden.
    """
    if evidence.is_base_file or evidence.is_globals or isinstance(leaf.file_value, dict):
        return False
    return isinstance(leaf.node_value, dict) and any(
        is_json_equal(get_value(written_value, path), own_value) or is_secret_path((*leaf.path, *path))
        for path, own_value in iter_leaves(leaf.node_value, ())
        for written_value in leaf.written_values
    )


def _is_denied_by_nailgun(leaf: OverriddenLeaf, evidence: Evidence) -> bool:
    """Return whether a base file has a new value although Nailgun has the old one, as after an edit with a script."""
    if not evidence.is_base_file or evidence.follows_upload or is_json_equal(leaf.file_value, leaf.node_value):
        return False
    return evidence.is_fuel_value(leaf.path, leaf.node_value)


def _find_origin_in_base_file(leaf: OverriddenLeaf, evidence: Evidence, *, is_our_text: bool) -> Origin:
    """Return the origin of a leaf that still has the override's value, in a file that Fuel uploads (group B)."""
    if is_our_text:
        if not evidence.has_secret_rule_ended(leaf.path, leaf.file_value):
            return Origin.OVERRIDE
        # The old password is about to be put back, but Fuel may have retired it without deploying this node.
        has_nailgun_failed = evidence.load_fuel_values() is None
        if not has_nailgun_failed and evidence.get_fuel_value(leaf.path) is ABSENT:
            return Origin.OVERRIDE
    return _find_origin_from_nailgun(leaf, evidence)


def _find_origin_from_nailgun(leaf: OverriddenLeaf, evidence: Evidence) -> Origin:
    """Decide by the value that Nailgun would deploy now (rows B3 to B6)."""
    if evidence.is_fuel_value(leaf.path, leaf.file_value):
        return Origin.FUEL
    if evidence.is_fuel_value(leaf.path, leaf.node_value):
        return Origin.OVERRIDE
    # If Nailgun has a third value, the file cannot be a new upload.
    is_upload = evidence.is_rewritten and evidence.follows_upload and not evidence.load_fuel_values()
    if is_upload:
        return Origin.FUEL
    return Origin.UNKNOWN


def _find_origin_in_computed_file(leaf: OverriddenLeaf, evidence: Evidence, *, is_our_text: bool) -> Origin:
    """Return the origin of a leaf that still has the override's value, in a file that a task computes (group C).

    The rows about secrets come before the marker is trusted. A value that is taken for ours is reset when its override
    ends, and resetting it to a password that Fuel has retired would lock a service out.
    """
    hides_retired_secret = any(_contains_secret(leaf.node_value, old) for old, _ in evidence.load_retired_secrets())
    # What the base file has given up must not come back here, even if no task has written this file again.
    if (evidence.is_globals or hides_retired_secret) and _mirrors_base_file(leaf, evidence):
        if evidence.is_fuel_value(leaf.path, leaf.file_value):
            return Origin.FUEL
        if _is_doubtful_in_base_file(leaf.path, evidence):
            return Origin.UNKNOWN
        if hides_retired_secret:
            return Origin.COPY
    if hides_retired_secret and not evidence.is_regenerated:
        return Origin.FUEL if _differs_only_by_new_secrets(leaf, evidence) else Origin.UNKNOWN
    if passwords := _list_overridden_passwords(leaf, evidence):
        return _find_origin_from_passwords(leaf, passwords, evidence)
    return Origin.OVERRIDE if is_our_text else _find_origin_from_base_files(leaf, evidence)


def _list_overridden_passwords(leaf: OverriddenLeaf, evidence: Evidence) -> list[KeyPath]:
    """Return the keys of Fuel's passwords whose overrides a leaf contains, as ``sql_connection`` does.

    There are none if the value below the leaf is no text, or is that of the base files anyway.
    """
    if not isinstance(leaf.node_value, str | list) or evidence.is_fuel_value(leaf.path, leaf.node_value):
        return []
    return [
        path for path, password in evidence.load_overridden_secrets() if _contains_secret(leaf.file_value, password)
    ]


def _find_origin_from_passwords(leaf: OverriddenLeaf, passwords: Sequence[KeyPath], evidence: Evidence) -> Origin:
    """Let the value below a password's override return only if it has Fuel's present password (rows C6 to C8).

    It may have another one if a task computed it while an earlier override was in force.
    """
    # Several rules may have set the same password, of which the leaf stands for only one.
    if any(_contains_secret(leaf.node_value, evidence.get_fuel_value(path)) for path in passwords):
        return Origin.OVERRIDE
    if evidence.is_globals and leaf.path in passwords:
        return Origin.COPY
    return Origin.UNKNOWN


def _find_origin_from_base_files(leaf: OverriddenLeaf, evidence: Evidence) -> Origin:
    """Decide by where a task that rewrote the file can have got our value from (rows C10 to C16)."""
    # A rule may have copied a key that the file lacks from a base file, so it has Fuel's values whoever wrote it.
    may_be_our_copy = leaf.node_value is ABSENT and not evidence.is_globals
    if evidence.is_fuel_value(leaf.path, leaf.file_value) and not may_be_our_copy:
        return Origin.FUEL
    if _is_doubtful_in_base_file(leaf.path, evidence):
        return Origin.UNKNOWN
    if not _list_base_overrides(leaf, evidence):
        # There was nothing to copy, but a task may have kept the old file's value, or derived it from another override.
        is_computed_by_fuel = evidence.is_regenerated and not _has_overridden_input(leaf, evidence)
        return Origin.FUEL if is_computed_by_fuel else Origin.UNKNOWN
    if evidence.is_globals:
        return Origin.COPY
    # A plugin may have copied the override or kept it. If the own values agree, both lead to the same result.
    if evidence.is_fuel_value(leaf.path, leaf.node_value):
        return Origin.OVERRIDE
    return Origin.UNKNOWN


def _has_overridden_input(leaf: OverriddenLeaf, evidence: Evidence) -> bool:
    """Return whether the ``globals`` task may have computed a leaf from an override in a base file."""
    return any(key in overridden for key in list_input_keys(leaf.path[0]) for overridden in evidence.base_overrides)


def _contains_secret(value: JsonOrAbsent, secret: str) -> bool:
    if isinstance(value, dict):
        value = [*value, *value.values()]
    if isinstance(value, list):
        return any(_contains_secret(item, secret) for item in value)
    return value == secret or contains_copy(value, secret)


def _differs_only_by_new_secrets(leaf: OverriddenLeaf, evidence: Evidence) -> bool:
    """Return whether the override is the node's own text, such as a database URL, with Fuel's new password in it."""
    if not isinstance(text := leaf.node_value, str):
        return False
    for old, new in evidence.load_retired_secrets():
        if isinstance(new, str):
            text = text.replace(old, new)
    return bool(text == leaf.file_value)


def _mirrors_base_file(leaf: OverriddenLeaf, evidence: Evidence) -> bool:
    """Return whether a base file had the same override, with the same value below it."""
    return leaf.node_value is not ABSENT and any(
        is_json_equal(base_leaf.node_value, leaf.node_value) for base_leaf in _list_base_overrides(leaf, evidence)
    )


def _is_doubtful_in_base_file(path: KeyPath, evidence: Evidence) -> bool:
    return any(is_prefix(key, path) for key in evidence.doubtful_base_keys)


def _list_base_overrides(leaf: OverriddenLeaf, evidence: Evidence) -> list[OverriddenLeaf]:
    """Return the leaves of base files to which earlier runs wrote the same key and value."""
    key = leaf.path[0]
    return [
        base_leaf
        for overridden in evidence.base_overrides
        if key in overridden
        for base_leaf in iter_written_leaves(key, overridden[key])
        if base_leaf.path == leaf.path and is_json_equal(base_leaf.file_value, leaf.file_value)
    ]
