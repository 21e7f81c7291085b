"""Use every feature that stores something on two nodes of the example cloud, and freeze the result."""

import base64
import getpass
import json
import shlex
import shutil
import socket
from contextlib import closing
from dataclasses import dataclass, replace
from pathlib import Path

import msgspec
import pytest

from configdb_sync.api import Workspace
from configdb_sync.api.wiring import session
from configdb_sync.api.wiring.override_access import open_editor
from configdb_sync.api.wiring.tracking import open_tracker
from configdb_sync.basics.common.blocks import MIN_LARGE_CHARS
from configdb_sync.basics.common.exit_codes import ExitCode
from configdb_sync.core.deploy.journal import JournalEntry, OpenBatch, RolloutJournal
from configdb_sync.core.deploy.plan import Batch, ChangedKey
from configdb_sync.core.overrides.model.failures import ChangedLeaf, ChangedValue, FailedChange, Failure
from configdb_sync.core.overrides.model.holds import Copies, Hold
from configdb_sync.core.overrides.model.rules import ALL_NODES, Rule, Scope
from configdb_sync.core.overrides.options.service_options import ServiceOption
from configdb_sync.core.overrides.plan.hold_editor import HoldEditor
from configdb_sync.core.overrides.plan.request import HoldRequest
from configdb_sync.core.overrides.tracking.states import UnverifiedChange, UnverifiedKey
from configdb_sync.infrastructure.http.transport import HttpResponse
from configdb_sync.infrastructure.store.bootstrap import open_store
from configdb_sync.tenants.usage import UsageEntry
from tests.formats.frozen import NODES_PLACEHOLDER, dump_database, hash_files, thaw
from tests.support.clocks import ManualClock
from tests.support.command_line import CommandLine, Result, create_command_line

EXAMPLE_CLOUD = Path(__file__).resolve().parents[2] / "examples/small-cloud"
SECRET = "not-a-real-override"
DAY_SECONDS = 86400


@dataclass
class Master:
    """The command line of a master whose host name, user and time are fixed."""

    cli: CommandLine
    clock: ManualClock
    patch: pytest.MonkeyPatch

    @classmethod
    def create(cls, state: Path, patch: pytest.MonkeyPatch) -> Master:
        master = cls(create_command_line(state, patch), ManualClock(), patch)
        patch.setattr(session, "SystemClock", lambda: master.clock)
        patch.setattr(socket, "gethostname", lambda: "fuel.example.com")
        patch.setattr(getpass, "getuser", lambda: "olga")
        return master

    def __call__(self, command: str, *arguments: object, stdin: str = "", code: int = ExitCode.OK) -> Result:
        """Run a command, which must exit with ``code``."""
        result = self.cli(*shlex.split(command), *arguments, stdin=stdin)
        assert result.code == code, f"{command}: {result.out}{result.err}"
        return result


def build_generation(target: Path, scratch: Path) -> None:
    """Write everything but ``formats.json`` to the new directory ``target``, using the empty directory ``scratch``."""
    nodes = scratch / "nodes"
    for name in ("node-1", "node-2"):
        shutil.copytree(EXAMPLE_CLOUD / name / "etc/hiera", nodes / name / "etc/hiera")
        shutil.copy(EXAMPLE_CLOUD / name / "etc/hiera.yaml", nodes / name / "etc")
    with (nodes / "node-1/etc/hiera/plugins/backup.yaml").open("a") as file:
        # A sync record stores a large overridden block in a different form than a small one.
        file.write(f"  comment: {'x' * MIN_LARGE_CHARS}\n")
    target.mkdir(0o700)
    (target / "originals.json").write_text(json.dumps(hash_files(nodes), indent=1) + "\n")
    with pytest.MonkeyPatch.context() as patch:
        run = Master.create(scratch / "state", patch)
        run("sync --env 1 --parallel 1 --from", nodes)
        _withhold_a_change(run, nodes / "node-1/etc/hiera/plugins/backup.yaml")
        _upload_a_change(run, nodes / "node-1/etc/hiera/plugins/backup.yaml")
        _add_overrides(run)
        run("override export --name tuning --output", target / "overrides.yaml")
        run("admin dump", target / "dump")
        _add_failed_value(run)
        _add_tenants(run)
        _add_interrupted_rollout(run)
        _add_unverified_change(run)
        _freeze_state(run.cli.state, target / "state", nodes)
        shutil.copytree(nodes, target / "nodes")

        # Continue with the frozen state, which no longer has the paths of this machine.
        run.cli.state = thaw(target / "state", scratch / "thawed")
        run("admin backup", scratch / "backup")
        (target / "backup.tgz.base64").write_bytes(base64.encodebytes((scratch / "backup").read_bytes()))
        key_file = scratch / "test.key"
        assert run.cli("admin", "encryption", "create-key", key_file, with_state=False).code == ExitCode.OK
        run("admin encryption convert --key-file", key_file)
        _freeze_state(run.cli.state, target / "encrypted", nodes)
        shutil.copyfile(key_file, target / "encrypted/test.key")
    record = UsageEntry(
        time="2026-01-01T12:00:00.000000Z", tenant="acme", method="GET", status=200, bytes=9, seconds=0.5
    )
    (target / "usage.log").write_bytes(msgspec.json.encode(record) + b"\n")


