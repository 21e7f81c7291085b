"""A real Keystone (v3) on loopback, installed from PyPI into a virtual environment below ``.cache``.

That environment's Python runs this module as the server: ``keystone.py PORT [CERTIFICATE KEY]``. An initialized
database is cached, so the server starts in seconds.
"""

from __future__ import annotations

import base64
import contextlib
import fcntl
import gc
import os
import shutil
import sqlite3
import ssl
import subprocess
import sys
import time
import urllib.error
import urllib.request
from collections.abc import Iterator
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any

import requests
import yaml

START_TIMEOUT_SECONDS = 180.0
REQUEST_TIMEOUT_SECONDS = 30.0
TOKEN_SECONDS = 3600
PASSWORD = "CANARY-admin"
MASTER_PASSWORD = "CANARY-master"
AUTH_OPTIONS = ("--auth", "keystone", "--refused-rate", "0")
"""The options of a service that validates tokens here.

The limit on invalid tokens is off. Otherwise their status would be 401 or 429 depending on the speed of the machine.
"""
SHORT_TOKEN_CACHE = "import configdb_sync.infrastructure.web.keystone_access as k; k.TOKEN_CACHE_SECONDS = 3"
"""Set-up code for a service, with which a test need not wait ten seconds until a revoked token is rejected."""

_CONFIG = """
[database]
connection = sqlite:///{directory}/keystone.db
sqlite_synchronous = false
[token]
provider = fernet
expiration = {expiration}
allow_expired_window = 0
[fernet_tokens]
key_repository = {directory}/fernet
[fernet_receipts]
key_repository = {directory}/fernet
[credential]
key_repository = {directory}/credential
[cache]
enabled = {cache}
backend = oslo_cache.dict
[identity]
password_hash_rounds = 4
"""


