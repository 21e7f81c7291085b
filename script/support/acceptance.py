"""A black-box check of the installed plugin on a running Fuel master.

This module does not import configdb-sync, so that a bug in the package cannot affect the check too. It uses Nailgun's
API, and runs the ``configdb-sync`` and ``mco`` commands on the master. The Hiera files are parsed by Ruby on each node.
"""

import hashlib
import json
import os
import re
import secrets
import shlex
import ssl
import subprocess
import tempfile
import time
from collections.abc import Callable, Collection, Iterator, Mapping, Sequence
from contextlib import contextmanager
from dataclasses import dataclass
from functools import partial
from pathlib import Path
from typing import Any
from urllib.parse import urlsplit

import click
import requests
from keystoneauth1 import exceptions, session
from keystoneauth1.identity import v3
from requests.adapters import HTTPAdapter

PLUGIN = "configdb-sync"
OVERRIDE_KEY = f"configdb_acceptance_{secrets.token_hex(4)}"
"""A key that no manifest reads, so overriding it is harmless. The random suffix avoids clashes with existing rules."""
ROLE, DEBUG_KEY, READER = "compute", "debug", "top-role-compute"
"""On compute nodes, the ``top-role-compute`` task copies the ``debug`` key to ``NOVA_CONFIG``."""
NEW_OPTION, NEW_OPTION_VALUE = "instance_build_timeout", "86400"
"""A Nova option that no manifest manages. Fuel writes such options after starting Nova, and never removes them."""
NEW_OPTION_KEY = f"configuration.nova_config.DEFAULT/{NEW_OPTION}.value"
SERVICE, NOVA_CONFIG = "nova-compute", "/etc/nova/nova.conf"
CERTIFICATE = "/var/lib/fuel/keys/master/nginx/nginx.crt"
POLL_SECONDS = 5
COMMAND_SECONDS = 600
SHARED_DATA_SOURCES = re.compile(
    r"astute|node|cluster|globals|nodes|deleted_nodes|old_admin_user"
    r"|(plugins|class|module|override/class|override/module)/[^/]+"
    r"|override/(plugins|common|configuration)"
    r"|override/configuration/(role|cluster|default_route|remove_ovs_usage)"
)
"""The default data sources that have the same path on every node.

The list is hard-coded, because a list from ConfigDB would omit any data source that the plugin failed to upload.
"""

# Runs on Ruby 1.9 and later. Two patches make the output comparable with ConfigDB's data. Symbols become strings with a
# leading colon. All-digit MAC addresses remain strings, although old Ruby versions parse them as base-60 numbers.
_DUMP_FILES = """
class Symbol; def to_json(*); inspect.to_json; end; end
class Psych::ScalarScanner; alias_method :convert, :tokenize
def tokenize(text); text =~ /^[0-9]+(:[0-9]+){3,}$/ ? text : convert(text); end; end
loader = YAML.respond_to?(:unsafe_load_file) ? :unsafe_load_file : :load_file
Dir.chdir("/etc/hiera")
paths = Dir["**/*.yaml"].select { |path| File.file?(path) }
puts JSON.generate(Hash[paths.map { |path| [path, YAML.send(loader, path) || {}] }], :ascii_only => true)
"""

# Arguments: SERVICE FILE. Prints NAME=VALUE lines. Upstart disables a job with the stanza "manual".
_DESCRIBE_SERVICE = r"""
if [ -d /run/systemd/system ]
then pid=$(systemctl show --property=MainPID -- "$1.service" | sed -n 's/^MainPID=//p')
echo "boot=$(systemctl is-enabled "$1.service")"
else pid=$(initctl status "$1" | sed -n 's|.* start/running, process ||p')
grep -qs '^[[:space:]]*manual' "/etc/init/$1.conf" "/etc/init/$1.override" || echo boot=enabled
fi
echo "start_ticks=$(sed 's/.*) //' "/proc/${pid:-0}/stat" | cut -d ' ' -f 20)"
echo "ticks_per_second=$(getconf CLK_TCK)"
echo "changed_at=$(date -r "$2" +%s.%N)"
echo "now=$(date +%s.%N)"
echo "uptime=$(cut -d ' ' -f 1 /proc/uptime)"
"""

