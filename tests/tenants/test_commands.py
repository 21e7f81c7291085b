"""The ``tenant`` commands, and ``Workspace.tenants`` behind them."""

import hmac
from datetime import UTC, datetime, timedelta

import pytest

from configdb_sync import Workspace
from configdb_sync.basics.common.clock import SystemClock
from configdb_sync.basics.common.exit_codes import ExitCode
from configdb_sync.configdb.client.capabilities import TUNING_BOX_0_1
from configdb_sync.configdb.client.client import ConfigDBClient
from configdb_sync.errors import UnavailableError
from configdb_sync.tenant_service.errors import translate_error
from configdb_sync.tenants.errors import MoveUnsupportedError, TenantExistsError, TenantNotUpdatableError
from configdb_sync.tenants.results import MetadataChange
from configdb_sync.tenants.status import Status
from configdb_sync.tenants.tokens import derive_token
from tests.tenants.support import CHANGE_INFO, create_change_info
from tests.tenants.synced_state import DATA_SOURCES, ENVIRONMENT_ID, NODE_LEVEL, SyncedState


@pytest.mark.slow
def test_list_show_and_audit_fit_80_columns(state: SyncedState) -> None:
    state.registry.set_status(create_change_info(), ENVIRONMENT_ID, {"astute": (Status.ERROR, "broken " * 50)})
    state.run("move", "a", "b", "-r", "plugins/x")
    for arguments, expected_text in (
        (("list",), "ERROR"),
        (("show", "a"), "1 of 2 data sources"),
        (("show", "a", "--env", ENVIRONMENT_ID), "broken"),
        (("show", "b", "-r", "plugins/x"), "plugins/x"),
        (("audit",), "move"),
    ):
        output = state.run(*arguments).out
        assert expected_text in output
        assert max(map(len, output.splitlines())) <= 80, output


def test_list_show_and_audit_print_json(state: SyncedState) -> None:
    tenants = state.run("list", "-f", "json").json["tenants"]
    assert [(tenant["id"], tenant["data_source_count"]) for tenant in tenants] == [("a", 3), ("b", 0)]
    (environment,) = state.run("show", "a", "-f", "json").json["environments"]
    assert (environment["environment"], environment["home"]) == (ENVIRONMENT_ID, True)
    data_sources = state.run("show", "a", "--env", ENVIRONMENT_ID, "-f", "json").json["data_sources"]
    assert [data_source["name"] for data_source in data_sources] == list(DATA_SOURCES)
    entries = state.run("audit", "a", "--limit", 2, "-f", "json").json["entries"]
    assert [entry["action"] for entry in entries] == ["own", "home"]


def test_create_does_not_modify_an_existing_tenant(state: SyncedState) -> None:
    assert "Created tenant 'c'" in state.run("create", "c", "--metadata", "tier=gold").out
    result = state.run("create", "c", "--metadata", "tier=tin", exit_code=ExitCode.USAGE)
    assert "tenant set" in result.err
    assert state.registry.get_tenant("c").metadata == {"tier": "gold"}


def test_set_changes_only_the_named_keys(state: SyncedState) -> None:
    state.run("set", "a", "--metadata", "tier=gold", "--metadata", "contact=ann", "--metadata", "site=x=y")
    output = state.run("set", "a", "--metadata", "tier=tin", "--unset", "contact").out
    _heading, *change_lines = output.splitlines()
    assert change_lines == ["  contact: 'ann' -> (unset)", "  tier: 'gold' -> 'tin'"]
    assert state.registry.get_tenant("a").metadata == {"site": "x=y", "tier": "tin"}
    assert "unchanged" in state.run("set", "a", "--metadata", "tier=tin", "--unset", "contact").out


