"""U18: a local record that differs from the published digests is trusted only as far as it explains the file."""

from __future__ import annotations

import json
from dataclasses import replace
from typing import Any

import pytest

from configdb_sync.basics.hiera.documents import HieraReader
from configdb_sync.core.sync.digest_records import (
    DigestRecord,
    parse_digest_record,
    reconcile_records,
    recover_record,
    serialize_record,
)
from configdb_sync.infrastructure.store.records import OverriddenKey, Record

OWN = {"a": 1, "b": 1, "c": 1}
PUBLISHED = OWN | {"a": 2}
NEWER = OWN | {"a": 2, "b": 2}
NO_OVERRIDES = Record("", ())


def build_record(own_value: Any, written_value: Any) -> Record:
    return Record("", (), {"key": OverriddenKey(own_value, (written_value,))})


def publish(written_value: Any) -> DigestRecord:
    digests = parse_digest_record(serialize_record(build_record(OWN, written_value)))
    assert digests is not None
    return digests


def reconcile(local_record: Record, digests: DigestRecord, file_value: Any, stored_value: Any) -> Record:
    """Return the record for a file with this value at ``key``, or for a missing file if it is None."""
    file = None if file_value is None else HieraReader().read(json.dumps({"key": file_value}).encode())
    stored_values = {"key": stored_value}
    recovered_record = recover_record(digests, None if file is None else file.values, stored_values, None)
    return reconcile_records(local_record, digests, recovered_record, file, stored_values)


def test_own_value_that_fuel_has_written_again_is_not_ambiguous_if_configdb_has_lost_it() -> None:
    assert recover_record(publish(PUBLISHED), {"key": OWN}, {}, None).is_plain


@pytest.mark.parametrize("written_value", [PUBLISHED, NEWER], ids=["published", "newer"])
def test_local_record_that_explains_the_file_is_used(written_value: Any) -> None:
    local_record = build_record(OWN, written_value)
    record = reconcile(local_record, publish(PUBLISHED), NEWER, OWN)
    assert (record.overridden, record.ambiguous_keys) == (local_record.overridden, ())


@pytest.mark.parametrize(
    ("local_record", "file_value"),
    [
        (NO_OVERRIDES, NEWER),
        (build_record(OWN | {"a": 0}, PUBLISHED), NEWER),
        (replace(build_record(OWN, NEWER), restored=True), NEWER),
        (replace(build_record(OWN, NEWER), ambiguous_keys=("key",)), NEWER),
        (build_record(OWN, NEWER), None),
    ],
    ids=["lacks-an-override", "other-own-value", "from-a-backup", "was-ambiguous", "missing-file"],
)
def test_key_is_ambiguous_if_the_local_record_may_be_outdated(local_record: Record, file_value: Any) -> None:
    assert reconcile(local_record, publish(PUBLISHED), file_value, OWN).ambiguous_keys == ("key",)


def test_removal_that_fuel_has_taken_over_since_it_was_published_is_no_override() -> None:
    remainder = {"b": 1, "c": 1}
    assert reconcile(NO_OVERRIDES, publish(remainder), remainder, remainder).is_plain
