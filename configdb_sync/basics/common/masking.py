"""Masking of secrets in a cloud's settings.

A secret is displayed as a placeholder that contains a short HMAC, computed with a key from the state directory. Equal
secrets have equal placeholders, but a secret cannot be guessed from its placeholder without the key.

``secret_patterns`` detects secrets, and ``core.overrides.model.secrets`` builds the masker for an environment.
"""

import hashlib
import hmac
import re
from collections import defaultdict
from collections.abc import Iterable, Iterator, Sequence
from dataclasses import dataclass, field, replace
from functools import cached_property, partial
from itertools import groupby
from operator import itemgetter
from typing import NamedTuple

from configdb_sync.basics.common.blocks import BlockMemo
from configdb_sync.basics.common.jsonvalues import ABSENT, Document, Json, dumps_canonical
from configdb_sync.basics.common.names import CONFIGURATION_KEY
from configdb_sync.basics.common.secret_patterns import (
    find_labeled_secrets,
    is_distinctive,
    is_generated_word,
    is_secret_name,
    is_secret_option,
    iter_secrets_in_text,
)

_PLACEHOLDER = re.compile(r"<masked [0-9a-f]+>")
MIN_COPY_LENGTH = 6
"""The minimum length of a secret that is searched for inside other strings. Shorter secrets would match by chance."""
_MAX_COMPARED_LENGTH = 64
"""The number of leading characters of a secret that are compared when searching a string for the secret."""
_MAX_SCANNED_SECRETS = 64
"""The maximum number of secrets for which plain substring searches are faster than using the prefix index."""

Path = tuple[str, ...]
"""The sequence of keys from the root of a document to a value. List indexes are represented as strings."""


def is_secret_path(path: Sequence[str]) -> bool:
    """Return whether any key on the path has a secret-like name. An option's ``ensure`` is never secret."""
    if len(path) == 4 and (path[0], path[-1]) == (CONFIGURATION_KEY, "ensure"):
        return False
    return any(_ends_with_secret_name(path[:length]) for length in range(1, len(path) + 1))


def _ends_with_secret_name(path: Sequence[str]) -> bool:
    """Return whether the last key of a path has a secret-like name. For a service option, check the option name."""
    if len(path) == 3 and path[0] == CONFIGURATION_KEY and "/" in path[2]:
        return is_secret_option(path[2])
    return bool(path) and is_secret_name(path[-1])


def contains_mask(value: Json) -> bool:
    """Return whether a value contains a placeholder produced by ``Masker``, in any string or key."""
    if isinstance(value, dict):
        return any(map(contains_mask, value.items()))
    if isinstance(value, list | tuple):
        return any(map(contains_mask, value))
    return isinstance(value, str) and _PLACEHOLDER.search(value) is not None


def iter_mask_pointers(value: Json, pointer: str = "") -> Iterator[str]:
    """Yield the JSON Pointer (RFC 6901) of each string or mapping entry that contains a placeholder.

    >>> list(iter_mask_pointers({"users": [{"name": "ops", "a/b": "<masked 7d9b95a8>"}]}))
    ['/users/0/a~1b']
    """
    if isinstance(value, (dict, list)):
        for key, child in _iter_children(value):
            child_pointer = f"{pointer}/{key.replace('~', '~0').replace('/', '~1')}"
            yield from [child_pointer] if contains_mask(key) else iter_mask_pointers(child, child_pointer)
    elif contains_mask(value):
        yield pointer


def erase_digests(value: Json) -> Json:
    """Replace the placeholders in a masked value with placeholders that do not depend on the secrets.

    Normally, equal secrets have equal placeholders, so a user who knows one password could see where else it is used.
    This function turns every masked value into ``<masked 00000000>``. The keys of a mapping must remain unique, so a
    masked key contains its position in the mapping instead of zeros.
    """
    if isinstance(value, dict):
        return {
            f"<masked {index:08x}>" if _PLACEHOLDER.fullmatch(key) else key: erase_digests(child)
            for index, (key, child) in enumerate(value.items())
        }
    if isinstance(value, list):
        return [erase_digests(child) for child in value]
    return "<masked 00000000>" if isinstance(value, str) and _PLACEHOLDER.fullmatch(value) else value


class _ScannedBlock(NamedTuple):
    """The secrets found in the value of a top-level key.

    Attributes:
        paths: The paths of values that an adjacent field or list item labels as secret.
        values: The secret strings that are distinctive enough to be masked wherever they occur.
    """

    paths: set[Path]
    values: set[str]


