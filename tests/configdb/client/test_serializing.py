"""A request in the queue for tuning-box gives up only if the server has stopped responding."""

from contextlib import nullcontext
from unittest.mock import Mock

import pytest

from configdb_sync.configdb.client.connection import SerializingTransport
from configdb_sync.errors import ConnectionLostError
from configdb_sync.infrastructure.http.transport import HttpResponse


@pytest.mark.parametrize("is_responding", [True, False])
def test_request_outlasts_its_timeout_while_others_get_responses(
    is_responding: bool, monkeypatch: pytest.MonkeyPatch
) -> None:
    transport = SerializingTransport(Mock(send=lambda _: HttpResponse(200)), timeout=1)

    def time_out_once(**_options: float) -> bool:
        """Stand in for the lock, because real threads would make the order depend on timing."""
        lock.acquire = Mock(return_value=True)
        if is_responding:
            transport.send(Mock())
        return False

    lock = Mock(acquire=time_out_once)
    monkeypatch.setattr(transport, "_lock", lock)
    with nullcontext() if is_responding else pytest.raises(ConnectionLostError, match="still busy"):
        assert transport.send(Mock()).status == 200