def test_invalid_arguments_change_nothing(state: SyncedState) -> None:
    audit_trail = state.registry.list_audit_entries(tenant_id=None, marker=None, limit=100)
    for arguments in (
        ("set", "a"),
        ("set", "missing", "--metadata", "a=b"),
        ("set", "a", "--metadata", "tier"),
        ("set", "a", "--metadata", "=x"),
        ("set", "a", "--metadata", "tier=gold", "--metadata", "tier=tin"),
        ("set", "a", "--metadata", "tier=gold", "--unset", "tier"),
        ("create", "a/b"),
        ("show", "a", "-r", "astute", "-r", "globals"),
        ("move", "a", "a"),
        ("move", "a", "b", "--env", 8, "--env", ENVIRONMENT_ID),
        ("move", "a", "b", "-r", "astute", "-r", "missing"),
        ("adopt", "c", "--env", 8, "--env", ENVIRONMENT_ID),
        ("recover", "a"),
    ):
        state.run(*arguments, exit_code=ExitCode.USAGE)
    assert state.registry.list_audit_entries(tenant_id=None, marker=None, limit=100) == audit_trail
    state.assert_owned_by("a")


def test_python_api_returns_values_and_raises_domain_errors(state: SyncedState) -> None:
    with Workspace(state=state.path) as workspace:
        tenants = workspace.tenants
        assert tenants.set("b", {"tier": "gold"}) == [MetadataChange("tier", None, "gold")]
        assert not tenants.create("fixed", updatable=False).updatable
        with pytest.raises(TenantNotUpdatableError):
            tenants.set("fixed", {"tier": "gold"})
        with pytest.raises(TenantExistsError):
            tenants.create("fixed")
        assert [tenant.id for tenant in tenants.list()] == ["a", "b", "fixed"]


def test_delete_and_recover_print_the_affected_environments(state: SyncedState) -> None:
    state.registry.register(create_change_info(), "a", 8, {"astute": None})
    output = state.run("delete", "a").out
    assert "Environment 7: 3 data sources will be purged" in output
    assert "Environment 8: 1 data source will be purged" in output
    assert "configdb-sync tenant recover a" in output
    _header, row = state.run("list", "--recoverable").out.splitlines()
    tenant_id, data_source_count, *_ = row.split()
    assert (tenant_id, data_source_count) == ("a", "4")
    output = state.run("recover", "a").out
    assert "Environment 7: 3 data sources will be kept" in output
    assert "Environment 8: 1 data source will be kept" in output


def test_move_of_an_environment_is_applied_to_configdb(state: SyncedState) -> None:
    expected_line = "environment 7 (home): astute, globals, plugins/x"
    assert expected_line in state.run("move", "a", "b", "--dry-run").out
    state.assert_owned_by("a")
    assert expected_line in state.run("move", "a", "b", "--env", ENVIRONMENT_ID).out
    state.assert_owned_by("b")
    assert "tenant 'b'" in state.run("move", "a", "b", "--env", ENVIRONMENT_ID, exit_code=ExitCode.USAGE).err


def test_move_accepts_several_data_sources(state: SyncedState) -> None:
    output = state.run("move", "a", "b", "--env", ENVIRONMENT_ID, "-r", "astute", "-r", "globals", "-r", "astute").out
    assert "environment 7: astute, globals\n" in output
    assert state.list_tenant_component_sources("a") == ["plugins/x"]
    assert state.list_tenant_component_sources("b") == ["astute", "globals"]


def test_running_sync_blocks_the_whole_move(state: SyncedState) -> None:
    state.registry.set_status(create_change_info(), ENVIRONMENT_ID, {"globals": (Status.BUILD, None)})
    arguments = ("move", "a", "b", "-r", "astute", "-r", "globals")
    assert "in progress" in state.run(*arguments, "--dry-run").out
    assert "'globals'" in state.run(*arguments, exit_code=ExitCode.BUSY).err
    state.assert_owned_by("a")


