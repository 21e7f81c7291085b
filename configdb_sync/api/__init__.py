"""The public Python API. It wires the other packages together, returns values and never prints.

The modules here are the facade, whose entry point is ``workspace``. ``wiring`` builds the clients, runs and editors
that they use, and ``admin`` serves the commands that have no public class. The features themselves are in the layers
below.

The names in ``public`` are imported on first use, because every command loads this package but needs only a part of it.
"""

import importlib
from typing import TYPE_CHECKING

if TYPE_CHECKING:
    from configdb_sync.api.public import *  # noqa: F403
else:

    def __getattr__(name: str) -> object:
        # Python also asks for the submodules that are not loaded yet. Their names are in lower case.
        if name == "__all__" or name[:1].isupper():
            public = importlib.import_module(f"{__name__}.public")
            if hasattr(public, name):
                return getattr(public, name)
        raise AttributeError(f"module {__name__!r} has no attribute {name!r}")

    def __dir__() -> list[str]:
        return sorted({*globals(), *__getattr__("__all__")})
