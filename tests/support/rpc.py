"""A base class for fake buses that call nodes one at a time."""

from collections.abc import Iterator, Mapping, Sequence
from typing import Any

from configdb_sync.fuel.mcollective.outcomes import Outcome, Rpc


class SequentialRpc(Rpc):
    """Implements the call methods of ``Rpc`` in terms of ``call_node``, which subclasses provide."""

    def call_node(self, identity: str, agent: str, action: str, data: Mapping[str, Any]) -> Outcome:
        """Call one node and return the outcome."""
        raise NotImplementedError

    def call(
        self,
        agent: str,
        action: str,
        data: Mapping[str, Any],
        identities: Sequence[str],
        *,
        timeout: float,
    ) -> Iterator[Outcome]:
        return self.call_each(agent, action, dict.fromkeys(identities, data), timeout=timeout)

    def call_each(
        self,
        agent: str,
        action: str,
        requests: Mapping[str, Mapping[str, Any]],
        *,
        timeout: float,
    ) -> Iterator[Outcome]:
        for identity, data in requests.items():
            yield self.call_node(identity, agent, action, data)