def _withhold_a_change(run: Master, path: Path) -> None:
    content = path.read_bytes()
    path.write_text("{}\n")
    run("approve", run("sync --parallel 1 --format json", code=ExitCode.UNSAFE).json["unsafe_digest"])
    path.write_bytes(content)


def _upload_a_change(run: Master, path: Path) -> None:
    content = path.read_bytes()
    for new_content in (content + b"  retries: 1\n", content):
        path.write_bytes(new_content)
        run("sync --parallel 1")


def _add_overrides(run: Master) -> None:
    run("override set debug=true --node 2 --reason 'ticket 4711'")
    run("override set public_ssl.horizon=true --all --until 2099-01-01")
    run("override set libvirt_type=qemu --role compute --for 1h")
    run("override set --from-file mysql.root_password=- --node 1", stdin=SECRET)
    run("override set in_a_new_file=1 --node 1 --new-key")
    run("override set puppet_debug=false --node 1")
    run("history undo last")
    run("config override --node 1 -r plugins/backup --key backup.hour --type int --value 4")
    run("sync --parallel 1")
    run.clock.advance(DAY_SECONDS)
    run("watch", code=ExitCode.DRIFT)
    run("sync --parallel 1")
    run("sync --parallel 1")


def _add_failed_value(run: Master) -> None:
    """Store the record directly, because ``deploy`` needs a Nailgun."""
    key, now = ("workers_max",), run.clock.now()
    fallback = Rule(scope=ALL_NODES, key=key, value=4, author="olga", created_at=now)
    values = (
        ChangedValue(key, "workers_max = 999", (ChangedLeaf.build(key, 999),), None),
        ChangedValue(key, "the removal of workers_max", (), Scope("node", "9")),
    )
    failure = Failure(node_ids=("2",), reason="down: nova-compute", time=now)
    change = FailedChange(values=values, failure=failure, node_ids=("2",), digests=frozenset({(key, "0" * 24)}))
    # Node 9 does not exist, so its copies change no file.
    copies = Copies(node_ids=("9",), rules=(fallback,))
    hold = Hold(keys=(key,), copies=(Copies(), copies), free_ids=("1",), rollout_id="rollout")

    def store(editor: HoldEditor) -> None:
        editor.rule_set = replace(editor.rule_set, holds=(hold,), failures=(change,), rollout_values=values)

    request = HoldRequest(store, frozenset(key), failure_reason="failed")
    with Workspace(run.cli.state, clock=run.clock) as workspace, open_editor(workspace.session, 1) as editor:
        editor.change_holds(request)


def _add_tenants(run: Master) -> None:
    for tenant_id in ("acme", "deleted", "purged"):
        run(f"tenant create {tenant_id} --metadata contact=ops@example.com")
    run("tenant move admin deleted --env 1 -r plugins/backup")
    run("tenant move deleted acme")
    run("tenant delete deleted --retention 36500")
    run("tenant move admin purged --env 1 -r override/common")
    run("tenant delete purged --retention 0")
    run.clock.advance(DAY_SECONDS)
    # The failure leaves the purge in the outbox, before it has erased the reports, which must be frozen too.
    run.cli.interceptor = lambda _: HttpResponse(501)
    run.cli("tenant", "purge", "--clock-is-right")
    run.cli.interceptor = None


def _add_interrupted_rollout(run: Master) -> None:
    """Write the journal directly, because ``deploy`` needs a Nailgun."""
    path, options = ("configuration", "nova_config"), frozenset({ServiceOption("nova_config", "DEFAULT/workers")})
    key = ChangedKey(path, path, "", ("top-role-compute",), is_removed=True, dropped_options=options, is_in_use=True)
    batch, services = Batch({"2": (key,)}), frozenset({"nova-compute"})
    entry = JournalEntry(
        OpenBatch(batch, {"2": services}, is_noop=False, previous_id=7, id=8, has_saved_changes=True),
        {"1": services},
    )
    with closing(open_store(f"sqlite:///{run.cli.state}/configdb-sync.sqlite")) as database:
        RolloutJournal(database, 1).save(entry)


def _add_unverified_change(run: Master) -> None:
    """Record the change directly, because only a stage of a Fuel deployment would create it."""
    key = UnverifiedKey(("debug",), "0" * 16, frozenset({"nova-compute"}))
    with Workspace(run.cli.state, clock=run.clock) as workspace, open_tracker(workspace.session, 1) as tracker:
        tracker.record_unverified({"2": UnverifiedChange((key,), {"nova-compute": "4711"}, is_checked=True)})


def _freeze_state(state: Path, target: Path, nodes: Path) -> None:
    target.mkdir()
    for path in sorted(state.iterdir()):
        if path.suffix == ".sqlite":
            (target / f"{path.stem}.sql").write_text(dump_database(path).replace(str(nodes), NODES_PLACEHOLDER))
        elif not path.name.endswith((".lock", "-wal", "-shm")):
            shutil.copyfile(path, target / path.name)