JSONObject = dict[str, Any]


class CheckError(click.ClickException):
    """The check failed or cannot run."""


def list_reported_problems(output: str) -> list[str]:
    """Return the problem messages in a JSON report from ``deploy``, or an empty list for any other output."""
    try:
        return [str(problem["message"]) for problem in json.loads(output)["problems"]]
    except ValueError, KeyError, TypeError:
        return []


@contextmanager
def share_connection(command: Sequence[str]) -> Iterator[Sequence[str]]:
    """Yield an SSH command that reuses one connection, because Fuel 10 and 11 drop more than about four a minute."""
    program, *arguments = command
    if Path(program).name != "ssh":
        yield command
        return
    with tempfile.TemporaryDirectory() as directory:
        options = ["-o", "ControlMaster=auto", "-o", f"ControlPath={directory}/socket", "-o", "ControlPersist=yes"]
        try:
            yield [program, *options, *arguments]
        finally:
            if Path(directory, "socket").exists():
                subprocess.run([program, *options, "-O", "exit", *arguments], capture_output=True, check=False)


@dataclass(frozen=True)
class Master:
    """A root shell on the master. ``ssh`` is a command that takes a shell command line as its last argument."""

    ssh: Sequence[str]

    def run(self, *arguments: str, seconds: int = COMMAND_SECONDS) -> str:
        """Run a command on the master and return its output.

        Raises ``CheckError`` on failure. The error omits the raw standard output, which may contain passwords.
        """
        command_name = " ".join(arguments[:2])
        try:
            process = subprocess.run(
                [*self.ssh, shlex.join(arguments)],
                # This script's credentials must not override the credentials that are configured on the master.
                env={key: value for key, value in os.environ.items() if not key.startswith("OS_")},
                stdin=subprocess.DEVNULL,
                capture_output=True,
                text=True,
                timeout=seconds,
                check=False,
            )
        except OSError as error:
            raise CheckError(f"cannot run {self.ssh[0]}: {error.strerror}; check --ssh") from None
        except subprocess.TimeoutExpired:
            raise CheckError(f"`{command_name}` did not finish on the master in {seconds} s") from None
        if process.returncode:
            reasons = "\n".join([process.stderr.strip(), *list_reported_problems(process.stdout)])
            raise CheckError(f"`{command_name}` exited with {process.returncode} on the master: {reasons.strip()}")
        return process.stdout

    def query(self, *arguments: str, seconds: int = COMMAND_SECONDS) -> JSONObject:
        """Run a ``configdb-sync`` command and return its JSON output."""
        return dict(json.loads(self.run(PLUGIN, *arguments, "--format", "json", seconds=seconds)))

    def run_on_node(self, node: JSONObject, *arguments: str) -> str:
        """Run a command on a node and return its output, whatever its exit code."""
        # mco arguments must fit on one line. Without --disc-method, mco would read the node list from standard input.
        target_options = ("--json", "--disc-method", "mc", "-I", str(node["id"]))
        command = f"cmd={shlex.join(arguments)}"
        output = self.run("mco", "rpc", *target_options, "execute_shell_command", "execute", command)
        try:
            (reply,) = json.loads(output)
            return str(reply["data"]["stdout"])
        except ValueError, KeyError, TypeError:
            raise CheckError(f"cannot run {arguments[0]} on node {node['id']}; check `mco ping`") from None

    def read_files(self, node: JSONObject) -> dict[str, JSONObject]:
        """Return a node's parsed Hiera files, by path below ``/etc/hiera``."""
        output = self.run_on_node(node, "ruby", "-ryaml", "-rjson", "-e", "; ".join(_DUMP_FILES.strip().splitlines()))
        try:
            return dict(json.loads(output))
        except ValueError, TypeError:
            raise CheckError(f"cannot read /etc/hiera on node {node['id']}; check its files") from None

    def read_nova_option(self, node: JSONObject, option: str) -> list[str]:
        """Return an option's values, in lowercase, from the ``DEFAULT`` section of a node's ``nova.conf``."""
        program = rf"/^\[DEFAULT\]/,/^\[/ s/^{option} *= *//p"
        return self.run_on_node(node, "sed", "-n", program, NOVA_CONFIG).lower().splitlines()

    def find_service_problems(self, node: JSONObject) -> Iterator[str]:
        """Yield a message if Nova on a node is stopped, is disabled at boot, or may run with outdated configuration."""
        script = "; ".join(_DESCRIBE_SERVICE.strip().splitlines())
        output = self.run_on_node(node, "sh", "-c", script, "sh", SERVICE, NOVA_CONFIG)
        facts = dict(re.findall(r"^(\w+)=(.+)$", output, re.MULTILINE))
        if facts.get("boot") != "enabled":
            yield f"{SERVICE} is not enabled at boot"
        if "start_ticks" not in facts:
            yield f"{SERVICE} is not running"
            return
        try:
            booted_at = float(facts["now"]) - float(facts["uptime"])
            started_at = booted_at + int(facts["start_ticks"]) / int(facts["ticks_per_second"])
            if started_at < float(facts["changed_at"]):
                yield f"{SERVICE} was started before {NOVA_CONFIG} last changed"
        except KeyError, ValueError:
            yield f"cannot tell whether {SERVICE} was started after {NOVA_CONFIG} last changed"

    def read_effective_data(self, node: JSONObject, data_source: str) -> JSONObject:
        """Return the effective data of one of a node's data sources in ConfigDB."""
        document_options = (
            "--env",
            str(node["cluster"]),
            "--level",
            f"nodes={node['id']}",
            "--data-source",
            data_source,
        )
        return self.query("config", "get", *document_options, "--show-secrets")


