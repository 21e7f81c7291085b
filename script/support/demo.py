"""Show a sync, an override over HTTP, a tenant and its status, on a temporary copy of some node directories."""

import argparse
import difflib
import json
import os
import re
import shlex
import shutil
import signal
import stat
import subprocess
import sys
import tempfile
import textwrap
from collections.abc import Iterator, Mapping
from contextlib import contextmanager, suppress
from dataclasses import dataclass, field, replace
from http import HTTPStatus
from pathlib import Path

import psutil
import requests
from rich.console import Console
from rich.text import Text

from configdb_sync.basics.common.exit_codes import ExitCode
from configdb_sync.basics.common.masking import is_secret_path
from configdb_sync.basics.common.wording import format_names
from configdb_sync.basics.hiera.documents import HieraReader
from configdb_sync.basics.hiera.layouts import NodeFacts, detect_layout, extract_facts
from configdb_sync.core.inventory.nodes import Node
from configdb_sync.errors import ConfigDBSyncError, NodeError
from configdb_sync.fuel.nodes.directory import DirectoryNodes
from configdb_sync.fuel.nodes.node_files import NodeSnapshot

ROOT = Path(__file__).resolve().parents[2]
EXAMPLE = ROOT / "examples/small-cloud"
EXAMPLE_MANIFESTS = ROOT / "examples/modules"
NODES = "nodes"
WIDTH = 96
TENANT = "blue"
HTTP_TIMEOUT_SECONDS = 120
STOP_TIMEOUT_SECONDS = 10

INTRODUCTION = """
Fuel installs OpenStack clouds. It writes the settings of each server ("node") to YAML files in /etc/hiera, where
Puppet reads them. In every deployment, this plugin's task runs `configdb-sync sync`, which uploads the files to
ConfigDB and writes them back with your overrides. This demo does not need Fuel: it works on a copy of {source}.
"""
CONCLUSION = """
Next, follow docs/tutorial.md to run the commands yourself. If you are root, `script/lab` then starts a small cloud
with a real RabbitMQ and MCollective, in which you can run Fuel's task and roll out a change.
"""


class DemoError(Exception):
    """The demo cannot continue."""


@dataclass(frozen=True)
class ApiUser:
    """Someone who uses an endpoint of the tenant service."""

    name: str
    url: str
    token: str = field(repr=False)


