"""Faults that can be injected into simulated nodes. Each has been seen in practice or models an attacker."""

from collections.abc import Iterable
from dataclasses import dataclass
from enum import StrEnum

from configdb_sync.errors import SettingsError


class FaultKind(StrEnum):
    """The kinds of fault. An argument follows a colon, as in ``delay:2.5``."""

    SILENT = "silent"
    """Never replies, not even to discovery."""
    MUTE = "mute"
    """Replies only to discovery."""
    DELAY = "delay"
    """Replies after the given number of seconds."""
    DUPLICATE = "duplicate"
    """Sends every reply twice."""
    WRONG_HASH = "wrong-hash"
    """Signs replies with the wrong key."""
    WRONG_REQUEST = "wrong-request"
    """Replies with the wrong request ID."""
    FOREIGN = "foreign"
    """Replies with the given node's identity."""
    CODE = "code"
    """Replies with the given status code (1, 4 or 5)."""
    EXIT = "exit"
    """Commands print nothing and exit with the given code. 42 means that they could not be started."""
    PARTIAL = "partial"
    """Loses the last byte of every upload."""
    BINARY = "binary"
    """Commands print binary garbage."""
    OVERSIZE = "oversize"
    """Commands print the given number of bytes."""


_ARGUMENT_RANGES = {
    FaultKind.DELAY: (0.0, 86400.0),
    FaultKind.CODE: (1.0, 5.0),
    FaultKind.EXIT: (0.0, 255.0),
    FaultKind.OVERSIZE: (0.0, 1e8),
}


@dataclass(frozen=True)
class Fault:
    """A fault and its numeric or string argument."""

    kind: FaultKind
    number: float = 0.0
    name: str = ""


def parse_faults(specs: Iterable[str]) -> dict[str, Fault]:
    """Parse specs such as ``7=silent`` and ``8,9=delay:2.5`` into faults by node ID. Raises ``SettingsError``."""
    faults: dict[str, Fault] = {}
    for spec in specs:
        node_ids, separator, text = spec.partition("=")
        if not separator or not node_ids:
            raise SettingsError(f"invalid fault {spec!r}", hint="use NODE=KIND, as in 7=silent")
        faults |= dict.fromkeys(node_ids.split(","), parse_fault(text))
    return faults


def parse_fault(text: str) -> Fault:
    """Parse a fault such as ``delay:2.5``. Raises ``SettingsError``."""
    name, _, argument = text.partition(":")
    try:
        kind = FaultKind(name)
    except ValueError:
        raise SettingsError(f"unknown fault {text!r}", hint=f"use one of: {', '.join(FaultKind)}") from None
    if kind in _ARGUMENT_RANGES:
        low, high = _ARGUMENT_RANGES[kind]
        try:
            number = float(argument)
        except ValueError:
            number = low - 1
        if not low <= number <= high:
            raise SettingsError(f"{text!r}: {kind} takes a number", hint=f"use a number from {low:g} to {high:g}")
        return Fault(kind, number)
    if (kind is FaultKind.FOREIGN) != bool(argument):
        raise SettingsError(
            f"invalid fault {text!r}", hint="foreign requires a node ID, as in foreign:8; the other faults take none"
        )
    return Fault(kind, name=argument)