class PinnedAdapter(HTTPAdapter):
    """An HTTPS adapter that accepts only a pinned certificate.

    Normal verification would fail, because the master's certificate is self-signed and omits some of its addresses.
    """

    def __init__(self, pem: str) -> None:
        leaf = pem[pem.index(ssl.PEM_HEADER) : pem.index(ssl.PEM_FOOTER)] + ssl.PEM_FOOTER
        self._fingerprint = hashlib.sha256(ssl.PEM_cert_to_DER_cert(leaf)).hexdigest()
        super().__init__()

    def init_poolmanager(self, *args: Any, **options: Any) -> None:
        super().init_poolmanager(*args, assert_fingerprint=self._fingerprint, **options)


class Nailgun:
    """Nailgun's API, with credentials from the ``OS_*`` variables. All methods raise ``CheckError``."""

    def __init__(self, url: str, certificate: str) -> None:
        username = os.environ.get("OS_USERNAME") or "admin"
        domain = os.environ.get("OS_DEFAULT_DOMAIN_NAME") or "fuel"
        auth = v3.Password(
            f"{url}/keystone/v3",
            username=username,
            password=os.environ.get("OS_PASSWORD") or click.prompt(f"Fuel password of {username}", hide_input=True),
            project_name=os.environ.get("OS_PROJECT_NAME") or "admin",
            user_domain_name=domain,
            project_domain_name=domain,
        )
        http = requests.Session()
        http.trust_env = False  # A proxy connection would bypass the adapter's certificate pinning.
        http.mount("https://", PinnedAdapter(certificate))
        self._session = session.Session(auth, http, verify=False, timeout=COMMAND_SECONDS, redirect=False)
        self._url = url
        self._user = f"user {username!r} in domain {domain!r}"

    def request(self, method: str, path: str, body: object = None) -> Any:
        """Send a request and return the parsed response."""
        url = f"{self._url}/api/{path}"
        try:
            response = self._session.request(url, method, json=body, raise_exc=False)
            content = response.json()
        except exceptions.Unauthorized:
            raise CheckError(f"Keystone refused {self._user}; check the password and the OS_* variables") from None
        except exceptions.ClientException as error:
            raise CheckError(f"{method} {url} failed: {error}") from None
        except requests.JSONDecodeError:
            raise CheckError(f"{method} {url} returned {response.status_code} without JSON") from None
        if not response.ok:
            # Later lines of a validation error quote the request, with its passwords.
            summary = str(content.get("message")).partition("\n")[0][:200]
            raise CheckError(f"{method} {url} returned {response.status_code}: {summary}")
        return content

    def get_environment(self, env: int | None) -> JSONObject:
        """Return the environment with ID ``env``. If ``env`` is None, the master must have exactly one environment."""
        clusters: list[JSONObject] = self.request("GET", "clusters")
        matches = [cluster for cluster in clusters if env in {None, cluster["id"]}]
        if len(matches) != 1:
            choices = ", ".join(f"{cluster['id']} ({cluster['name']})" for cluster in clusters) or "none"
            raise CheckError(f"choose an environment with --env; the master has: {choices}")
        return matches[0]

    def list_nodes(self, env: int) -> list[JSONObject]:
        """Return the environment's nodes, ordered by ID."""
        return sorted(self.request("GET", f"nodes?cluster_id={env}"), key=lambda node: int(node["id"]))

    def get_plugin_section(self, env: int) -> JSONObject:
        """Return the plugin's section of the environment's settings."""
        sections = self.request("GET", f"clusters/{env}/attributes")["editable"]
        if PLUGIN not in sections:
            raise CheckError(f"environment {env} does not offer {PLUGIN}; run `fuel plugins --install` first")
        return dict(sections[PLUGIN])

    def enable_plugin(self, env: int) -> None:
        """Enable the plugin without changing its settings."""
        section = self.get_plugin_section(env)
        section["metadata"]["enabled"] = True
        self.request("PATCH", f"clusters/{env}/attributes", {"editable": {PLUGIN: section}})

    def list_deployment_ids(self, env: int) -> set[int]:
        """Return the IDs of the environment's deployment transactions, which record the tasks that ran."""
        transactions = self.request("GET", f"transactions?cluster_id={env}")
        return {transaction["id"] for transaction in transactions if transaction["name"] == "deployment"}

    def list_executed_tasks(self, transaction_ids: Collection[int]) -> set[tuple[str, str]]:
        """Return a (node ID, task ID) pair for each task that the given transactions ran on a node."""
        return {
            (row["node_id"], row["task_name"])
            for transaction_id in transaction_ids
            for row in self.request("GET", f"transactions/{transaction_id}/deployment_history?statuses=ready,error")
            if str(row["node_id"]).isdigit()
        }

    def deploy(self, env: int, minutes: int) -> list[JSONObject]:
        """Run Deploy Changes, wait up to ``minutes`` for all nodes to become ready, and return the nodes."""
        deadline = time.monotonic() + 60 * minutes
        task = self.request("PUT", f"clusters/{env}/changes", {})
        click.echo(f"Deploying (transaction {task['id']}) ...")
        while task["status"] not in {"ready", "error"}:
            if time.monotonic() > deadline:
                raise CheckError(f"transaction {task['id']} is still running after {minutes} minutes; see --timeout")
            time.sleep(POLL_SECONDS)
            task = self.request("GET", f"transactions/{task['id']}")
        nodes = self.list_nodes(env)
        # Fuel 9.0.1 reports success even if a task on the master failed. It leaves the nodes stopped, though.
        problems = [f"node {node['id']} is {node['status']}" for node in nodes if node["status"] != "ready"]
        if task["status"] == "error":
            problems.insert(0, str(task["message"]))
        if problems:
            raise CheckError(f"the deployment failed: {'; '.join(problems)}; see /var/log/puppet.log on the master")
        return nodes


