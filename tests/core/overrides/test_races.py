"""Concurrent commands and syncs lose nothing.

One operation is paused before one of its requests while the other runs to its end, so no test depends on timing.
"""

from collections.abc import Callable, Iterator
from functools import partial
from itertools import count, permutations, product
from typing import Any

import pytest

from configdb_sync.core.overrides.model.rules import Rule
from configdb_sync.core.overrides.store.storage import OverrideStorage
from configdb_sync.errors import BusyError, ConcurrentChangeError
from configdb_sync.infrastructure.http.transport import HttpRequest
from tests.core.overrides.interruptions import before_requests
from tests.support.cloud import Cloud

pytestmark = pytest.mark.slow

# All operations change the same block of the same node. See `set_initial_rules` for the starting point.
OPERATIONS: dict[str, Callable[[Cloud], Any]] = {
    "renew": lambda cloud: cloud.env.overrides.set("nova.port", 2, node=1, duration="1h"),
    "set": lambda cloud: cloud.env.overrides.set("nova.host", "changed", all_nodes=True),
    "unset": lambda cloud: cloud.env.overrides.unset("nova.host", all_nodes=True),
    "sync": lambda cloud: cloud.env.sync(),
}
PAIRS = [pair for pair in permutations(OPERATIONS, 2) if set(pair) != {"set", "unset"}]
"""The paused operation and the one that interrupts it. The result does not depend on their order."""


@pytest.fixture
def cloud(empty_cloud: Cloud) -> Cloud:
    empty_cloud.settings["wait"] = 0
    empty_cloud.add_node(1, nova={"db_password": "old", "port": 1, "host": "fuel"})
    empty_cloud.sync()
    return empty_cloud


def set_initial_rules(cloud: Cloud) -> None:
    """Give the node a permanent rule, and one that has expired since the last sync."""
    cloud.env.overrides.set("nova.host", "initial", all_nodes=True)
    cloud.env.overrides.set("nova.port", 2, node=1, duration="1m")
    cloud.sync()
    cloud.clock.advance(60)


def assert_both_operations_took_effect(cloud: Cloud, operation_names: tuple[str, str]) -> None:
    """Assert that both of the named ``OPERATIONS`` took effect in ConfigDB, on the node and in the list of rules."""
    host = "changed" if "set" in operation_names else "fuel" if "unset" in operation_names else "initial"
    expected = {"db_password": "old", "port": 2 if "renew" in operation_names else 1, "host": host}
    assert cloud.read_effective(1)["nova"] == expected
    cloud.sync()
    assert cloud.read(1)["nova"] == expected
    *other_rules, port_rule = [status.override for status in cloud.env.overrides.list()]
    assert isinstance(port_rule, Rule), "a rendered block became a raw override"
    assert port_rule.expires_at is not None
    assert (port_rule.expires_at - cloud.clock.now()).total_seconds() == (3600 if "renew" in operation_names else 0)
    assert len(other_rules) == (0 if "unset" in operation_names else 1)


def interleave(
    paused_operation: Callable[[], object], other_operation: Callable[[], object], position: int, method: str
) -> bool:
    """Run ``other_operation`` just before ``paused_operation`` sends its ``method`` request at index ``position``.

    Returns whether ``paused_operation`` sent that many requests.
    """
    positions = count()

    def interrupt(request: HttpRequest) -> None:
        if request.method == method and next(positions) == position:
            other_operation()

    with before_requests(interrupt):
        paused_operation()
    return next(positions) > position


@pytest.mark.sample("renew-set-sqlite-state", "unset-renew-postgresql-state", "*-tuning-box-database")
@pytest.mark.parametrize(
    ("server", "shared_resource"), [("sqlite", "state"), ("postgresql", "state"), ("tuning-box", "database")]
)
@pytest.mark.parametrize("operation_names", [("renew", "set"), ("unset", "renew"), ("sync", "renew")], ids="-".join)
def test_lock_or_lease_is_held_at_every_request(
    cloud: Cloud, operation_names: tuple[str, str], shared_resource: str
) -> None:
    other_master = cloud
    if shared_resource == "database":
        other_master = cloud.add_master()
        other_master.settings["database"] = cloud.env.session.database_url
    paused_operation, other_operation = (OPERATIONS[name] for name in operation_names)
    requests = []

    def assert_other_operation_is_busy(request: HttpRequest) -> None:
        requests.append(request)
        with pytest.raises(BusyError):
            other_operation(other_master)

    set_initial_rules(cloud)
    with before_requests(assert_other_operation_is_busy):
        paused_operation(cloud)
    assert requests
    other_operation(other_master)
    assert_both_operations_took_effect(cloud, operation_names)


def iter_race_parameters() -> Iterator[Any]:
    """Yield every pair on every server."""
    for race in product(("sqlite", "postgresql", "tuning-box"), PAIRS, ("GET", "PUT")):
        server, operation_names, method = race
        # tuning-box cannot notice a change between a read and the write that follows it. Only the lease prevents that.
        if (server, method) != ("tuning-box", "PUT"):
            yield pytest.param(*race, id="-".join([server, *operation_names, method]))


