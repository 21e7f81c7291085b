"""The product's own database, a clock that stands still, and a small environment in Nailgun."""

from __future__ import annotations

from collections.abc import Iterator

import pytest

from tests.configdb.legacy import legacy_url
from tests.nailgun.conftest import create_small_nailgun
from tests.store.conftest import clock, store_url
from tests.support.nailgun import Nailgun, serve_with_login

__all__ = ["clock", "legacy_url", "store_url"]


@pytest.fixture
def nailgun() -> Iterator[Nailgun]:
    """Give a Nailgun with a small environment, serving, and a login to it."""
    found = create_small_nailgun()
    with serve_with_login(found):
        yield found