def get_data_source(path: str, fqdn: str) -> str | None:
    """Return the data source for a file under ``/etc/hiera``, or None if the file is not synced by default."""
    name = path.removesuffix(".yaml")
    per_node_data_sources = {
        f"override/node/{fqdn}": "override/node",
        f"override/configuration/{fqdn}": "override/configuration/node",
        f"override/{fqdn.partition('.')[0]}": "override/hostname",
    }
    return name if SHARED_DATA_SOURCES.fullmatch(name) else per_node_data_sources.get(name)


def find_differing_keys(left: Mapping[str, Any], right: Mapping[str, Any]) -> list[str]:
    """Return the top-level keys that only one document has, or that have different values."""
    changed = {key for key in left.keys() & right.keys() if left[key] != right[key]}
    return sorted(changed | (left.keys() ^ right.keys()))


def check_nodes_match_configdb(master: Master, nodes: Sequence[JSONObject], overrides: Mapping[int, str]) -> None:
    """Raise ``CheckError`` unless the files of all default data sources equal ConfigDB's effective data.

    ``overrides`` maps node IDs to the expected value of ``OVERRIDE_KEY``. Other nodes must not have that key.
    """
    problems = []
    file_count = 0
    other_paths = set()
    for node in nodes:
        files = master.read_files(node)
        if "globals.yaml" not in files:
            problems.append(f"node {node['id']}: globals.yaml is missing")
        elif files["globals.yaml"].get(OVERRIDE_KEY) != overrides.get(node["id"]):
            violation = "did not get" if node["id"] in overrides else "must not have"
            problems.append(f"node {node['id']}: globals.yaml {violation} the override of {OVERRIDE_KEY}")
        for path, values in files.items():
            data_source = get_data_source(path, node["fqdn"])
            if data_source is None:
                other_paths.add(path)
                continue
            file_count += 1
            effective = master.read_effective_data(node, data_source)
            if keys := find_differing_keys(values, effective):
                problems.append(f"node {node['id']}: {path} differs from ConfigDB in {', '.join(keys)}")
    if problems:
        raise CheckError("\n".join(problems))
    click.echo(f"ok: {file_count} files on {len(nodes)} nodes match ConfigDB")
    if other_paths:
        click.echo(f"Not compared, because they are not default data sources: {', '.join(sorted(other_paths))}")