# Each request costs two syncs. In the sample, every operation is paused, and every operation interrupts another.
@pytest.mark.sample(
    "sqlite-renew-set-PUT",
    "sqlite-unset-sync-PUT",
    "sqlite-sync-unset-PUT",
    "postgresql-set-renew-PUT",
)
@pytest.mark.parametrize(("server", "operation_names", "method"), list(iter_race_parameters()))
def test_concurrent_operations_of_masters_without_a_shared_lock_both_take_effect(
    cloud: Cloud, operation_names: tuple[str, str], method: str
) -> None:
    other_master = cloud.add_master()
    paused_operation, other_operation = (OPERATIONS[name] for name in operation_names)
    for position in count():
        set_initial_rules(cloud)
        if not interleave(partial(paused_operation, cloud), partial(other_operation, other_master), position, method):
            break
        try:
            assert_both_operations_took_effect(cloud, operation_names)
        except AssertionError as error:
            error.add_note(f"interrupted before request {position}")
            raise
    assert position > 0


@pytest.mark.parametrize("server", ["sqlite"])
def test_rule_that_another_master_removes_while_it_is_being_rendered_does_not_remain(cloud: Cloud) -> None:
    other_master = cloud.add_master()

    def remove_rule_if_stored() -> None:
        if other_master.env.overrides.list():
            OPERATIONS["unset"](other_master)

    for position in count():
        if not interleave(partial(OPERATIONS["set"], cloud), remove_rule_if_stored, position, "PUT"):
            break
        expected_host = "changed" if cloud.env.overrides.list() else "fuel"
        assert cloud.read_effective(1)["nova"]["host"] == expected_host, f"interrupted before request {position}"
        remove_rule_if_stored()
    assert position > 1


@pytest.mark.parametrize("server", ["tuning-box"])
def test_rule_overwritten_by_another_master_is_detected_and_written_again(cloud: Cloud) -> None:
    set_initial_rules(cloud)
    other_master, outdated_rules = cloud.add_master(), cloud.read_overrides(None, "bookkeeping")
    methods: list[str] = []

    def overwrite_after_first_write(request: HttpRequest) -> None:
        if methods[-1:] == ["PUT"] and methods.count("PUT") == 1:
            other_master.put_overrides(None, "bookkeeping", outdated_rules)
            OPERATIONS["set"](other_master)
        methods.append(request.method)

    with before_requests(overwrite_after_first_write):
        OPERATIONS["renew"](cloud)
    assert_both_operations_took_effect(cloud, ("renew", "set"))


@pytest.mark.parametrize("server", ["tuning-box"])
def test_ledger_entry_added_by_another_master_while_blocks_are_checked_is_kept(cloud: Cloud) -> None:
    set_initial_rules(cloud)
    other_master = cloud.add_master()
    methods: list[str] = []

    def renew_after_ledger_is_read(request: HttpRequest) -> None:
        # The three writes store the rules, the pending block and the block. The next request reads the ledger.
        if methods.count("PUT") == 3 and methods[-2:] == ["PUT", "GET"]:
            OPERATIONS["renew"](other_master)
        methods.append(request.method)

    with before_requests(renew_after_ledger_is_read):
        OPERATIONS["set"](cloud)
    assert_both_operations_took_effect(cloud, ("set", "renew"))


def change_rules_before_every_write(cloud: Cloud, patch: pytest.MonkeyPatch) -> None:
    """Act as another master that always stores its revision first."""
    write_rules = OverrideStorage.write_rules

    def write_second(*arguments: Any, **options: Any) -> bool:
        document = cloud.read_overrides(None, "bookkeeping")
        cloud.put_overrides(None, "bookkeeping", document | {"revision": document["revision"] + 1})
        return write_rules(*arguments, **options)

    patch.setattr(OverrideStorage, "write_rules", write_second)


@pytest.mark.parametrize("server", ["sqlite"])
def test_change_that_loses_every_race_stores_nothing(cloud: Cloud, monkeypatch: pytest.MonkeyPatch) -> None:
    cloud.env.overrides.set("nova.port", 2, node=1)
    change_rules_before_every_write(cloud, monkeypatch)
    with pytest.raises(ConcurrentChangeError):
        cloud.env.overrides.set("nova.port", 3, node=1)
    cloud.sync()
    assert cloud.read(1)["nova"]["port"] == 2


@pytest.mark.parametrize("server", ["sqlite"])
def test_purge_that_loses_a_race_fails_and_can_be_repaired(cloud: Cloud) -> None:
    cloud.env.overrides.set("nova.port", 2, node=1)
    cloud.cli("tenant", "delete", "admin", "--retention", 0)
    with pytest.MonkeyPatch.context() as patch:
        change_rules_before_every_write(cloud, patch)
        result = cloud.cli("tenant", "purge")
    assert (result.code != 0, "changed during the purge" in result.out + result.err) == (True, True)
    assert cloud.cli("tenant", "repair").code == 0
    cloud.sync()
    assert (len(cloud.env.overrides.list()), cloud.read(1)["nova"]["port"]) == (0, 1)


@pytest.mark.parametrize("server", ["sqlite"])
@pytest.mark.parametrize("is_announced", [False, True])
def test_new_block_is_listed_again_if_another_master_clears_the_ledger(
    cloud: Cloud, monkeypatch: pytest.MonkeyPatch, *, is_announced: bool
) -> None:
    """Otherwise, the block would become a raw override. A third master may have announced it first."""
    write_documents = OverrideStorage._write_changed_documents
    if is_announced:
        cloud.env.overrides.set("workers", 4, node=1)
        cloud.put_overrides(1, "astute", {})

    def clear_ledger_and_write(storage: OverrideStorage, *arguments: Any) -> list[str]:
        cloud.put_overrides(1, "bookkeeping", {})
        return write_documents(storage, *arguments)

    monkeypatch.setattr(OverrideStorage, "_write_changed_documents", clear_ledger_and_write)
    cloud.env.overrides.set("workers", 4, node=1)
    assert [type(status.override) for status in cloud.env.overrides.list()] == [Rule]
