"""A base class for results that must not be used as a condition."""

from typing import ClassVar


class NoTruthValue:
    """A base class that makes ``if result:`` raise a ``TypeError`` that explains which attribute to test.

    By default, Python would treat every result as true, including failed and empty results. Defining a truth value
    would be ambiguous: ``if env.sync():`` could mean either "the sync succeeded" or "the sync changed something".
    """

    _truth_hint: ClassVar[str]

    def __bool__(self) -> bool:
        raise TypeError(f"{type(self).__name__} is neither true nor false; test its {self._truth_hint} instead")
