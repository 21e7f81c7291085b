"""A ConfigDB that can't move definitions refuses moves clearly (PyPI's 0.1.0); nothing is half moved."""

from __future__ import annotations

from collections.abc import Callable
from typing import Any

import pytest

from configdb_sync.configdb.capabilities import EMBEDDED, TUNING_BOX_0_1, TUNING_BOX_MASTER, Capabilities
from configdb_sync.errors import UnavailableError
from configdb_sync.tenants.outbox_worker import check_movable
from configdb_sync.web.errors import HTTPError


class Kind:
    def __init__(self, answer: Callable[[], Capabilities]) -> None:
        self.server_now = answer


def away() -> Capabilities:
    raise UnavailableError("nobody answers")


@pytest.mark.parametrize(("answer", "status"), [(lambda: TUNING_BOX_0_1, 501), (away, 503)])
def test_refused(answer: Callable[[], Capabilities], status: int) -> None:
    client: Any = Kind(answer)
    with pytest.raises(HTTPError) as refusal:
        check_movable(lambda: client)
    assert refusal.value.status == status


@pytest.mark.parametrize("kind", [EMBEDDED, TUNING_BOX_MASTER])
def test_let_through(kind: Capabilities) -> None:
    client: Any = Kind(lambda: kind)
    check_movable(lambda: client)
