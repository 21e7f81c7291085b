"""The RPC interface and the outcomes that a call can have for each node."""

from collections.abc import Collection, Iterator, Mapping, Sequence
from dataclasses import dataclass, field
from typing import Protocol

from configdb_sync.fuel.mcollective.marshal import RubyValue

UNREADABLE_REPLY_CODE = -1
"""The code of an ``ErrorReply`` for a correctly signed reply whose body could not be parsed."""


@dataclass(frozen=True)
class Reply:
    """A successful reply (status code 0).

    ``data`` holds the action's outputs, with strings as bytes. ``sent_at`` is the Unix time on the node's clock when it
    replied, or 0 if the reply has no timestamp.
    """

    identity: str
    data: Mapping[str, RubyValue] = field(repr=False)
    sent_at: int = field(default=0, compare=False)


@dataclass(frozen=True)
class ErrorReply:
    """A reply that reports a failure or cannot be parsed.

    The code is MCollective's status code (1 to 5), or ``UNREADABLE_REPLY_CODE`` if the reply cannot be parsed. ``text``
    is the sanitized status message.
    """

    identity: str
    code: int
    text: str


@dataclass(frozen=True)
class NoReply:
    """No valid reply arrived in time. ``reason`` lists the known or likely causes."""

    identity: str
    reason: str


type Outcome = Reply | ErrorReply | NoReply


class Rpc(Protocol):
    """Calls agents on nodes. Callers depend only on this protocol, so that tests can substitute a fake bus."""

    def call_each(
        self,
        agent: str,
        action: str,
        requests: Mapping[str, Mapping[str, RubyValue]],
        *,
        timeout: float,
    ) -> Iterator[Outcome]:
        """Call nodes concurrently and yield exactly one outcome per identity, in order of arrival.

        ``requests`` maps each identity to the action's inputs. ``timeout`` is in seconds and starts when a node's
        request is sent. Requests are resent after a lost connection even though a node may have received them, so
        they must be safe to repeat. Raises ``BusError`` if the bus is unusable and ``MarshalError`` if the inputs
        cannot be serialized.
        """

    def call(
        self,
        agent: str,
        action: str,
        data: Mapping[str, RubyValue],
        identities: Sequence[str],
        *,
        timeout: float,
    ) -> Iterator[Outcome]:
        """Like ``call_each``, but with the same inputs for every node. Duplicate identities are called once."""
        requests = dict.fromkeys(identities, data)
        return self.call_each(agent, action, requests, timeout=timeout)

    def has_replied_twice(self, identity: str) -> bool:
        """Return whether a node has sent two replies to one request, which means that two daemons use its identity."""
        del identity
        return False

    def discover(self, *, timeout: float, expected: Collection[str] = ()) -> list[str]:
        """Return the sorted identities of the nodes that reply to a ping.

        Waits ``timeout`` seconds, or until all ``expected`` nodes have replied. Raises ``BusError``.
        """
