"""Serve Keystone with two gunicorn workers, like the tenant service. Keystone's Python runs this with a port."""

import sys
from typing import Any

from gunicorn.app.base import BaseApplication

PORT = int(sys.argv[1])
sys.argv = ["keystone"]  # Keystone parses the command line on import


class KeystoneServer(BaseApplication):  # type: ignore[misc]  # gunicorn has no types
    """Keystone as a gunicorn application."""

    def load_config(self) -> None:
        """Configure gunicorn."""
        # One thread per worker, because Keystone loads its policy lazily and denies concurrent requests meanwhile.
        workers = {"workers": 2, "worker_class": "gthread", "threads": 1}
        settings = {"bind": f"127.0.0.1:{PORT}", "control_socket_disable": True, **workers}
        for name, value in settings.items():
            self.cfg.set(name, value)

    def load(self) -> Any:
        """Return the WSGI application. Each worker calls this once."""
        from keystone.wsgi.api import application  # type: ignore[import-not-found]

        return application


KeystoneServer().run()
