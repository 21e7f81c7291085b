"""``script/acceptance`` passes on a master where the plugin works, and only there.

The nodes, the bus, ``mco`` and ``configdb-sync`` are real. Nailgun is the fake. Its tasks, Nova and the init
systems are stand-ins.
"""

import json
import os
import re
import shlex
import shutil
import subprocess
import sys
import time
from collections.abc import Callable, Iterator
from dataclasses import dataclass, field
from functools import partial
from pathlib import Path
from typing import Any

import acceptance
import pytest
import yaml
from click.testing import CliRunner, Result
from werkzeug.wrappers import Request, Response

from configdb_sync.basics.hiera.data_source_config import DEFAULT_DATA_SOURCES
from tests.fuel.nailgun.conftest import create_small_nailgun
from tests.fuel.nodes.shell import PATH, run_command
from tests.hiera_backend.node_ruby import build_node_environ
from tests.lab import nodes as lab_nodes
from tests.lab.certificates import create_master_certificate
from tests.lab.laboratory import Laboratory
from tests.support.command_line import CommandLine
from tests.support.keystone import PASSWORD
from tests.support.manifests import write_files, write_modules
from tests.support.nailgun import Nailgun, serve_nailgun
from tests.support.transactions import MASTER, STAGE_TASKS, define_task
from tests.support.trees import create_node_trees

STARTER = "enable_nova_compute_service"


@dataclass
class FakeNova:
    """A real process, and stubs of the programs that manage it, below a node's ``root``.

    Writing the file dates it an hour ahead and starting the process an hour back, so that no delay decides their order.
    """

    root: Path

    @property
    def config(self) -> Path:
        return self.root / "etc/nova/nova.conf"

    @property
    def bin(self) -> Path:
        return self.root / "usr/local/bin"

    @property
    def disabling_file(self) -> Path:
        return self.root / "etc/init/nova-compute.override"

    def install(self) -> None:
        pid_file, program = self.config.with_name("pid"), self.config.with_name("nova-compute")
        job = '[ "$pid" ] && echo "nova-compute start/running, process $pid" || echo nova-compute stop/waiting'
        restart = f'[ $1 = restart ] && exec {self.bin}/service "$2" restart'
        scripts = {
            "initctl": f"{restart}\n[ $1 = version ] && echo 'init (upstart 1.12.1)' && exit\n{job}",
            "systemctl": f"""{restart}
                case $1 in
                list-units) [ -z "$pid" ] || echo nova-compute.service loaded active running Nova ;;
                show) echo "MainPID=${{pid:-0}}" ;;
                is-enabled) [ -e {self.disabling_file} ] && echo disabled || echo enabled ;;
                esac""",
            "service": f"""[ -z "$pid" ] || kill "$pid"
                : >{pid_file}
                [ $2 = stop ] && exit
                touch -d '1 hour ago' {self.config}
                setsid {sys.executable} {program} --config-file {self.config} </dev/null >/dev/null 2>&1 &
                echo $! >{pid_file}""",
            # Nodes share the processes of this machine, where another Nova may run.
            "pgrep": 'case $pid:$* in [0-9]*nova-compute*) echo "$pid" ;; *) exit 1 ;; esac',
            # For the same reason, only a process that names this node's file may count as its reader.
            "python2.7": f"""edit='s|"/etc/nova/nova.conf"|"{self.config}"|g; s|"nova-|"no-|g'
                exec {sys.executable} "$1" "$2" "$3" "$(printf %s "$4" | sed "$edit")" """,
        }
        write_files(
            self.config.parent, {"nova.conf": "[DEFAULT]\n", "pid": "", program.name: "import time; time.sleep(3600)"}
        )
        write_files(self.disabling_file.parent, {"nova-compute.conf": "start on runlevel [2345]\n"})
        for name, script in scripts.items():
            write_files(self.bin, {name: f"#!/bin/sh\npid=$(cat {pid_file})\n{script}\n"})
            (self.bin / name).chmod(0o755)

    def start(self) -> None:
        self.disabling_file.unlink(missing_ok=True)
        subprocess.run([self.bin / "service", "nova-compute", "start"], check=True)

    def stop(self) -> None:
        """Stop and disable the service, as Fuel's task does."""
        self.disabling_file.write_text("manual\n")
        subprocess.run([self.bin / "service", "nova-compute", "stop"], check=True)

    def write_options(self, options: dict[str, Any]) -> None:
        """Set options in the section ``DEFAULT``. Like Puppet, leave other lines and an unchanged file alone."""
        old_options = dict(re.split(" *= *", line, maxsplit=1) for line in self.config.read_text().splitlines()[1:])
        new_options = old_options | {name: str(value) for name, value in options.items()}
        if new_options != old_options:
            lines = [f"{name} = {value}\n" for name, value in new_options.items()]
            self.config.write_text("".join(["[DEFAULT]\n", *lines]))
            os.utime(self.config, (time.time() + 3600,) * 2)