@contextmanager
def temporary_override(
    master: Master, key: str, value: object, scope_options: Sequence[str], *options: str
) -> Iterator[None]:
    """Override a key in ConfigDB. On exit, remove the override from ConfigDB and from the nodes' files."""
    click.echo(f"Overriding {key} ({' '.join(scope_options)}) ...")
    try:
        # The command can fail after it has stored the rule.
        master.run(
            PLUGIN, "override", "set", f"{key}={value}", *scope_options, *options, "--reason", "script/acceptance"
        )
        yield
    finally:
        click.echo("Removing the override ...")
        try:
            master.run(PLUGIN, "override", "unset", key, *scope_options)
            master.run(PLUGIN, "sync", *scope_options, "--from", "mcollective")
        except CheckError as error:
            # Do not raise, because this could hide an earlier failure. The final comparison detects a leftover
            # override.
            error.show()


def list_overrides(master: Master, env: int, key: str) -> list[JSONObject]:
    """Return the overrides of a dotted key, including overrides whose removal has not been deployed yet."""
    overrides = master.query("override", "list", "--env", str(env))["overrides"]
    return [override for override in overrides if override["key"] == key.split(".")]


def check_nothing_to_deploy(master: Master, env: int) -> None:
    """Raise ``CheckError`` if any changes are waiting to be deployed, or if ``deploy`` cannot access Nailgun."""
    plan = master.query("deploy", "--env", str(env), "--dry-run")
    if not plan["deployed_known"]:
        raise CheckError(f"{PLUGIN} has no credentials for Nailgun; check that `fuel node` works on the master")
    if plan["batches"]:
        raise CheckError(f"some overrides are not deployed; see `{PLUGIN} deploy --env {env} --dry-run`")