@dataclass(frozen=True)
class Masker:
    """Replaces secrets with placeholders. Thread-safe.

    Attributes:
        secret_keys: Paths that are secret regardless of their names, such as the keys of sensitive rules.
        secret_fields: Path endings, one or two keys long, that make a value secret at any depth. For example,
            ``("bmc", "pin")`` matches every path that ends in ``bmc.pin``. Only the ending is compared because Fuel
            repeats a node's attributes under several different paths.
        secret_values: Strings that are secret wherever they occur.
        show_secrets: Whether to disable masking.
    """

    key: bytes = field(repr=False)
    secret_keys: frozenset[Path] = frozenset()
    secret_fields: frozenset[Path] = frozenset()
    secret_values: frozenset[str] = field(default=frozenset(), repr=False)
    show_secrets: bool = False
    _scanned_blocks: BlockMemo[_ScannedBlock] = field(default_factory=BlockMemo, repr=False, compare=False)

    def with_secrets(
        self, *, keys: Iterable[Path] = (), fields: Iterable[Path] = (), values: Iterable[str] = ()
    ) -> Masker:
        """Return a masker with these additional ``secret_keys``, ``secret_fields`` and ``secret_values``."""
        return replace(
            self,
            secret_keys=self.secret_keys.union(keys),
            secret_fields=self.secret_fields.union(fields),
            secret_values=self.secret_values.union(values),
        )

    def with_secrets_in(self, documents: Iterable[Document]) -> Masker:
        """Return a masker that also remembers the secrets in ``documents``, and masks them wherever they appear.

        The new masker detects copies of these secrets under other keys. It also remembers the path of each secret. For
        example, in ``{name: db_password, value: x}``, only ``name`` shows that ``x`` is a secret. Remembering the path
        keeps ``x`` masked when ``value`` is later displayed alone.
        """
        if self.show_secrets:
            return self
        paths: set[Path] = set()
        values: set[str] = set()
        latest_blocks: dict[str, Json] = {}
        for document in documents:
            for key, block in document.items():
                # The versions of a document share most of their blocks.
                if latest_blocks.get(key, ABSENT) is not block:
                    latest_blocks[key] = block
                    # A secret key that was learned from another block can reveal more secrets in this one.
                    memo_key = key, self._secret_keys_by_block.get(key), self.secret_fields
                    scanned_block = self._scanned_blocks.compute(memo_key, partial(self._scan_block, key), block)
                    paths |= scanned_block.paths
                    values |= scanned_block.values
        if paths <= self.secret_keys and values <= self.secret_values:
            return self
        return replace(self, secret_keys=self.secret_keys | paths, secret_values=self.secret_values | values)

    def with_keys_of_copies(self, value: Json, path: Path = ()) -> Masker:
        """Find the keys in ``value`` that hold a known secret, and return a masker that treats these keys as secret.

        The new masker hides any value of these keys. This matters because, on another node or in another version of the
        document, the same key may hold a password that the masker has never seen. ``path`` is the location of ``value``
        in its document.
        """
        paths = [copy_path for copy_path in self._iter_paths_of_copies(path, value) if not self.is_secret(copy_path)]
        return self.with_secrets(keys=paths) if paths else self

    def is_secret(self, path: Sequence[str]) -> bool:
        """Return whether the entire value at ``path``, including all nested values, is secret."""
        return not self.show_secrets and any(
            self._starts_secret(tuple(path[:length])) for length in range(len(path) + 1)
        )

    def format_placeholder(self, value: Json) -> str:
        """Return the placeholder for a secret value. Equal values have equal placeholders."""
        digest = hmac.new(self.key, dumps_canonical(value).encode("ascii"), hashlib.sha256).hexdigest()
        return f"<masked {digest[:8]}>"

    def mask(self, path: Sequence[str], value: Json) -> Json:
        """Return ``value`` with a placeholder in place of each scalar or mapping key that contains a secret.

        ``path`` is the location of ``value`` in its document. Null, booleans, empty strings and ``ABSENT`` reveal
        nothing, so they are not masked.
        """
        return value if self.show_secrets else self._mask_leaves(tuple(path), value, secret=self.is_secret(path))

    def mask_path(self, path: Sequence[str]) -> Path:
        """Return a path with a placeholder for each key that is itself a secret."""
        if self.show_secrets:
            return tuple(path)
        masked_keys, is_below_secret = [], False
        for length, key in enumerate(path, 1):
            masked_keys.append(self._mask_key(key, is_below_secret=is_below_secret))
            is_below_secret = is_below_secret or self._starts_secret(tuple(path[:length]))
        return tuple(masked_keys)

    def mask_sensitive(self, path: Path, value: Json) -> Json:
        """Like ``mask``, but mask only ``secret_keys`` and ``secret_values``, not values that merely look secret."""
        if path in self.secret_keys or (isinstance(value, str) and self.contains_secret_value(value)):
            return self._mask_leaves(path, value, secret=True)
        if path and not self.secret_values and path[0] not in self._secret_keys_by_block:
            return value
        if isinstance(value, dict):
            return {key: self.mask_sensitive((*path, key), child) for key, child in value.items()}
        return [self.mask_sensitive(path, child) for child in value] if isinstance(value, list) else value

    def _starts_secret(self, path: Path) -> bool:
        """Return whether the last segment of a path makes it secret."""
        return (
            path in self.secret_keys
            or path[-2:] in self.secret_fields
            or path[-1:] in self.secret_fields
            or _ends_with_secret_name(path)
        )

    def _mask_leaves(self, path: Path, value: Json, *, secret: bool) -> Json:
        """Mask the secret scalars in ``value``, which is located at ``path``.

        If ``secret`` is true, mask all scalars.
        """
        if isinstance(value, (dict, list)):
            labeled_keys, masked_children = find_labeled_secrets(value), {}
            for key, child in _iter_children(value):
                is_secret = secret or key in labeled_keys or self._starts_secret((*path, key))
                masked_children[key] = self._mask_leaves((*path, key), child, secret=is_secret)
            if isinstance(value, list):
                return list(masked_children.values())
            return {self._mask_key(key, is_below_secret=secret): child for key, child in masked_children.items()}
        if value is None or value is ABSENT or isinstance(value, bool):
            return value
        if isinstance(value, str) and (not value or _PLACEHOLDER.fullmatch(value)):
            return value
        is_secret = secret or (isinstance(value, str) and self._contains_secret(value))
        return self.format_placeholder(value) if is_secret else value

    def _mask_key(self, key: str, *, is_below_secret: bool) -> str:
        # A key nested under a secret name may be an ordinary field name or the secret itself, as in
        # `tokens: {TOKEN: user}`.
        is_secret = (is_below_secret and is_generated_word(key)) or self._contains_secret(key)
        return self.format_placeholder(key) if key and is_secret and not _PLACEHOLDER.fullmatch(key) else key

    def _contains_secret(self, text: str) -> bool:
        return self.contains_secret_value(text) or next(iter_secrets_in_text(text), None) is not None

    def contains_secret_value(self, text: str) -> bool:
        """Return whether a string equals or contains any of the ``secret_values``."""
        if text in self.secret_values:
            return True
        lengths_by_prefix, compared_parts = self._secret_index
        if len(compared_parts) <= _MAX_SCANNED_SECRETS:
            return any(part in text for part in compared_parts)
        return any(
            text[start : start + length] in compared_parts
            for start in range(len(text) - MIN_COPY_LENGTH + 1)
            for length in lengths_by_prefix.get(text[start : start + MIN_COPY_LENGTH], ())
        )

    @cached_property
    def _secret_keys_by_block(self) -> dict[str, frozenset[Path]]:
        groups = groupby(sorted(filter(None, self.secret_keys)), itemgetter(0))
        return {key: frozenset(paths) for key, paths in groups}

    @cached_property
    def _secret_index(self) -> tuple[dict[str, set[int]], set[str]]:
        """An index for finding secrets inside a string, in time that does not depend on the number of secrets.

        The first item maps each secret's prefix to the lengths of the secrets with that prefix. The second item is the
        set of secrets, truncated to ``_MAX_COMPARED_LENGTH``.
        """
        parts = {secret[:_MAX_COMPARED_LENGTH] for secret in self.secret_values if len(secret) >= MIN_COPY_LENGTH}
        lengths_by_prefix = defaultdict(set)
        for part in parts:
            lengths_by_prefix[part[:MIN_COPY_LENGTH]].add(len(part))
        return lengths_by_prefix, parts

    def _iter_paths_of_copies(self, path: Path, value: Json) -> Iterator[Path]:
        if isinstance(value, (dict, list)):
            for key, child in _iter_children(value):
                yield from self._iter_paths_of_copies((*path, key), child)
        elif isinstance(value, str) and self.contains_secret_value(value):
            yield path

    def _scan_block(self, key: str, block: Json) -> _ScannedBlock:
        """Find the secrets in the value of a top-level key."""
        scanned_block = _ScannedBlock(set(), set())
        self._collect_secrets((key,), block, scanned_block, secret=self._starts_secret((key,)))
        return scanned_block

    def _collect_secrets(self, path: Path, value: Json, result: _ScannedBlock, *, secret: bool) -> None:
        """Add the secrets in the ``value`` at ``path`` to ``result``."""
        if isinstance(value, str):
            if secrets := (*iter_secrets_in_text(value), *([value] if secret else ())):
                result.values.update(filter(is_distinctive, secrets))
        elif isinstance(value, (dict, list)):
            labeled_keys = find_labeled_secrets(value)
            result.paths.update([(*path, key) for key in labeled_keys])
            # In `credentials: {user, host, password}`, all three values are masked, but copies of the user and host
            # elsewhere are not secret.
            is_secret_list = secret and isinstance(value, list)
            for key, child in _iter_children(value):
                child_path = (*path, key)
                is_secret = is_secret_list or key in labeled_keys or self._starts_secret(child_path)
                self._collect_secrets(child_path, child, result, secret=is_secret or (secret and _is_token(child)))


def _is_token(value: Json) -> bool:
    return isinstance(value, str) and is_generated_word(value)


def _iter_children(container: dict[str, Json] | list[Json]) -> Iterator[tuple[str, Json]]:
    if isinstance(container, dict):
        return iter(container.items())
    return ((str(index), item) for index, item in enumerate(container))