@dataclass
class FakeMaster:
    """``changes`` lists the requests that changed the plugin's settings."""

    nailgun: Nailgun
    changes: list[str] = field(default_factory=list)

    def respond(self, request: Request) -> Response:
        """Serve the plugin's settings."""
        assert request.headers["X-Auth-Token"] in self.nailgun.keystone.issued
        if request.method == "PATCH":
            self.changes.append("PATCH attributes")
            self.nailgun.attributes = request.get_json()
        return Response(json.dumps(self.nailgun.attributes), content_type="application/json")

    def run_acceptance(self, *options: str, reply: str = "y", password: str = PASSWORD) -> Result:
        """Run ``script/acceptance`` against this master, replying to its prompts with ``password`` and ``reply``."""
        arguments = [self.nailgun.url, "--ssh", "sh -c", *options]
        result = CliRunner().invoke(acceptance.main, arguments, f"{password}\n{reply}\n", catch_exceptions=False)
        assert "CANARY" not in result.output
        return result


@pytest.fixture
def master(cli: CommandLine, tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Iterator[FakeMaster]:
    fake = FakeMaster(create_small_nailgun())
    version = {"metadata": {"plugin_id": 1}, "configdb": {"value": "embedded"}}
    section = {"metadata": {"enabled": False, "chosen_id": 1, "versions": [version]}}
    fake.nailgun.attributes = {"editable": {"configdb-sync": section}}
    fake.nailgun.handlers["/clusters/5/attributes"] = fake.respond
    certificate, key = create_master_certificate(tmp_path)
    monkeypatch.setattr(acceptance, "CERTIFICATE", str(certificate))
    monkeypatch.setattr(acceptance, "POLL_SECONDS", 0)
    monkeypatch.setenv("CONFIGDB_SYNC_STATE", str(cli.state))
    with serve_nailgun(fake.nailgun, (certificate, key)):
        yield fake


def install_mco(laboratory: Laboratory, directory: Path) -> None:
    """Create an ``mco`` command in ``directory`` that uses the laboratory's broker and knows its agents."""
    config = directory / "client.cfg"
    config.write_text(f"{laboratory.config.read_text()}:{laboratory.directory}/nodes/plugins\n")
    mco = shlex.join(lab_nodes.build_mcollective_command("usr/bin/mco"))
    (directory / "mco").write_text(f'#!/bin/sh\nexec {mco} "$@" -c {config}\n')
    (directory / "mco").chmod(0o755)


@pytest.fixture
def nova(laboratory: Laboratory) -> Iterator[FakeNova]:
    """Nova, running on the first node."""
    fake = FakeNova(next(iter(laboratory.nodes.values())).root)
    fake.install()
    fake.start()
    yield fake
    fake.stop()


@pytest.fixture
def run_task(
    master: FakeMaster,
    nova: FakeNova,
    cli: CommandLine,
    laboratory: Laboratory,
    tmp_path: Path,
    monkeypatch: pytest.MonkeyPatch,
) -> Callable[[], object]:
    """Give the master a real compute, ``mco`` and ``configdb-sync``. Returns a function that runs the main stage."""
    node_id, node = next(iter(laboratory.nodes.items()))
    nailgun = master.nailgun
    nailgun.nodes = [nailgun.nodes[0] | {"id": int(node_id)}]
    shutil.copytree(
        create_node_trees(tmp_path, node_id) / f"node-{node_id}/etc", node.etc, symlinks=True, dirs_exist_ok=True
    )
    install_mco(laboratory, tmp_path)
    monkeypatch.setenv("PATH", f"{tmp_path}:{Path(sys.executable).parent}:{os.environ['PATH']}")
    monkeypatch.setenv("CONFIGDB_SYNC_MCO_CONFIG", str(laboratory.config))
    manifests = {acceptance.READER: "hiera('debug')", STARTER: "", "create_resources": "hiera_hash('configuration')"}
    modules = write_modules(tmp_path / "modules", manifests)
    login = {name.removeprefix("OS_").lower(): value for name, value in nailgun.login.items()}
    settings = {"manifests": str(modules), "nailgun": nailgun.url, "nailgun_ca": acceptance.CERTIFICATE, "login": login}
    (tmp_path / "settings.yaml").touch(0o600)
    (tmp_path / "settings.yaml").write_text(yaml.safe_dump(settings))
    monkeypatch.setenv("CONFIGDB_SYNC_SETTINGS", str(tmp_path / "settings.yaml"))

    def run_stage(_node_id: str = MASTER, stage: str = "main") -> object:
        return cli("sync", "--env", 5, "--from", "mcollective", "--node", node_id, "--stage", stage)

    def read_values() -> dict[str, Any]:
        values: dict[str, Any] = yaml.safe_load((node.hiera / "astute.yaml").read_text())
        for path in node.hiera.glob("override/**/*.yaml"):
            values |= yaml.safe_load(path.read_text()) or {}
        return values

    def configure_nova(_node_id: str) -> None:
        nova.write_options({"debug": read_values()["debug"]})
        nova.stop()

    def create_resources(_node_id: str) -> None:
        resources = read_values().get("configuration", {}).get("nova_config", {})
        nova.write_options({title.removeprefix("DEFAULT/"): fields["value"] for title, fields in resources.items()})

    nailgun.engine.tasks.insert(0, define_task("pre_hiera_config", ["/.*/"]))
    nailgun.engine.load_tasks(modules)
    nailgun.engine.add_task("update_hosts", ["/.*/"])
    nailgun.engine.actions = {
        **{task: partial(run_stage, stage=stage) for stage, task in STAGE_TASKS.items()},
        acceptance.READER: configure_nova,
        STARTER: lambda _: nova.start(),
        "create_resources": create_resources,
    }
    return run_stage


def list_overrides(cli: CommandLine) -> list[object]:
    return list(json.loads(cli("override", "list", "--env", 5, "--format", "json").out)["overrides"])


@pytest.mark.long
def test_acceptance_passes_with_a_working_plugin_and_keeps_existing_rules(
    master: FakeMaster, run_task: Callable[[], object], cli: CommandLine
) -> None:
    run_task()
    cli("override", "set", "configdb_acceptance=mine", "--node", master.nailgun.nodes[0]["id"], "--new-key")
    run_task()
    master.nailgun.engine.deploy_changes(force=True)
    (rule,) = list_overrides(cli)
    result = master.run_acceptance()
    assert result.exit_code == 0, result.output
    assert list_overrides(cli) == [rule]
    assert master.changes == ["PATCH attributes"]
    assert len(master.nailgun.engine.starts) == 2
    settings = ["debug = true", "debug = false", "instance_build_timeout = 86400", "no instance_build_timeout"]
    assert re.findall("Nova runs with (.*) after", result.output) == settings
    assert result.output.count("after 0 tasks") == 2
    metadata = master.nailgun.attributes["editable"]["configdb-sync"]["metadata"]
    assert (metadata["enabled"], metadata["versions"][0]["configdb"]["value"]) == (True, "embedded")


@pytest.mark.long
def test_acceptance_fails_if_the_service_is_left_stopped(
    master: FakeMaster, run_task: Callable[[], object], nova: FakeNova
) -> None:
    """``deploy`` misses only a service that ran before, so here it reports success."""
    del run_task, master.nailgun.engine.actions[STARTER]
    nova.stop()
    result = master.run_acceptance()
    assert result.exit_code == 1
    node_id = master.nailgun.nodes[0]["id"]
    assert re.findall(f"node {node_id}: (.*)", result.output) == [
        "nova-compute is not enabled at boot",
        "nova-compute is not running",
    ]


@pytest.mark.parametrize("init_system", ["upstart", "systemd"])
def test_service_must_run_be_enabled_and_have_started_after_its_file_changed(
    init_system: str, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    master, nova = acceptance.Master([]), FakeNova(tmp_path)

    def run_on_node(_master: object, _node: object, *arguments: str) -> str:
        command = re.sub(r"/run/systemd/|/etc/", lambda match: f"{tmp_path}{match[0]}", shlex.join(arguments))
        assert "\n" not in command
        return run_command(command, f"{nova.bin}:{PATH}").stdout.decode()

    def list_problems() -> list[str]:
        return [problem.removeprefix("nova-compute ") for problem in master.find_service_problems({})]

    monkeypatch.setattr(acceptance.Master, "run_on_node", run_on_node)
    nova.install()
    (nova.bin / ("systemctl" if init_system == "upstart" else "initctl")).write_text("#!/bin/sh\nexit 1\n")
    if init_system == "systemd":
        (tmp_path / "run/systemd/system").mkdir(parents=True)
    nova.start()
    try:
        assert list_problems() == []
        nova.disabling_file.write_text("manual\n")
        assert list_problems() == ["is not enabled at boot"]
        nova.disabling_file.unlink()
        nova.config.write_text("[a]\ndebug = 1\n[DEFAULT]\n#debug = 2\ndebug=True\ndebug_x = 3\n[b]\ndebug = 4\n")
        assert master.read_nova_option({}, "debug") == ["true"]
        os.utime(nova.config, (time.time() + 3600,) * 2)
        assert list_problems() == ["was started before /etc/nova/nova.conf last changed"]
    finally:
        nova.stop()
    assert list_problems() == ["is not enabled at boot", "is not running"]


def test_acceptance_fails_if_the_deployment_skips_the_sync_tasks(
    master: FakeMaster, run_task: Callable[[], object], cli: CommandLine
) -> None:
    del run_task
    actions = master.nailgun.engine.actions
    run_last_stage = actions[STAGE_TASKS["post"]]

    def finish_first_deployment(node_id: str) -> object:
        actions.update(dict.fromkeys(STAGE_TASKS.values(), lambda _: None))
        return run_last_stage(node_id)

    actions[STAGE_TASKS["post"]] = finish_first_deployment
    result = master.run_acceptance()
    assert result.exit_code == 1
    assert "globals.yaml did not get the override" in result.output
    assert "globals.yaml differs from ConfigDB in configdb_acceptance" in result.output
    assert list_overrides(cli) == []


def test_acceptance_names_a_missing_login_after_the_first_deployment(
    master: FakeMaster, run_task: Callable[[], object], tmp_path: Path
) -> None:
    del run_task
    settings_path = tmp_path / "settings.yaml"
    settings_path.write_text(yaml.safe_dump({"manifests": yaml.safe_load(settings_path.read_text())["manifests"]}))
    result = master.run_acceptance()
    assert (result.exit_code, "no credentials for Nailgun" in result.output, result.output.count("Deploying")) == (
        1,
        True,
        1,
    )


@pytest.mark.slow
@pytest.mark.parametrize(("is_direct", "wrong_tasks"), [(False, "top-role-compute did not"), (True, "tasks ran")])
def test_deploy_check_fails_unless_only_the_computes_ran_and_nova_has_the_value(
    master: FakeMaster, monkeypatch: pytest.MonkeyPatch, is_direct: bool, wrong_tasks: str
) -> None:
    engine = master.nailgun.engine
    engine.add_task(acceptance.READER, ["compute"])
    engine.due = {("1", acceptance.READER)}
    report = {"deployed": ["1"], "plan": {"batches": [{"direct": is_direct, "nodes": ["2"]}]}}
    monkeypatch.setattr(acceptance.Master, "query", lambda *_, **__: engine.deploy_changes() and report)
    monkeypatch.setattr(acceptance.Master, "run_on_node", lambda *_: "")
    monkeypatch.setenv("OS_PASSWORD", PASSWORD)
    nailgun = acceptance.Nailgun(master.nailgun.url, Path(acceptance.CERTIFICATE).read_text())
    with pytest.raises(acceptance.CheckError) as raised:
        acceptance.check_deploy_command(
            acceptance.Master([]), nailgun, master.nailgun.nodes[:2], "true", option="debug", minutes=1
        )
    for problem in (
        "node 1: /etc/nova/nova.conf should have debug = true",
        "node 1: nova-compute is not running",
        "node 2: `deploy` does not report",
        f"node 2: {wrong_tasks}",
        "node 3: globals ran",
    ):
        assert problem in raised.value.message


@pytest.mark.slow
def test_acceptance_fails_on_stopped_nodes_even_if_the_deployment_succeeded(master: FakeMaster) -> None:
    master.nailgun.engine.failing.add((MASTER, STAGE_TASKS["main"]))
    result = master.run_acceptance("--yes", reply="")
    assert result.exit_code == 1
    assert "node 1 is stopped" in result.output


@pytest.mark.slow
@pytest.mark.parametrize("reply", ["n", ""])
def test_nothing_changes_unless_the_user_confirms(master: FakeMaster, reply: str) -> None:
    result = master.run_acceptance(reply=reply)
    assert "Continue?" in result.output
    assert (result.exit_code, master.changes, master.nailgun.engine.transactions) == (1, [], {})


@pytest.mark.slow
def test_wrong_login_environment_or_setup_is_reported_before_any_change(master: FakeMaster) -> None:
    assert "user 'admin' in domain 'fuel'" in master.run_acceptance(password="CANARY-wrong").output
    assert "the master has: 5 (small)" in master.run_acceptance("--env", "6").output
    master.nailgun.nodes = []
    assert "has no nodes" in master.run_acceptance().output
    master.nailgun.attributes = {"editable": {}}
    assert "fuel plugins --install" in master.run_acceptance().output
    assert master.changes == []


@pytest.mark.slow
def test_password_is_not_sent_to_a_server_with_a_different_certificate(master: FakeMaster, tmp_path: Path) -> None:
    create_master_certificate(tmp_path)
    assert "Fingerprints did not match" in master.run_acceptance().output
    assert master.nailgun.keystone.logins == []


def test_per_node_files_map_to_their_data_sources() -> None:
    paths = ("plugins/ldap.yaml", "override/node/n.example.com.yaml", "override/configuration/n.example.com.yaml")
    names = [acceptance.get_data_source(path, "n.example.com") for path in paths]
    assert names == ["plugins/ldap", "override/node", "override/configuration/node"]


def test_every_default_data_source_is_compared() -> None:
    for sources in DEFAULT_DATA_SOURCES.values():
        for source in sources:
            path = source.path.replace("%{fqdn}", "n.example.com").replace("%{hostname}", "n")
            assert acceptance.get_data_source(f"{path}.yaml", "n.example.com") == source.name


def test_file_that_is_no_data_source_is_named_but_not_compared(
    run_task: Callable[[], object], master: FakeMaster, laboratory: Laboratory, capsys: pytest.CaptureFixture[str]
) -> None:
    """The plugin lma_collector writes such files."""
    write_files(next(iter(laboratory.nodes.values())).hiera, {"override/alarming.yaml": "lma_collector: {}\n"})
    run_task()
    acceptance.check_nodes_match_configdb(acceptance.Master(["sh", "-c"]), master.nailgun.nodes, {})
    assert "not default data sources: override/alarming.yaml\n" in capsys.readouterr().out


def test_os_password_is_not_passed_to_commands_on_the_master(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("OS_PASSWORD", PASSWORD)
    assert PASSWORD not in acceptance.Master(["sh", "-c"]).run("env")


def test_failed_command_shows_the_problems_of_its_report_but_no_data() -> None:
    report = json.dumps({"problems": [{"message": "nova-compute is down"}], "value": PASSWORD})
    with pytest.raises(acceptance.CheckError, match=r"exited with 3 on the master: nova-compute is down$"):
        acceptance.Master(["sh", "-c"]).run("sh", "-c", 'echo "$1"; exit 3', "sh", report)


@pytest.mark.needs("node-ruby")
def test_address_of_digits_stays_text_on_an_old_ruby(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    """Nailgun does not quote such an address if it begins with a zero, as those of VirtualBox do."""

    def run_on_node(_master: object, _node: object, *arguments: str) -> str:
        command = [argument.replace("/etc/hiera", str(tmp_path)) for argument in arguments]
        return subprocess.check_output(command, env=build_node_environ(), text=True)

    monkeypatch.setattr(acceptance.Master, "run_on_node", run_on_node)
    addresses = {"mac": "08:00:27:12:34:56", "ipv6": "0:0:0:0:0:0:0:1", "wwn": "01:00:00:24:10:35:12:01"}
    lines = [f"{name}: {address}" for name, address in addresses.items()]
    write_files(tmp_path, {"node.yaml": "\n".join([*lines, "time: 1:30:00"])})
    assert acceptance.Master([]).read_files({"id": 1}) == {"node.yaml": {**addresses, "time": 5400}}


def test_all_commands_share_one_ssh_connection_which_is_closed(tmp_path: Path) -> None:
    ssh, log = tmp_path / "ssh", tmp_path / "log"
    ssh.write_text(f'#!/bin/sh\necho "$@" >>{log}\ntouch "${{4#ControlPath=}}"\n')
    ssh.chmod(0o700)
    with acceptance.share_connection([str(ssh), "root@master"]) as command:
        for name in ("first", "second"):
            acceptance.Master(command).run(name)
    options, endings = zip(
        *(line.split(" -o ControlPersist=yes ") for line in log.read_text().splitlines()), strict=True
    )
    assert endings == ("root@master first", "root@master second", "-O exit root@master")
    assert (len(set(options)), options[0].startswith("-o ControlMaster=auto -o ControlPath=")) == (1, True)
