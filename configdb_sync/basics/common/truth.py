"""A base class for results that must not be used as a condition (F11)."""

from __future__ import annotations

from typing import ClassVar


class NoTruthValue:
    """Makes ``if result:`` raise ``TypeError``, with a message that names what to test instead.

    Python would treat every result as true, even a failed or an empty one. No other answer is safe either, because
    ``if env.sync():`` may mean "has succeeded" as well as "has changed something".
    """

    _truth_hint: ClassVar[str]

    def __bool__(self) -> bool:
        raise TypeError(f"{type(self).__name__} is neither true nor false; test its {self._truth_hint} instead")