class Session:
    """Runs and prints commands in a temporary directory."""

    def __init__(self, directory: Path, console: Console, manifests: Path | None) -> None:
        self.nodes = directory / NODES
        self._directory = directory
        self._console = console
        settings = directory / "settings.yaml"
        settings.touch(mode=0o600)
        settings.write_text("{}\n", encoding="utf-8")
        overrides = {
            "CONFIGDB_SYNC_SETTINGS": str(settings),
            "CONFIGDB_SYNC_STATE": str(directory / "state"),
            "PATH": f"{Path(sys.executable).parent}{os.pathsep}{os.environ.get('PATH', os.defpath)}",
        }
        if manifests is not None:
            overrides["CONFIGDB_SYNC_MANIFESTS"] = str(manifests)
        inherited = {
            name: value for name, value in os.environ.items() if not name.startswith(("CONFIGDB_SYNC_", "OS_"))
        }
        self.environ: Mapping[str, str] = inherited | overrides

    def print_paragraph(self, text: str) -> None:
        self._console.print(textwrap.fill(" ".join(text.split()), min(WIDTH, self._console.width)), markup=False)

    def print_heading(self, text: str) -> None:
        self._console.print()
        self._console.rule(Text(text, style="bold"), align="left", style="dim")

    def print_command(self, text: str, prompt: str = "$") -> None:
        self._console.print(f"{prompt} {text}", style="bold", markup=False, soft_wrap=True)

    def print_output(self, text: str) -> None:
        self._console.out(text)

    def run_command(self, *arguments: str, summary_only: bool = False, exit_code: int = 0) -> None:
        """Print a command and its output. With ``summary_only``, print only the first line.

        Raises ``DemoError`` unless the command exits with ``exit_code``.
        """
        self.print_command(f"{shlex.join(arguments)}{' | head -1' if summary_only else ''}")
        process = subprocess.run(
            arguments, cwd=self._directory, env=self.environ, check=False, stdout=subprocess.PIPE, text=True
        )
        is_expected = process.returncode == exit_code
        output = process.stdout.rstrip("\n")
        self.print_output(output.partition("\n")[0] if summary_only and is_expected else output)
        if not is_expected:
            raise DemoError(f"the command ended with exit code {process.returncode} instead of {exit_code}")

    def sync(self, *options: str) -> None:
        """Sync the nodes, and print the summary. Raises ``DemoError``."""
        self.run_command("configdb-sync", "sync", "--from", NODES, *options, summary_only=True)

    def capture_output(self, *arguments: str) -> str:
        """Return a command's output without printing anything. Raises ``DemoError`` if the command fails."""
        process = subprocess.run(arguments, env=self.environ, check=False, capture_output=True, text=True)
        if process.returncode:
            raise DemoError(f"the command failed: {process.stderr.strip()}")
        return process.stdout.strip()

    def fetch_tenant_token(self) -> str:
        """Return the tenant's token. Print the command but not the token. Raises ``DemoError``."""
        arguments = ("configdb-sync", "tenant", "token", TENANT)
        self.print_command(f"token=$({shlex.join(arguments)})")
        return self.capture_output(*arguments)

    @contextmanager
    def serve_tenants(self) -> Iterator[tuple[ApiUser, str]]:
        """Run the tenant service on free ports, and yield its operator and its public URL. Raises ``DemoError``."""
        addresses = ("--admin", "127.0.0.1:0", "--public", "127.0.0.1:0")
        # Without --max-age, the service would answer with a cached status for ten seconds.
        arguments = ("configdb-sync", "serve", "tenants", *addresses, "--max-age", "0")
        self.print_command(f"{shlex.join(arguments)} &")
        log_path = self._directory / "tenants.log"
        with (
            log_path.open("wb") as log,
            subprocess.Popen(arguments, env=self.environ, stdout=subprocess.PIPE, stderr=log, text=True) as process,
        ):

            def read_announcement(prefix: str) -> str:
                for line in process.stdout or ():
                    if line.startswith(prefix):
                        return line.removeprefix(prefix).strip()
                raise DemoError(f"the tenant service did not start: {log_path.read_text(encoding='utf-8').strip()}")

            try:
                admin_url = read_announcement("the tenant admin API listens on")
                token_path = Path(read_announcement("the admin token is in"))
                public_url = read_announcement("the public endpoint listens on")
                yield ApiUser("operator", admin_url, token_path.read_text(encoding="utf-8").strip()), public_url
            finally:
                process.terminate()
                process.wait()

    def send_request(
        self, caller: ApiUser, method: str, path: str, expected: HTTPStatus = HTTPStatus.OK, body: object = None
    ) -> requests.Response:
        """Print and send an HTTP request with an optional JSON body. Raises ``DemoError`` on an unexpected status.

        The status is printed too, unless it is 200. In that case, the caller prints the relevant part of the body.
        """
        self.print_command(f"{method} {path}", prompt=f"{caller.name}>")
        if body is not None:
            self.print_command(json.dumps(body), prompt=" " * len(f"{caller.name}>"))
        with requests.Session() as http:
            # A proxy from the environment would see the token, and could not reach this machine's loopback address.
            http.trust_env = False
            http.headers["X-Auth-Token"] = caller.token
            response = http.request(
                method, caller.url + path, json=body, allow_redirects=False, timeout=HTTP_TIMEOUT_SECONDS
            )
        if response.status_code != expected:
            reason = response.reason if response.ok else response.json()["error"]["message"]
            raise DemoError(f"the service answered {response.status_code} instead of {expected}: {reason}")
        if expected != HTTPStatus.OK:
            location = response.headers.get("Location")
            self.print_output(f"{response.status_code} {response.reason}{f': {location}' if location else ''}")
        return response

    def build_shell_commands(self) -> list[str]:
        """Return the shell commands that put a user into this session's directory and environment."""
        names = sorted(name for name in self.environ if name.startswith("CONFIGDB_SYNC_"))
        exports = [f"{name}={shlex.quote(self.environ[name])}" for name in names]
        path = f"PATH={shlex.quote(str(Path(sys.executable).parent))}:$PATH"
        return [f"cd {shlex.quote(str(self._directory))}", f"export {' '.join([*exports, path])}"]


def read_files(root: Path) -> dict[str, bytes]:
    """Return the content of every file and the target of every link below ``root``, by path."""
    contents = {}
    for path in sorted(root.rglob("*")):
        name = path.relative_to(root).as_posix()
        if path.is_symlink():
            contents[name] = b"link to " + os.fsencode(path.readlink())
        elif path.is_file():
            contents[name] = path.read_bytes()
    return contents


