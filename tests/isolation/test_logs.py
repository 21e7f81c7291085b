"""With default settings, no log, report or metric on the master or a node gives a secret away."""

import base64
import gzip
import json
import re
import subprocess
import zlib
from collections.abc import Callable, Iterator
from dataclasses import dataclass, field
from pathlib import Path

import pytest

from configdb_sync.api import ExitCode
from tests.fuel.nodes.small_services import NOVA_CONF
from tests.lab.cloud import LabCloud, run_cloud
from tests.lab.laboratory import find_missing_prerequisite
from tests.support.leaks import find_secrets
from tests.support.tools import require_tool

FUEL_SECRETS = ("not-real-mysql-root", "not-a-real-token", "not-real-nova-db")
"""Some of the passwords in the example's ``astute.yaml`` and ``globals.yaml``."""
PLUGIN_SECRET = "Zq7-of-the-plugin"
OPERATOR_SECRET = "Xw4-of-the-operator"
RULE_SECRET = 'Vk9-of-a-"rule"\\größe'
OPTION_SECRET = "Jm2-of-an-option-größe"
SECRETS = (*FUEL_SECRETS, PLUGIN_SECRET, OPERATOR_SECRET, RULE_SECRET, OPTION_SECRET)

OPERATOR_FILE = "/etc/hiera/override/common.yaml"
PLUGIN_FILE = "/etc/hiera/plugins/backup.yaml"
OPTION = "nova.conf:DEFAULT/host"
FUEL_LOG_LEVEL = "debug"
REPORTS = (
    "plan --from mcollective",
    "status",
    "override list",
    "history list",
    "node list",
    "diff --node 1,2 --details",
    "find '*password'",
    f"lookup {OPTION} --node 2",
    "watch",
    "doctor",
)


@dataclass
class Master:
    """Runs commands on the lab's master, and keeps what each one has printed."""

    cloud: LabCloud
    outputs: list[tuple[str, bytes]] = field(default_factory=list)

    def run(self, arguments: str, stdin: str = "") -> bytes:
        command = self.cloud.wrap_command(f"configdb-sync --debug {arguments}")
        process = subprocess.run(
            command, input=stdin.encode(), cwd=self.cloud.directory, capture_output=True, check=False
        )
        assert process.returncode in {ExitCode.OK, ExitCode.DRIFT}, (arguments, process.stdout, process.stderr[-2000:])
        self.outputs.append((arguments, process.stdout + process.stderr))
        return process.stdout

    def deploy_with_fuel(self) -> None:
        engine = self.cloud.nailgun.engine
        assert engine.transactions[engine.deploy_changes(force=True)].fields["status"] == "ready"

    def iter_texts(self) -> Iterator[tuple[str, bytes]]:
        """Yield the name and content of everything but the places where secrets are meant to be stored."""
        yield from self.outputs
        lab_directory = self.cloud.directory.parent
        paths = [*lab_directory.rglob("*.log*"), *self.cloud.directory.rglob("*")]
        for node in self.cloud.nodes.values():
            paths += Path(f"/proc/{node.container.pid}/root/var/log").rglob("*")
        for path in dict.fromkeys(paths):
            if path.is_file() and ".sqlite" not in path.name:
                yield str(path), path.read_bytes()
        yield "notifications", json.dumps(self.cloud.nailgun.notifications).encode()


@pytest.fixture
def master(needs_mcollective: None, needs_containers: None, needs_node_python: None) -> Iterator[Master]:
    if reason := find_missing_prerequisite():
        pytest.skip(reason)
    with run_cloud(FUEL_LOG_LEVEL) as cloud:
        yield Master(cloud)


