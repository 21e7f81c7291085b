"""The public Python API.

The API connects the other packages, which implement the features. It returns values and never prints.

- The modules directly in this package are the public interface. The entry point is the ``workspace`` module.
- The ``wiring`` subpackage builds the clients, sync runs and override editors that the public interface uses.
- The ``admin`` subpackage implements the commands that have no public class.

The exported names are listed in the ``public`` module. They are imported on first use, because every command loads this
package but needs only a part of it.
"""

import importlib
from typing import TYPE_CHECKING

if TYPE_CHECKING:
    from configdb_sync.api.public import *  # noqa: F403
else:

    def __getattr__(name: str) -> object:
        # Python also calls this function for submodules that are not loaded yet. Their names are lowercase.
        if name == "__all__" or name[:1].isupper():
            public = importlib.import_module(f"{__name__}.public")
            if hasattr(public, name):
                return getattr(public, name)
        raise AttributeError(f"module {__name__!r} has no attribute {name!r}")

    def __dir__() -> list[str]:
        return sorted({*globals(), *__getattr__("__all__")})
