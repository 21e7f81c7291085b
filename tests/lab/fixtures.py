"""The laboratory for tests: one for the whole run, started by the first test that wants it."""

from __future__ import annotations

from collections.abc import Iterator

import pytest

from tests.lab.laboratory import Laboratory, find_missing_prerequisite, run_laboratory


@pytest.fixture(scope="session")
def shared_laboratory(needs_mcollective: None) -> Iterator[Laboratory]:
    """Give a laboratory of four nodes. Use ``laboratory``, which mends what a test has broken."""
    reason = find_missing_prerequisite()
    if reason is not None:
        pytest.skip(reason)
    with run_laboratory() as found:
        yield found


@pytest.fixture
def laboratory(shared_laboratory: Laboratory) -> Laboratory:
    """Give the laboratory with broker and nodes up and the nodes' directories empty."""
    shared_laboratory.reset()
    return shared_laboratory