def check_deploy_command(
    master: Master, nailgun: Nailgun, computes: Sequence[JSONObject], value: str | None, *, option: str, minutes: int
) -> None:
    """Run ``configdb-sync deploy`` and verify the result. Raises ``CheckError`` if a check fails.

    Nova must run with ``option`` set to ``value`` on all compute nodes. If ``value`` is None, the option must be absent
    from ``nova.conf``.

    Fuel's task history must also agree with the command's report. Nova's task must have run on each compute node,
    except that no task may run where ``deploy`` wrote the option directly. No task may run on any other node.
    """
    env = computes[0]["cluster"]
    earlier_ids = nailgun.list_deployment_ids(env)
    click.echo(f"Running `{PLUGIN} deploy` ...")
    report = master.query("deploy", "--env", str(env), "--yes", seconds=60 * minutes)
    direct_ids = {node_id for batch in report["plan"]["batches"] if batch["direct"] for node_id in batch["nodes"]}
    executed_tasks = nailgun.list_executed_tasks(nailgun.list_deployment_ids(env) - earlier_ids)
    compute_ids = {str(node["id"]) for node in computes}
    setting = f"no {option}" if value is None else f"{option} = {value}"
    problems = [
        f"node {node_id}: {task} ran, although the node has no override"
        for node_id, task in sorted(executed_tasks)
        if node_id not in compute_ids
    ]
    for node in computes:
        if str(node["id"]) not in report["deployed"]:
            problems.append(f"node {node['id']}: `deploy` does not report it as deployed")
        tasks = {task for node_id, task in executed_tasks if node_id == str(node["id"])}
        is_direct = str(node["id"]) in direct_ids
        if is_direct and tasks:
            problems.append(f"node {node['id']}: tasks ran, although `deploy` reports a direct batch")
        elif not is_direct and READER not in tasks:
            problems.append(f"node {node['id']}: {READER} did not run")
        elif master.read_nova_option(node, option) != ([] if value is None else [value]):
            problems.append(f"node {node['id']}: {NOVA_CONFIG} should have {setting}")
        problems += [f"node {node['id']}: {problem}" for problem in master.find_service_problems(node)]
    if problems:
        raise CheckError("\n".join(problems))
    check_nothing_to_deploy(master, env)
    click.echo(
        f"ok: Nova runs with {setting} after {len(executed_tasks)} tasks on {len(computes)} nodes, none elsewhere"
    )


def check_override_reaches_nova(
    master: Master, env: int, key: str, deploy: Callable[[str | None], None], *, value: str, original: str | None
) -> None:
    """Deploy an override to the compute nodes, then remove the override and deploy the removal.

    The ``deploy`` callback receives the expected value. It runs a rollout and checks that Nova uses this value.
    """
    if list_overrides(master, env, key):
        raise CheckError(f"{key} has an override, which this check would replace; remove it and deploy first")
    with temporary_override(master, key, value, ("--env", str(env), "--role", ROLE)):
        deploy(value)
        states = [group["state"] for override in list_overrides(master, env, key) for group in override["states"]]
        if states != ["deployed"]:
            raise CheckError(f"the override of {key} is {' and '.join(states) or 'missing'}, not deployed")
    deploy(original)
    if list_overrides(master, env, key):
        raise CheckError(f"the override of {key} is still listed after its removal was deployed")


def check_debug_reaches_nova(master: Master, nailgun: Nailgun, computes: Sequence[JSONObject], minutes: int) -> None:
    """Check that Nova's task is reported as reading ``debug``. Then toggle the key and revert it."""
    env = computes[0]["cluster"]
    explanation = master.query("lookup", DEBUG_KEY, "--env", str(env), "--node", str(computes[0]["id"]), "--explain")
    readers = sorted({reader["task"] for reader in explanation["readers"] or ()})
    if READER not in readers:
        raise CheckError(f"{READER} is not among the readers of {DEBUG_KEY}; run `{PLUGIN} doctor` on the master")
    click.echo(f"ok: {DEBUG_KEY} may be read by {', '.join(readers)}")

    original, value = ("true", "false") if explanation["value"] is True else ("false", "true")
    deploy = partial(check_deploy_command, master, nailgun, computes, option=DEBUG_KEY, minutes=minutes)
    check_override_reaches_nova(master, env, DEBUG_KEY, deploy, value=value, original=original)


def check_new_option_reaches_nova(
    master: Master, nailgun: Nailgun, computes: Sequence[JSONObject], minutes: int
) -> None:
    """Check that a new option can be added to ``nova.conf`` and removed again."""
    for node in computes:
        if master.read_nova_option(node, NEW_OPTION):
            raise CheckError(f"node {node['id']}: {NOVA_CONFIG} has {NEW_OPTION}, which this check would remove")
    deploy = partial(check_deploy_command, master, nailgun, computes, option=NEW_OPTION, minutes=minutes)
    env = computes[0]["cluster"]
    check_override_reaches_nova(master, env, NEW_OPTION_KEY, deploy, value=NEW_OPTION_VALUE, original=None)


