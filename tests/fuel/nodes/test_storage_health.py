"""The checks of Ceph and MongoDB. The clients' stand-ins reply as Ceph 16 and MongoDB 4.2 do."""

import json
import os
import shlex
import subprocess
from pathlib import Path

import pytest

from configdb_sync.core.deploy.clusters import CONTROL_PLANE, find_degraded_items
from configdb_sync.fuel.nodes.health import CHECKS, HealthSample, get_program, parse_health
from configdb_sync.fuel.nodes.remote.command_output import CommandOutput
from configdb_sync.fuel.nodes.remote.commands import load_script

OSD_MAP = """epoch 21
max_osd 11
osd.1 up   in  weight 1 up_from 9 up_thru 0 down_at 0 last_clean_interval [0,0) exists,up
osd.2 down in  weight 1 up_from 7 up_thru 0 down_at 12 last_clean_interval [0,0) exists
osd.3 down out weight 0 up_from 7 up_thru 0 down_at 12 last_clean_interval [0,0) exists
osd.4 up   out weight 0 up_from 7 up_thru 0 down_at 0 last_clean_interval [0,0) exists,up
osd.10 down in  weight 1 up_from 7 up_thru 0 down_at 12 last_clean_interval [0,0) exists"""
QUORUM = {"quorum_names": ["n10", "n3"], "monmap": {"mons": [{"name": name} for name in ("n1", "n10", "n3")]}}
QUORUM_STATUS = "quorum_status --format json-pretty"
CEPH_REPLIES = {"osd dump": OSD_MAP, QUORUM_STATUS: "\n" + json.dumps(QUORUM, indent=4)}
IS_MASTER = (
    "--quiet --norc 127.0.0.1:27017/admin --eval"
    " var state = db.isMaster(); print(Boolean(state.ismaster || state.secondary || state.arbiterOnly))"
)
MEMBER = "mongodb:member"
NOTHING = HealthSample(checked=("services",))


def run_check(root: Path, name: str, client: str, replies: dict[str, str]) -> HealthSample:
    """Run a check's script below ``root``, with a client that fails for any arguments but those in ``replies``."""
    cases = "".join(f"{shlex.quote(words)}) echo {shlex.quote(reply)} ;;\n" for words, reply in replies.items())
    (root / client).write_text(f'#!/bin/sh\ncase "$*" in\n{cases}*) exit 1 ;;\nesac\n')
    (root / client).chmod(0o755)
    script = load_script(f"health-{name}").replace("/var/lib/ceph/", f"{root}/").replace("/etc/", f"{root}/")
    environment = {"PATH": f"{root}:{os.defpath}"}
    result = subprocess.run(["sh", "-c", script], cwd=root, env=environment, capture_output=True, check=False)
    outputs = {check.name: CommandOutput(b"", b"", 0) for check in CHECKS}
    outputs["init"] = CommandOutput(b"upstart", b"", 0)
    outputs[name] = CommandOutput(result.stdout, result.stderr, result.returncode)
    return parse_health(outputs)


def check_ceph(root: Path, directories: str, replies: dict[str, str]) -> HealthSample:
    for directory in directories.split():
        (root / directory).mkdir(parents=True)
    return run_check(root, "ceph", "ceph", replies)


@pytest.mark.parametrize(
    ("directories", "healthy", "unhealthy"),
    [
        ("osd/ceph-1 osd/ceph-2", {"ceph:osd.1": "9"}, {"ceph:osd.2"}),
        ("osd/ceph-3 osd/ceph-4", {}, set()),
        ("osd/ceph-1 mon/ceph-n10", {"ceph:osd.1": "9", "ceph:mon": ""}, set()),
        ("mon/ceph-n1", {}, {"ceph:mon"}),
        ("osd/ceph-77 osd/other-2 mon/ceph-n7", {}, set()),
    ],
    ids=["one down", "out", "both roles", "outside the quorum", "leftovers"],
)
def test_ceph_judges_local_daemons(
    tmp_path: Path, directories: str, healthy: dict[str, str], unhealthy: set[str]
) -> None:
    health = check_ceph(tmp_path, directories, CEPH_REPLIES)
    assert (health.healthy, set(health.unhealthy)) == (healthy, unhealthy)


@pytest.mark.parametrize("directory", ["osd/ceph-1", "mon/ceph-n1"])
def test_member_that_cannot_reach_ceph_is_unhealthy(tmp_path: Path, directory: str) -> None:
    assert check_ceph(tmp_path, directory, {}).unhealthy == {"ceph:connection"}


@pytest.mark.parametrize("reply", ["", "[]", "{}", '{"quorum_names": [[]]}', "osd.1 sideways"])
def test_malformed_ceph_reply_is_refused(tmp_path: Path, reply: str) -> None:
    with pytest.raises(ValueError, match="malformed"):
        check_ceph(tmp_path, "mon/ceph-n1", {QUORUM_STATUS: reply})


def test_clients_are_not_checked(tmp_path: Path) -> None:
    assert check_ceph(tmp_path, "osd mon", {}) == NOTHING
    assert run_check(tmp_path, "mongodb", "mongo", {}) == NOTHING
    (tmp_path / "mongodb.conf").write_text("#replSet = setname\n")
    assert run_check(tmp_path, "mongodb", "mongo", {}) == NOTHING


@pytest.mark.parametrize("setting", ["replSet = ceilometer", "replication.replSetName: ceilometer"])
@pytest.mark.parametrize("reply", ["true", "false", None], ids=["joined", "recovering", "stopped"])
def test_mongodb_member_must_have_joined(tmp_path: Path, setting: str, reply: str | None) -> None:
    (tmp_path / "mongodb.conf").write_text(setting)
    health = run_check(tmp_path, "mongodb", "mongo", {IS_MASTER: reply} if reply else {})
    assert (health.healthy, set(health.unhealthy)) == (({MEMBER: ""}, set()) if reply == "true" else ({}, {MEMBER}))


@pytest.mark.parametrize(
    ("role", "own", "expected"),
    [
        ("ceph-osd", HealthSample({"ceph:osd.5": "9"}), {"ceph:osd.2"}),
        ("ceph-osd", HealthSample({"ceph:osd.5": "9"}, frozenset({"ceph:osd.6"})), {"ceph:osd.2"}),
        ("ceph-osd", HealthSample(unhealthy=frozenset({"ceph:osd.5"})), set()),
        ("controller", HealthSample(), set()),
    ],
)
def test_down_osd_blocks_only_nodes_with_a_working_one(role: str, own: HealthSample, expected: set[str]) -> None:
    peer = HealthSample({"ceph:osd.1": "9"}, frozenset({"ceph:osd.2"}))
    assert find_degraded_items(own, frozenset({role}), peer, frozenset({"controller", "ceph-osd"})) == expected


def test_other_controllers_must_keep_their_monitors() -> None:
    assert CONTROL_PLANE.is_replica("ceph:mon")


def test_items_belong_to_their_programs() -> None:
    assert [get_program(item) for item in ("ceph:osd.3", "ceph:mon", MEMBER)] == ["ceph-osd", "ceph-mon", "mongodb"]