def copy_nodes(source: Path, destination: Path) -> list[str]:
    """Make a writable copy of the node directories, preserving links. Return the node IDs."""
    if not source.is_dir():
        raise DemoError(f"{source} is not a directory")
    directories = sorted(path for path in source.glob("node-*") if (path / "etc/hiera").is_dir())
    if not directories:
        raise DemoError(f"{source} contains no node-<id>/etc/hiera; see docs/reference/data-sources.md")
    for directory in directories:
        shutil.copytree(directory, destination / directory.name, symlinks=True)
    for path in [destination, *destination.rglob("*")]:
        if not path.is_symlink():
            path.chmod(stat.S_IMODE(path.stat().st_mode) | (0o700 if path.is_dir() else 0o600))
    return sorted(
        (directory.name.removeprefix("node-") for directory in directories), key=lambda text: (len(text), text)
    )


def read_node(session: Session, node_id: str) -> NodeSnapshot:
    """Read a node's files and resolve its links, as a sync does. Raises ``NodeError``."""
    (node,) = DirectoryNodes(session.nodes, env=None).read([node_id])
    if isinstance(node, NodeError):
        raise node
    return node


def read_node_facts(node: NodeSnapshot) -> NodeFacts:
    """Return the facts in a node's base files. Raises ``DemoError`` if they are missing or invalid."""
    try:
        layout = detect_layout(node.files)
        return extract_facts(
            layout, {path: HieraReader().read(node.files[path].content).values for path in layout.base_files}
        )
    except ConfigDBSyncError as error:
        raise DemoError(f"node {node.node_id}: {error}") from error


def choose_override(node: NodeSnapshot, facts: NodeFacts) -> tuple[str, bool]:
    """Return a top-level key of a node's base files and a different value for it, or else a new key and True.

    Only booleans are chosen, because any other value could be a secret, which the demo would print. Fuel's ``debug`` is
    preferred. A key is skipped if a file that Fuel does not generate may contain it, because that file could hide it.
    """
    fuel_files = {*detect_layout(node.files).base_files, "globals.yaml"}
    other_text = b"\n".join(file.content for path, file in node.files.items() if path not in fuel_files)
    for key in sorted(facts.scope, key=lambda name: (name != "debug", name)):
        is_printable = isinstance(facts.scope[key], bool) and key.isidentifier() and not is_secret_path((key,))
        if is_printable and not re.search(rf"\b{key}\b".encode(), other_text):
            return key, not facts.scope[key]
    return "demo_flag", True


def show_changed_lines(session: Session, key: str, old_files: Mapping[str, bytes]) -> None:
    """Print the lines of a key that differ from ``old_files``. Raises ``DemoError`` if there are none."""
    # Other lines are omitted, because they may contain secrets.
    key_line = re.compile(rf"""[-+] *["']?{key}["']?: \w+,? *(?:#.*)?\s*""")
    report = []
    for name, content in read_files(session.nodes).items():
        old_lines, new_lines = (
            text.decode(errors="replace").splitlines() for text in (old_files.get(name, b""), content)
        )
        if changes := list(filter(key_line.fullmatch, difflib.unified_diff(old_lines, new_lines, n=0, lineterm=""))):
            report += [f"{NODES}/{name}", *(f"  {line[0]} {line[1:].partition('#')[0].strip()}" for line in changes)]
    if not report:
        raise DemoError(f"the sync did not write {key} to any file")
    session.print_output("\n".join(report))


def restore_files(session: Session, original_files: Mapping[str, bytes]) -> None:
    """Simulate a deployment, in which Fuel rewrites the files without the overrides."""
    # If no file can take a new key, the sync creates one. A reinstalled node would not have it.
    for name in read_files(session.nodes).keys() - original_files.keys():
        (session.nodes / name).unlink()
    for name, content in original_files.items():
        if not (session.nodes / name).is_symlink():
            (session.nodes / name).write_bytes(content)


@contextmanager
def damage_file(session: Session, node: NodeSnapshot, name: str) -> Iterator[None]:
    """Make one of a node's Hiera files invalid YAML until the block ends."""
    root = session.nodes / f"node-{node.node_id}"
    content = node.files[name].content
    # Find the file by its content, because its path may be an absolute symlink that points into this machine's /etc.
    paths = [root / path for path, candidate in read_files(root).items() if candidate == content]
    try:
        for path in paths:
            path.write_bytes(content + b"\ndebug: true: false\n")
        yield
    finally:
        for path in paths:
            path.write_bytes(content)