@click.command()
@click.argument("url")
@click.option("--env", type=int, help="The environment to deploy.  [default: the only one]")
@click.option("--ssh", metavar="COMMAND", help="How to run a command on the master.  [default: ssh root@HOST]")
@click.option("--timeout", type=click.IntRange(1), default=240, show_default=True, help="Minutes for each deployment.")
@click.option("--yes", is_flag=True, help="Do not ask for confirmation.")
def main(url: str, env: int | None, ssh: str | None, timeout: int, *, yes: bool) -> None:
    """Check the plugin on the test master at URL, such as https://10.20.0.2:8443.

    Enables the plugin, deploys, sets an override, deploys again, and compares ConfigDB with the nodes' files. Then
    checks that `configdb-sync deploy` can apply and revert two changes to Nova on the compute nodes: an override of
    the debug key, and a new service option.

    The plugin must be installed, and the environment must have a compute node. If the plugin is already enabled, its
    settings are kept. You need an SSH key for root on the master, and the password of Fuel's admin.
    OS_PASSWORD, OS_USERNAME, OS_PROJECT_NAME and OS_DEFAULT_DOMAIN_NAME are used if they are set.
    """
    address = urlsplit(url)
    if address.scheme != "https" or not address.hostname or address.username is not None:
        raise click.BadParameter("use the master's HTTPS address, such as https://10.20.0.2:8443", param_hint="URL")
    command = shlex.split(ssh) if ssh else ["ssh", f"root@{address.hostname}"]
    master = Master(click.get_current_context().with_resource(share_connection(command)))
    nailgun = Nailgun(f"https://{address.netloc}", master.run("cat", CERTIFICATE))
    cluster = nailgun.get_environment(env)
    env = int(cluster["id"])
    is_enabled = nailgun.get_plugin_section(env)["metadata"]["enabled"]
    nodes = nailgun.list_nodes(env)
    if not any(ROLE in node["roles"] + node["pending_roles"] and not node["pending_deletion"] for node in nodes):
        raise CheckError(f"environment {env} has no nodes with the role {ROLE}; add one in the Fuel UI first")

    click.echo(f"In environment {env} ({cluster['name']}, {len(nodes)} nodes) on {address.hostname}, this check will:")
    if not is_enabled:
        click.echo("- enable the plugin with its defaults, and leave it enabled")
    click.echo("- run Deploy Changes twice; Fuel ERASES THE DISKS of nodes that are being added or removed")
    click.echo(f"- override {OVERRIDE_KEY} on one node, and remove the override again")
    click.echo(f"- change {DEBUG_KEY} and Nova's {NEW_OPTION} on the role {ROLE}, and change them back")
    click.echo("- deploy those nodes after each of these four changes, which restarts Nova there")
    if not yes:
        click.confirm("Continue?", abort=True)

    if not is_enabled:
        nailgun.enable_plugin(env)
    nodes = nailgun.deploy(env, timeout)
    check_nodes_match_configdb(master, nodes, {})
    check_nothing_to_deploy(master, env)
    # Use a compute node. After this override is removed, the next `deploy` redeploys the node, and the later checks
    # fail if tasks run on any other kind of node.
    computes = [node for node in nodes if ROLE in node["roles"]]
    value, scope_options = f"check-{secrets.token_hex(4)}", ("--env", str(env), "--node", str(computes[-1]["id"]))
    with temporary_override(master, OVERRIDE_KEY, value, scope_options, "--data-source", "globals", "--new-key"):
        check_nodes_match_configdb(master, nailgun.deploy(env, timeout), {computes[-1]["id"]: value})
    check_debug_reaches_nova(master, nailgun, computes, timeout)
    check_new_option_reaches_nova(master, nailgun, computes, timeout)
    check_nodes_match_configdb(master, nodes, {})
    click.echo("PASSED")


if __name__ == "__main__":
    main(prog_name="script/acceptance")
