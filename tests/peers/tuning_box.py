"""Runs tuning-box 0.1.0 from PyPI on loopback, in a virtual environment under ``.cache``.

That environment's Python runs this file as the server: ``tuning_box.py SQLALCHEMY_URL PORT PREFIX``.
"""

from __future__ import annotations

import contextlib
import os
import sqlite3
import subprocess
import sys
import tempfile
import time
import urllib.error
import urllib.request
from collections.abc import Iterator
from pathlib import Path

START_TIMEOUT_SECONDS = 60.0


def install() -> Path:
    """Create the virtual environment if necessary, and return its Python."""

    from tests.peers import virtualenvs

    return virtualenvs.ensure_virtualenv("tuning-box")


@contextlib.contextmanager
def run_server(database_url: str, prefix: str = "") -> Iterator[str]:
    """Run a server on a database (an SQLAlchemy 1.3 URL), mounted under ``prefix``, and yield its URL."""
    # Imported here because tuning-box's Python also runs this file, and cannot import the project.
    from tests.support.ports import find_free_port

    port = find_free_port()
    command = [str(install()), "-P", "-W", "ignore", __file__, database_url, str(port), prefix]
    environ = {name: value for name, value in os.environ.items() if not name.startswith("PYTHON")}
    with tempfile.TemporaryFile() as log:  # an unread pipe would block the server once it is full
        server = subprocess.Popen(command, env=environ, stderr=log, stdout=subprocess.DEVNULL)
        try:
            url = f"http://127.0.0.1:{port}{prefix}"
            try:
                _wait_until_ready(server, f"{url}/components")
            except RuntimeError as error:
                log.seek(0)
                raise RuntimeError(f"{error}: {log.read().decode()[-2000:]}") from None
            yield url
        finally:
            server.terminate()
            server.wait(timeout=START_TIMEOUT_SECONDS)


def _wait_until_ready(server: subprocess.Popen[bytes], url: str) -> None:
    deadline = time.monotonic() + START_TIMEOUT_SECONDS
    while time.monotonic() < deadline:
        if server.poll() is not None:
            raise RuntimeError("tuning-box exited")
        try:
            with urllib.request.urlopen(url, timeout=2):
                return
        except (urllib.error.URLError, OSError):
            time.sleep(0.1)
    raise RuntimeError("tuning-box did not respond in time")


def _serve(database_url: str, port: int, prefix: str) -> None:
    import sqlalchemy
    from tuning_box import app as tuning_box_app
    from tuning_box import db
    from werkzeug.serving import run_simple
    from werkzeug.wsgi import DispatcherMiddleware

    app = tuning_box_app.build_app()
    app.config["SQLALCHEMY_DATABASE_URI"] = database_url
    app.config["PROPAGATE_EXCEPTIONS"] = False
    is_sqlite = database_url.startswith("sqlite")
    if is_sqlite:
        # By default, each request would open the database and parse its schema.
        pool_options = {"poolclass": sqlalchemy.pool.QueuePool, "max_overflow": -1}
        app.config["SQLALCHEMY_ENGINE_OPTIONS"] = pool_options | {"connect_args": {"check_same_thread": False}}
    with app.app_context():
        if is_sqlite:
            db.fix_sqlite()
            sqlalchemy.event.listen(db.db.engine, "connect", _disable_fsync)
        db.db.create_all()
    application = (
        DispatcherMiddleware(lambda _environ, start_response: _respond_not_found(start_response), {prefix: app})
        if prefix
        else app
    )
    run_simple("127.0.0.1", port, application, threaded=True)


def _disable_fsync(connection: sqlite3.Connection, _record: object) -> None:
    connection.execute("PRAGMA synchronous = OFF")
    connection.execute("PRAGMA journal_mode = MEMORY")


def _respond_not_found(start_response: object) -> list[bytes]:
    start_response("404 Not Found", [("Content-Type", "text/html")])
    return [b"<html>outside of the mount</html>"]


if __name__ == "__main__":
    _serve(sys.argv[1], int(sys.argv[2]), sys.argv[3])