@dataclass(frozen=True)
class Keystone:
    """A running Keystone with its data in ``directory``. The user ``admin`` is an admin of the project ``admin``."""

    url: str
    directory: Path
    token_seconds: int = TOKEN_SECONDS
    _admin_tokens: dict[int, str] = field(default_factory=dict, repr=False, compare=False)

    @property
    def environ(self) -> dict[str, str]:
        """The ``OS_*`` variables for logging in as ``admin``."""
        return {
            "OS_AUTH_URL": self.url,
            "OS_USERNAME": "admin",
            "OS_PASSWORD": PASSWORD,
            "OS_PROJECT_NAME": "admin",
            "OS_USER_DOMAIN_ID": "default",
            "OS_PROJECT_DOMAIN_ID": "default",
        }

    def write_settings(self, path: Path, **changes: str) -> Path:
        """Write a private settings file with this login and any changes to it, and return its path."""
        login = {name.removeprefix("OS_").lower(): value for name, value in self.environ.items()} | changes
        path.touch(mode=0o600)
        path.write_text(yaml.safe_dump({"login": login}))
        return path

    def issue_token(self, name: str = "admin", password: str = PASSWORD) -> str:
        """Return a new token of a user, on project ``admin``."""
        scope = {"project": {"name": "admin", "domain": {"id": "default"}}}
        user = {"name": name, "password": password, "domain": {"id": "default"}}
        identity = {"methods": ["password"], "password": {"user": user}}
        body = {"auth": {"identity": identity, "scope": scope}}
        response = requests.post(f"{self.url}/auth/tokens", json=body, timeout=REQUEST_TIMEOUT_SECONDS)
        response.raise_for_status()
        return response.headers["X-Subject-Token"]

    @property
    def _admin_token(self) -> str:
        if self.token_seconds < TOKEN_SECONDS:
            return self.issue_token()
        # A token is reused for only a part of its life, because a run of the long tests outlasts it.
        period = int(time.monotonic()) // (TOKEN_SECONDS // 2)
        if period not in self._admin_tokens:
            self._admin_tokens[period] = self.issue_token()
        return self._admin_tokens[period]

    def is_valid(self, token: str) -> bool:
        """Return whether Keystone accepts a token."""
        headers = {"X-Auth-Token": self._admin_token, "X-Subject-Token": token}
        return (
            requests.get(f"{self.url}/auth/tokens", headers=headers, timeout=REQUEST_TIMEOUT_SECONDS).status_code == 200
        )

    def revoke(self, token: str) -> None:
        """Revoke a token."""
        headers = {"X-Auth-Token": self._admin_token, "X-Subject-Token": token}
        requests.delete(f"{self.url}/auth/tokens", headers=headers, timeout=REQUEST_TIMEOUT_SECONDS).raise_for_status()

    @contextlib.contextmanager
    def serve_with_expiration(self, expiration: int) -> Iterator[Keystone]:
        """Yield a second server on the same database that issues tokens for ``expiration`` seconds."""
        # Without a cache, it sees changes made through the first server at once.
        with _run_process(self.directory, f"{expiration}s", expiration=expiration, cache=False) as server:
            yield server

    @contextlib.contextmanager
    def serve_tls(self, certificate: Path, key: Path) -> Iterator[Keystone]:
        """Yield a second server of this Keystone, over TLS."""
        with _run_process(
            self.directory, certificate.stem, expiration=TOKEN_SECONDS, cache=False, tls=(certificate, key)
        ) as server:
            yield server

    def add_user(self, name: str, password: str, role: str) -> None:
        """Create a user with a role on the project ``admin``. The role is created if necessary."""
        project_id = self.request("GET", "/projects?name=admin&domain_id=default")["projects"][0]["id"]
        if roles := self.request("GET", f"/roles?name={role}")["roles"]:
            role_id = roles[0]["id"]
        else:
            role_id = self.request("POST", "/roles", {"role": {"name": role}})["role"]["id"]
        body = {"user": {"name": name, "password": password, "domain_id": "default"}}
        user_id = self.request("POST", "/users", body)["user"]["id"]
        self.request("PUT", f"/projects/{project_id}/users/{user_id}/roles/{role_id}")

    def create_master_login(self) -> dict[str, str]:
        """Create the domain, projects and administrator of a Fuel master if needed, and return the ``OS_*`` variables.

        The variables name no domain. This administrator's password differs from that of the default domain's ``admin``.
        """
        if not self.request("GET", "/domains?name=fuel")["domains"]:
            domain_id = self.request("POST", "/domains", {"domain": {"name": "fuel"}})["domain"]["id"]
            role_id = self.request("GET", "/roles?name=admin")["roles"][0]["id"]
            user = {"name": "admin", "password": MASTER_PASSWORD, "domain_id": domain_id}
            user_id = self.request("POST", "/users", {"user": user})["user"]["id"]
            self.request("POST", "/projects", {"project": {"name": "services", "domain_id": domain_id}})
            project = {"name": "admin", "domain_id": domain_id}
            project_id = self.request("POST", "/projects", {"project": project})["project"]["id"]
            self.request("PUT", f"/projects/{project_id}/users/{user_id}/roles/{role_id}")
        login = {"OS_USERNAME": "admin", "OS_PASSWORD": MASTER_PASSWORD, "OS_PROJECT_NAME": "admin"}
        return login | {"OS_AUTH_URL": self.url}

    def add_endpoint(self, url: str, region: str = "RegionOne") -> None:
        """Add a ConfigDB endpoint to the catalog."""
        services = self.request("GET", "/services?type=config")["services"]
        if not services:
            services = [
                self.request("POST", "/services", {"service": {"type": "config", "name": "tuning-box"}})["service"]
            ]
        endpoint = {"service_id": services[0]["id"], "interface": "public", "region": region, "url": url}
        self.request("POST", "/endpoints", {"endpoint": endpoint})

    def request(self, method: str, path: str, body: object = None) -> Any:
        """Send a request as ``admin``, and return the parsed response or None."""
        headers = {"X-Auth-Token": self._admin_token}
        response = requests.request(
            method, f"{self.url}{path}", json=body, headers=headers, timeout=REQUEST_TIMEOUT_SECONDS
        )
        response.raise_for_status()
        return response.json() if response.content else None


def install() -> Path:
    """Install Keystone if necessary, and return the Python of its virtual environment."""

    from tests.peers import virtualenvs

    return virtualenvs.ensure_virtualenv("keystone")


@contextlib.contextmanager
def run_server(directory: Path, script: str = __file__) -> Iterator[Keystone]:
    """Yield a Keystone with its data in ``directory``. ``script`` starts the server and receives the port."""
    shutil.copytree(_prepare_template(), directory, dirs_exist_ok=True)
    with _run_process(directory, "hour", expiration=TOKEN_SECONDS, cache=True, script=script) as server:
        with contextlib.closing(sqlite3.connect(directory / "keystone.db")) as database, database:
            database.execute("UPDATE endpoint SET url = ?", (server.url,))
        yield server