def show_status(session: Session, tenant: ApiUser, path: str, expected: str) -> None:
    """Show the status of a resource as its tenant sees it. Raises ``DemoError`` unless it is the expected one."""
    resource = session.send_request(tenant, "GET", path).json()
    status, details = resource["status"], resource["status_details"]
    session.print_paragraph(f"status: {status}; {details}" if details else f"status: {status}")
    if status != expected:
        raise DemoError(f"the status of {path} is {status} instead of {expected}")


def show_upload(session: Session, environment: str, data_sources: str | None) -> None:
    """Run the first sync, and name the files that it ignores. Raises ``DemoError``."""
    session.print_heading("1. Upload the nodes' settings, and start the API")
    # Fuel has no common.yaml, but most other Hiera trees keep their settings there.
    if data_sources is None and any(session.nodes.glob("node-*/etc/hiera/common.yaml")):
        data_sources = "common"
    session.sync("--env", environment, *(("--data-sources", data_sources) if data_sources else ()))
    plan = json.loads(session.capture_output("configdb-sync", "plan", "--format", "json"))
    if ignored_files := {path for node in plan["nodes"] for path in node["undeclared_files"]}:
        session.print_paragraph(
            f"These files were not uploaded, because they are not data sources: {format_names(sorted(ignored_files))}."
            " To upload a file, pass its path without .yaml to `script/demo --data-sources`."
        )


def show_override(session: Session, tool: ApiUser, node_id: str, facts: NodeFacts) -> None:
    """Follow a tool's override from its request to its removal. Raises ``DemoError``."""
    original_files = read_files(session.nodes)
    key, value = choose_override(read_node(session, node_id), facts)
    rule = {"key": key, "value": value, "node": node_id} | ({} if key in facts.scope else {"new_key": True})
    rules_path = f"/environments/{facts.environment}/rules/demo"

    session.print_heading(f"2. Override a key over HTTP, and write it to node {node_id}")
    rule_set = session.send_request(tool, "PUT", rules_path, body={"overrides": [rule]}).json()
    session.print_output(f"state: {rule_set['state']}")
    if rule_set["state"] != "pending":
        raise DemoError(f"the rule has no effect: {rule_set['overrides'][0]['status']['states'][0]['cause']}")
    session.sync()
    show_changed_lines(session, key, original_files)

    session.print_heading("3. Keep the override through a deployment")
    session.print_paragraph("Fuel rewrites the files without the override. The next sync writes it again:")
    restore_files(session, original_files)
    session.sync()
    session.run_command("configdb-sync", "lookup", key, "--node", node_id)

    session.print_heading("4. Plan a rollout")
    session.print_paragraph(
        "The services still run with the old value. On a master, `deploy` redeploys the affected nodes in batches,"
        " and checks after each batch that their services still run:"
    )
    session.run_command("configdb-sync", "deploy", "--dry-run")

    session.print_heading("5. Remove the override")
    session.send_request(tool, "DELETE", rules_path)
    session.sync()
    if changed_names := {name for name, _ in read_files(session.nodes).items() ^ original_files.items()}:
        raise DemoError(f"these files differ from what Fuel wrote: {', '.join(sorted(changed_names))}")
    session.print_paragraph("All files are byte for byte as Fuel wrote them.")


def show_tenant(session: Session, operator: ApiUser, public_url: str, node_id: str, environment: str) -> None:
    """Hand the environment to a new tenant, which reads its data and follows its status. Raises ``DemoError``."""
    node = read_node(session, node_id)
    base_file = detect_layout(node.files).base_files[-1]
    old_path, new_path = f"/v1.0/admin/environments/{environment}", f"/v1.0/{TENANT}/environments/{environment}"
    data_source_path = f"{new_path}/resources/{Path(base_file).stem}"

    session.print_heading("6. Hand the environment to a tenant")
    session.print_paragraph("An operator creates a tenant, and moves the environment's data sources to it:")
    session.send_request(operator, "PUT", f"/v1.0/{TENANT}", HTTPStatus.CREATED)
    session.send_request(operator, "POST", f"{old_path}/action/move?dest={TENANT}", HTTPStatus.SEE_OTHER)
    session.print_paragraph("With its own token, the tenant can read its data, but not another tenant's data:")
    tenant = ApiUser(TENANT, public_url, session.fetch_tenant_token())
    values = session.send_request(tenant, "GET", f"{data_source_path}?level=nodes={node_id}").json()["effective"]
    excerpt = {key: values[key] for key in ("debug", "deployment_id") if key in values}
    session.print_output(f"{json.dumps(excerpt)} and {len(values) - len(excerpt)} more keys")
    session.send_request(tenant, "GET", "/v1.0/admin/environments", HTTPStatus.UNAUTHORIZED)

    session.print_heading("7. Follow the status of the tenant's data source")
    show_status(session, tenant, data_source_path, "ACTIVE")
    target = ("--new-key", "--node", node_id, "-r", Path(base_file).stem)
    session.run_command("configdb-sync", "override", "set", f"contact={TENANT}", *target, summary_only=True)
    show_status(session, tenant, data_source_path, "BUILD")
    session.print_paragraph(f"Someone leaves a syntax error in {base_file} on node {node_id}:")
    with damage_file(session, node, base_file):
        session.run_command("configdb-sync", "watch", summary_only=True, exit_code=ExitCode.PARTIAL)
        show_status(session, tenant, data_source_path, "ERROR")
    session.print_paragraph("They repair the file:")
    session.sync()
    show_status(session, tenant, data_source_path, "ACTIVE")


