"""An option that no backend of Cinder reads is not deployed, and the plan names the key that works."""

from pathlib import Path
from typing import Any
from unittest import mock

import pytest

from configdb_sync.fuel.nodes.option_definitions import OptionDescription
from tests.core.deploy.memory_cloud import MemoryCloud, open_memory_cloud

BACKENDS, VOLUME = "DEFAULT/enabled_backends", "cinder-volume"


def start_cinder(cloud: MemoryCloud, backends: str | None, scope: Any = "backend") -> None:
    def describe(queries: Any) -> Any:
        return {
            node_id: {entry: OptionDescription(scope=None if entry.title == BACKENDS else scope) for entry in group}
            for node_id, group in queries.items()
        }

    cloud.bus.installed = mock.Mock(describe_options=describe)
    cloud.nodes["1"].write_options({BACKENDS: backends})
    cloud.nodes["1"].start(VOLUME)


@pytest.mark.parametrize(
    ("backends", "scope", "title", "advice", "is_deployed"),
    [
        ("LVM", "backend", "DEFAULT/size", "set cinder.conf:LVM/size", False),
        ('"LVM, RBD,"', "backend", "DEFAULT/size", "cinder.conf:LVM/size and cinder.conf:RBD/size", False),
        ("LVM", "both", "DEFAULT/size", "also set cinder.conf:LVM/size", True),
        ("LVM", "both", "LMV/size", "is not listed in enabled_backends", False),
        ("LVM", "backend", "partner/netapp_login", "is not listed in enabled_backends", True),
        ("LVM", "default", "LVM/size", "set cinder.conf:DEFAULT/size", True),
        ("LVM,RBD", "backend", "rbd/size", None, True),
        ("$host", "backend", "LVM/size", None, True),
        (None, "backend", "DEFAULT/size", None, True),
        (None, "backend", "LVM/size", "set cinder.conf:DEFAULT/size", False),
    ],
)
def test_section_decides_whether_an_option_is_deployed(
    controllers: MemoryCloud, *, backends: str | None, scope: str, title: str, advice: str | None, is_deployed: bool
) -> None:
    start_cinder(controllers, backends, scope)
    controllers.override(f"cinder.conf:{title}", 20, "1")
    report = controllers.deploy()
    assert [str(advice) in text for text in report.plan.warnings] == ([True] if advice else [])
    assert (report.exit_code == 0, title in controllers.nodes["1"].options) == (is_deployed, is_deployed)


def test_backend_can_be_enabled_in_the_same_rollout(controllers: MemoryCloud) -> None:
    start_cinder(controllers, "LVM")
    controllers.override("cinder.conf:fast/size", 20, "1")
    controllers.override(f"cinder.conf:{BACKENDS}", "LVM,fast", "1")
    assert controllers.deploy().exit_code == 0
    assert controllers.nodes["1"].processes[VOLUME].options["fast/size"] == 20


def test_list_in_a_later_file_of_the_daemon_wins(controllers: MemoryCloud) -> None:
    start_cinder(controllers, "LVM")
    controllers.nodes["1"].own_options[VOLUME] = {BACKENDS: "vmdk"}
    controllers.override("cinder.conf:DEFAULT/size", 20, "1")
    assert "cinder.conf:vmdk/size" in str(controllers.plan().warnings)


def test_node_without_backends_does_not_object(controllers: MemoryCloud) -> None:
    start_cinder(controllers, "LVM")
    for node in controllers.nodes.values():
        node.start("cinder-api")
    controllers.override("cinder.conf:LVM/size", 20, "2")
    assert controllers.deploy().exit_code == 0


def test_removing_the_ignored_override_leaves_nothing_to_deploy(controllers: MemoryCloud) -> None:
    start_cinder(controllers, "LVM")
    for value in (20, None):
        controllers.override("cinder.conf:DEFAULT/size", value, "1")
        report = controllers.deploy()
    assert (report.exit_code, report.plan.batches) == (0, ())


@pytest.mark.parametrize("titles", [["DEFAULT/size"], ["DEFAULT/size", "LVM/size"]])
def test_new_node_does_not_count_an_ignored_option_as_deployed(tmp_path: Path, titles: list[str]) -> None:
    with open_memory_cloud(tmp_path, "cinder") as cloud:
        start_cinder(cloud, "LVM")
        for title in titles:
            cloud.override(f"cinder.conf:{title}", 20, "1")
        cloud.sync("1", is_new=True)
        cloud.build_finisher().finish(cloud.find_changes("1"))
        assert [key.path[2] for key in cloud.find_changes("1")["1"].keys] == ["DEFAULT/size"]