def test_move_is_refused_on_tuning_box_0_1(state: SyncedState, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(ConfigDBClient, "probe_capabilities", lambda _client: TUNING_BOX_0_1)
    with Workspace(state=state.path) as workspace, pytest.raises(MoveUnsupportedError) as raised:
        workspace.tenants.move("a", "b")
    assert translate_error(raised.value).status == 501
    state.assert_owned_by("a")


def test_move_is_reported_even_if_configdb_fails_afterwards(
    state: SyncedState, monkeypatch: pytest.MonkeyPatch
) -> None:
    def raise_unavailable(*_: object) -> None:
        raise UnavailableError("connection refused")

    with monkeypatch.context() as patch:
        patch.setattr(ConfigDBClient, "move_definition", raise_unavailable)
        result = state.run("move", "a", "b", exit_code=ExitCode.CONFIGDB)
    assert "Moved" in result.out
    assert "configdb-sync tenant repair" in result.err
    assert "moved definition" in state.run("repair").out
    state.assert_owned_by("b")


@pytest.mark.slow
def test_adopt_assigns_the_named_data_sources_or_all_unowned_ones(state: SyncedState) -> None:
    nova_id = state.add_unowned_component("nova", "cinder", "swift").definitions[0].id
    state.client.put_values(ENVIRONMENT_ID, NODE_LEVEL, nova_id, {"workers": 1})
    assert "cinder, nova" in state.run("adopt", "c", "--env", ENVIRONMENT_ID, "-r", "nova", "-r", "cinder").out
    assert state.list_tenant_component_sources("c") == ["cinder", "nova"]
    assert state.list_component_sources("legacy") == ["swift"]
    assert state.client.get_values(ENVIRONMENT_ID, NODE_LEVEL, nova_id) == {"workers": 1}
    state.run("adopt", "c", "-r", "nova", exit_code=ExitCode.USAGE)
    assert "swift" in state.run("adopt", "c").out
    assert state.list_component_sources("legacy") == []
    assert "already have an owner" in state.run("adopt", "c").out


def test_shared_component_cannot_be_adopted(state: SyncedState) -> None:
    state.client.create_environment(8, [state.add_unowned_component("nova").id], ["nodes"])
    assert "environments 7, 8" in state.run("adopt", "c", "--env", ENVIRONMENT_ID, exit_code=ExitCode.USAGE).err


@pytest.mark.slow
def test_purge_asks_for_confirmation_if_the_clock_jumped(state: SyncedState, monkeypatch: pytest.MonkeyPatch) -> None:
    now = datetime.now(UTC)
    state.run("delete", "a", "--retention", 30)
    monkeypatch.setattr(SystemClock, "now", lambda _: now + timedelta(days=31))
    assert "--clock-is-right" in state.run("purge", exit_code=ExitCode.USAGE).err
    state.registry.recover(create_change_info(), "a")
    assert "No tenant" in state.run("purge").out
    state.assert_owned_by("a")

    state.run("delete", "a", "--retention", 30)
    monkeypatch.setattr(SystemClock, "now", lambda _: now + timedelta(days=62))
    assert "deleted tenant 'a'" in state.run("purge", "--clock-is-right").out
    assert state.registry.find_tenant("a") is None


def test_replaced_token_never_comes_back(state: SyncedState) -> None:
    """The token of a deleted tenant can be replaced too, because it works again after a recovery."""
    first_token, other_token = state.run("token", "a").out, state.run("token", "b").out
    second_token = state.run("token", "a", "--replace").out
    state.run("delete", "a")
    third_token = state.run("token", "a", "--replace").out
    state.run("recover", "a")
    assert len({first_token, second_token, third_token}) == 3
    assert (state.run("token", "a").out, state.run("token", "b").out) == (third_token, other_token)
    assert state.run("audit", "a").out.count("replace-token") == 2
    assert "does not exist" in state.run("token", "nobody", "--replace", exit_code=2).err


def test_token_changes_even_if_the_clock_does_not(state: SyncedState) -> None:
    assert len({derive_token(b"key", state.registry.replace_token(CHANGE_INFO, "a")) for _ in range(3)}) == 3


def test_token_that_was_never_replaced_is_that_of_earlier_releases(state: SyncedState) -> None:
    tenant = state.registry.get_tenant("a")
    identity = f"{tenant.number}/{tenant.created_at}/a".encode()
    assert derive_token(b"key", tenant) == hmac.new(b"key", identity, "sha256").hexdigest()