def run_demo(session: Session, source: Path, data_sources: str | None) -> None:
    """Copy the nodes in ``source``, then run and narrate the steps of the demo. Raises ``DemoError``."""
    facts_by_id = {
        node_id: read_node_facts(read_node(session, node_id)) for node_id in copy_nodes(source, session.nodes)
    }
    # A compute node is preferred, because its rollout plan is the simplest.
    node_id = min(
        facts_by_id, key=lambda candidate: not Node.from_facts(facts_by_id[candidate], ()).has_role("compute")
    )
    facts = facts_by_id[node_id]
    session.print_paragraph(INTRODUCTION.format(source=source.relative_to(ROOT) if source == EXAMPLE else source))
    for other_id, other_facts in facts_by_id.items():
        if other_facts.environment != facts.environment:
            session.print_paragraph(
                f"Node {other_id} is left out, because it is not in environment {facts.environment}."
            )
            shutil.rmtree(session.nodes / f"node-{other_id}")

    show_upload(session, str(facts.environment), data_sources)
    with session.serve_tenants() as (operator, public_url):
        show_override(session, replace(operator, name="tool"), node_id, facts)
        show_tenant(session, operator, public_url, node_id, str(facts.environment))


def main() -> int:
    parser = argparse.ArgumentParser(prog="script/demo", description=__doc__)
    parser.add_argument(
        "directory", nargs="?", type=Path, default=EXAMPLE, help="node trees: DIRECTORY/node-<id>/etc/hiera/..."
    )
    parser.add_argument("--keep", action="store_true", help="keep the copy, so that you can try more commands")
    parser.add_argument("--data-sources", metavar="LIST", help="more files to upload, such as common,roles/web")
    parser.add_argument("--manifests", type=Path, metavar="DIR", help="your Puppet modules, to find a key's readers")
    arguments = parser.parse_args()
    source = arguments.directory.resolve()
    manifests = arguments.manifests or (EXAMPLE_MANIFESTS if source == EXAMPLE else None)
    console = Console(highlight=False, width=None if sys.stdout.isatty() else WIDTH)
    for number in (signal.SIGTERM, signal.SIGHUP):
        # Treat these signals like Ctrl-C, which stops the service and removes the copy. Keep ignoring SIGHUP under
        # nohup.
        if signal.getsignal(number) != signal.SIG_IGN:
            signal.signal(number, signal.default_int_handler)
    temporary_dir = Path(tempfile.mkdtemp(prefix="configdb-sync-demo-"))
    try:
        session = Session(temporary_dir, console, manifests and manifests.resolve())
        run_demo(session, source, arguments.data_sources)
        console.print()
        if arguments.keep:
            session.print_paragraph("The copy was kept. To continue with it, run:")
            for line in session.build_shell_commands():
                console.print(f"  {line}", markup=False, soft_wrap=True)
        session.print_paragraph(CONCLUSION)
    except KeyboardInterrupt:
        # A signal that arrives while a command is starting leaves the command running, with nothing to stop it.
        children = psutil.Process().children(recursive=True)
        for child in children:
            with suppress(psutil.NoSuchProcess):
                child.kill()
        psutil.wait_procs(children, timeout=STOP_TIMEOUT_SECONDS)
        console.print("demo: interrupted", style="red")
        return 128 + signal.SIGINT
    except (DemoError, ConfigDBSyncError, OSError) as error:
        console.print(f"demo: {error}", style="red", markup=False, soft_wrap=True)
        return 1
    finally:
        if not arguments.keep:
            shutil.rmtree(temporary_dir, ignore_errors=True)
    return 0


if __name__ == "__main__":
    sys.exit(main())
