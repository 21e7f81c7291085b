"""Fixtures for a laboratory that is shared by the whole test session and started on first use."""

from collections.abc import Iterator

import pytest

from tests.lab.laboratory import Laboratory, find_missing_prerequisite, run_laboratory


@pytest.fixture(scope="session")
def shared_laboratory(needs_mcollective: None) -> Iterator[Laboratory]:
    """A laboratory with four nodes. Tests should use ``laboratory``, which resets it."""
    reason = find_missing_prerequisite()
    if reason is not None:
        pytest.skip(reason)
    with run_laboratory() as running_lab:
        yield running_lab


@pytest.fixture
def laboratory(shared_laboratory: Laboratory) -> Laboratory:
    """The shared laboratory, with the broker and nodes running and the nodes' directories empty."""
    shared_laboratory.reset()
    return shared_laboratory