def _prepare_template() -> Path:
    """Return a directory with an initialized database and keys, creating it on first use."""

    from tests.peers import virtualenvs

    interpreter = install()
    directory = interpreter.parents[1] / "prepared"
    with directory.with_suffix(".lock").open("w") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        if directory.exists():
            return directory
        staging_directory = directory.with_name("prepared.new")
        shutil.rmtree(staging_directory, ignore_errors=True)
        for name in ("fernet", "credential"):
            _create_key_repository(staging_directory / name)
        config = _write_config(staging_directory, "first", expiration=TOKEN_SECONDS, cache=False)
        manage_command = [str(interpreter.with_name("keystone-manage")), "--config-file", str(config)]
        bootstrap_arguments = ["bootstrap", "--bootstrap-password", PASSWORD, "--bootstrap-region-id", "RegionOne"]
        for interface in ("public", "internal", "admin"):
            bootstrap_arguments += [
                f"--bootstrap-{interface}-url",
                "http://127.0.0.1:1/v3",
            ]  # each copy sets its own URL
        for command in (["db_sync"], bootstrap_arguments):
            virtualenvs.run([*manage_command, *command])
        staging_directory.rename(directory)
    return directory


def _create_key_repository(directory: Path) -> None:
    """Write a staged and a primary Fernet key, like ``keystone-manage fernet_setup``, which takes seconds to start."""
    directory.mkdir(mode=0o700, parents=True)
    for name in ("0", "1"):
        (directory / name).write_bytes(base64.urlsafe_b64encode(os.urandom(32)))


def _write_config(directory: Path, name: str, *, expiration: int, cache: bool) -> Path:
    path = directory / f"{name}.conf"
    path.write_text(_CONFIG.format(directory=directory, expiration=expiration, cache=str(cache).lower()))
    return path


@contextlib.contextmanager
def _run_process(
    directory: Path,
    name: str,
    *,
    expiration: int,
    cache: bool,
    tls: tuple[Path, Path] | None = None,
    script: str = __file__,
) -> Iterator[Keystone]:
    """Yield a Keystone server whose tokens last ``expiration`` seconds. ``name`` is used for its config and log."""
    config = _write_config(directory, name, expiration=expiration, cache=cache)
    # Imported late, because the project is not importable when Keystone's Python runs this module.
    from tests.support.ports import find_free_port

    port = find_free_port()
    url = f"{'http' if tls is None else 'https'}://127.0.0.1:{port}/v3"
    environ = {name: value for name, value in os.environ.items() if not name.startswith(("PYTHON", "OS_"))}
    environ |= {"OS_KEYSTONE_CONFIG_DIR": str(directory), "OS_KEYSTONE_CONFIG_FILES": str(config)}
    log_path = directory / f"{name}.log"
    with log_path.open("wb") as file:
        command = [str(install()), "-P", "-W", "ignore", script, str(port), *map(str, tls or ())]
        process = subprocess.Popen(command, env=environ, stdout=file, stderr=file)
        try:
            _wait_until_ready(process, url, log_path)
            yield Keystone(url, directory, expiration)
        finally:
            process.terminate()
            process.wait(timeout=START_TIMEOUT_SECONDS)


def _wait_until_ready(server: subprocess.Popen[bytes], url: str, log_path: Path) -> None:
    deadline = time.monotonic() + START_TIMEOUT_SECONDS
    while time.monotonic() < deadline and server.poll() is None:
        try:
            with urllib.request.urlopen(url, timeout=2, context=_create_unverified_context()):
                return
        except (urllib.error.URLError, OSError):
            time.sleep(0.1)
    raise RuntimeError(f"Keystone did not start: {log_path.read_text()[-2000:]}")


def _create_unverified_context() -> ssl.SSLContext:
    # This only checks that the server is up, and a test may use an untrusted certificate on purpose.
    context = ssl.create_default_context()
    context.check_hostname, context.verify_mode = False, ssl.CERT_NONE
    return context


def _serve(port: int, *certificate_and_key: str) -> None:
    sys.argv = ["keystone"]  # Keystone parses the command line on import
    from socketserver import ThreadingMixIn
    from wsgiref.simple_server import WSGIRequestHandler, WSGIServer, make_server

    # Collecting garbage would take a fifth of the time that Keystone needs to start.
    gc.disable()
    from keystone.wsgi.api import application

    gc.freeze()
    gc.enable()

    class Server(ThreadingMixIn, WSGIServer):
        daemon_threads = True

    class Handler(WSGIRequestHandler):
        def log_message(self, *_: object) -> None:
            pass

    server = make_server("127.0.0.1", port, application, Server, Handler)
    if certificate_and_key:
        context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
        context.load_cert_chain(*certificate_and_key)
        server.socket = context.wrap_socket(server.socket, server_side=True, do_handshake_on_connect=False)
        os.environ["HTTPS"] = "on"  # where wsgiref looks for the scheme
    server.serve_forever()


if __name__ == "__main__":
    _serve(int(sys.argv[1]), *sys.argv[2:])