def test_secrets_reach_the_nodes_but_no_log_report_or_metric(master: Master) -> None:
    """The secrets travel in replaced, created and restored files, and in an option that is validated and written.

    Every read returns them too, so this also shows that MCollective logs no reply, which the inboxes' keys rely on.
    """
    nodes = [node.container for node in master.cloud.nodes.values()]
    for node in nodes:
        node.write(OPERATOR_FILE, f"ldap_bind: {OPERATOR_SECRET}\nldap_timeout: 1\n")
        node.write(PLUGIN_FILE, f"backup_login: {PLUGIN_SECRET}\nbackup_hour: 1\n")
    master.deploy_with_fuel()

    master.run(f"override set --from-file {OPTION}=- --node 2", OPTION_SECRET)
    master.run("deploy --yes")
    assert OPTION_SECRET in nodes[1].run(f"cat {NOVA_CONF}")
    master.run("override set ldap_timeout=2 backup_hour=2 --all")
    master.run("override set --from-file rabbit.password=- --all --sync", RULE_SECRET)
    master.run("deploy --dry-run")
    nodes[0].run(f"echo '[' >>{OPERATOR_FILE}")
    master.run("node restore 1 --yes")
    master.deploy_with_fuel()
    # Fuel has uploaded its own files again, so a stage had to write the rule's secret once more.
    assert re.search(r"[1-9]\d* files written", (master.cloud.directory / "puppet.log").read_text())

    for report in REPORTS:
        for output_format in ("text", "json"):
            master.run(f"{report} --format {output_format}")
    master.run("watch --text-file metrics.prom")
    for entry in json.loads(master.run("history list --format json"))["entries"]:
        master.run(f"history show {entry['id']}")

    for node in nodes:
        files = node.run(f"cat /etc/hiera/astute.yaml {OPERATOR_FILE} {PLUGIN_FILE}")
        assert find_secrets(files.encode(), SECRETS) >= set(SECRETS) - {OPTION_SECRET}
        assert ("ldap_timeout: 2" in files, "backup_hour: 2" in files) == (True, True)
        assert not node.run("find /var/run/ -name 'configdb-sync-inbox.*'")
    assert OPTION_SECRET in nodes[1].run(f"cat {NOVA_CONF}")

    texts = list(master.iter_texts())
    with_uploads = [Path(name).name for name, text in texts if b"uploadfile" in text and b":content=>" in text]
    assert with_uploads.count("audit.log") == len(nodes)
    assert any(name.startswith("mcollective.log") for name in with_uploads)
    assert {name: found for name, text in texts if (found := find_secrets(text, SECRETS))} == {}


def test_an_erased_password_leaves_the_nodes_rollback_copies(master: Master) -> None:
    node, copies = (
        list(master.cloud.nodes.values())[1].container,
        "find /var/lib/configdb-sync-rollback -type f -exec cat {} +",
    )
    master.deploy_with_fuel()
    original = node.run(f"cat {NOVA_CONF}")
    for secret in (OPTION_SECRET, "Hn5-of-the-rotation"):
        master.run(f"override set --from-file {OPTION}=- --node 2", secret)
        master.run("deploy --yes")
        # The copy from which this option is reverted has the whole file, including the first password.
        master.run("override set nova.conf:DEFAULT/debug=true --node 2")
        master.run("deploy --yes")
    assert OPTION_SECRET in node.run(copies)
    master.run(f"history list --key {OPTION} --erase --yes")
    assert OPTION_SECRET not in node.run(copies)
    assert json.loads(master.run("find '*' --value-file - --stored --format json", OPTION_SECRET))["keys"] == []
    master.run(f"override unset {OPTION} nova.conf:DEFAULT/debug --node 2")
    master.run("deploy --yes")
    assert node.run(f"cat {NOVA_CONF}") == original


def inspect_with_ruby(content: bytes, encoding: str = "BINARY") -> bytes:
    program = f"print STDIN.read.force_encoding({encoding!r}).inspect"
    command = [require_tool("ruby"), "--disable-gems", "-e", program]
    return subprocess.run(command, input=content, env={"LC_ALL": "C"}, capture_output=True, check=True).stdout


ENCODINGS: dict[str, Callable[[bytes], bytes]] = {
    "plain": lambda text: text,
    "base64": base64.b64encode,
    "base64 in lines": lambda text: base64.encodebytes(b"x" * 40 + text),
    "base64 for URLs": base64.urlsafe_b64encode,
    "gzip and base64": lambda text: base64.b64encode(gzip.compress(text)),
    "second gzip member": lambda text: base64.b64encode(gzip.compress(b"first") + gzip.compress(text)),
    "zlib": zlib.compress,
    "hex": lambda text: text.hex().encode(),
    "JSON twice": lambda text: json.dumps(json.dumps(text.decode())).encode(),
    "Ruby bytes": inspect_with_ruby,
    "Ruby text": lambda text: inspect_with_ruby(text, "UTF-8"),
    "gzip in Ruby": lambda text: inspect_with_ruby(gzip.compress(text)),
    "JSON, gzip and base64": lambda text: base64.b64encode(gzip.compress(json.dumps(text.decode()).encode())),
}


@pytest.mark.parametrize("encode", ENCODINGS.values(), ids=ENCODINGS)
def test_search_finds_an_encoded_secret_at_any_alignment(encode: Callable[[bytes], bytes]) -> None:
    for padding in ("", "a", "aa", "aaa"):
        text = b"INFO " + padding.encode() + encode(f"{padding}: {RULE_SECRET}".encode())
        assert find_secrets(text, SECRETS) == {RULE_SECRET}
