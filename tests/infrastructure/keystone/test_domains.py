"""A login uses the domain ``fuel`` on a Fuel master, unless it names another one."""

from pathlib import Path

import pytest

from configdb_sync.basics.common.clock import SystemClock
from configdb_sync.basics.settings.loader import read_settings
from configdb_sync.errors import AccessError
from configdb_sync.fuel.plugin.fuel_settings import Master, add_master_defaults
from configdb_sync.infrastructure.http.transport import TransferLimits
from configdb_sync.infrastructure.keystone import clouds
from configdb_sync.infrastructure.keystone.authentication import create_keystone_session
from configdb_sync.infrastructure.keystone.clouds import Domain
from configdb_sync.infrastructure.keystone.passwords import log_in
from configdb_sync.infrastructure.web.keystone_access import KeystoneAccess
from configdb_sync.tenant_service.sessions import KeystoneSessions
from tests.peers.keystone import Keystone
from tests.support.deployment_data import write_master_config, write_yaml

FUEL, DEFAULT = Domain("name", "fuel"), Domain("id", "default")


def resolve_login(root: Path, environ: dict[str, str], nailgun: str | None = None) -> dict[str, str]:
    """Return the ``OS_*`` variables that a command uses on a machine whose file system is at ``root``."""
    return dict(add_master_defaults(read_settings({"nailgun": nailgun}, environ), Master(root), environ).login)


@pytest.mark.parametrize(
    ("host", "domain"),
    [("10.20.0.2", FUEL), ("Fuel.domain.tld", FUEL), ("fuel", FUEL), ("localhost", FUEL), ("172.16.0.3", DEFAULT)],
)
def test_domain_defaults_to_fuel_only_for_the_masters_keystone(tmp_path: Path, host: str, domain: Domain) -> None:
    environ = {"OS_AUTH_URL": f"http://{host}:5000"}
    assert clouds.read(resolve_login(tmp_path, environ)).user_domain == DEFAULT
    write_master_config(tmp_path)
    cloud = clouds.read(resolve_login(tmp_path, environ))
    assert (cloud.user_domain, cloud.project_domain) == (domain, domain)


def test_keystone_on_the_nailgun_host_defaults_to_the_fuel_domain(tmp_path: Path) -> None:
    login = resolve_login(tmp_path, {"OS_AUTH_URL": "http://master:5000"}, "https://master:8443")
    assert clouds.read(login).user_domain == FUEL


@pytest.mark.parametrize("option", [None, "user_domain_name", "project_domain_name", "default_domain_name"])
def test_domain_in_clouds_yaml_overrides_the_fuel_default(tmp_path: Path, option: str | None) -> None:
    write_master_config(tmp_path)
    auth = {"auth_url": "http://10.20.0.2:5000"} | ({option: "ldap"} if option else {})
    write_yaml(tmp_path / "clouds.yaml", {"clouds": {"master": {"auth": auth}}})
    environ = {"OS_CLOUD": "master", "OS_CLIENT_CONFIG_FILE": str(tmp_path / "clouds.yaml")}
    cloud = clouds.read(resolve_login(tmp_path, environ))
    assert cloud.user_domain == cloud.project_domain == (Domain("name", "ldap") if option else FUEL)


@pytest.mark.filterwarnings("ignore::DeprecationWarning")  # keystonemiddleware's dependencies warn on import
@pytest.mark.parametrize(
    "extra_variables", [{}, {"OS_AUTH_TYPE": "v3password"}, {"OS_USER_DOMAIN_NAME": "fuel"}], ids=str
)
def test_commands_services_and_status_page_can_log_in_on_a_master(
    keystone: Keystone, tmp_path: Path, extra_variables: dict[str, str]
) -> None:
    write_master_config(tmp_path)
    login = resolve_login(tmp_path, keystone.create_master_login() | extra_variables)
    cloud = clouds.read(login)
    access = KeystoneAccess(cloud, (), SystemClock(), name="test-domains")
    assert access.authenticate({"HTTP_X_AUTH_TOKEN": log_in(login)}).is_operator_project
    form = {"username": "admin", "password": login["OS_PASSWORD"], "project": "admin", "domain": ""}
    sessions = KeystoneSessions(cloud, access, b"key", log_in)
    assert sessions.authenticate(sessions.start_session(form, 0), 0, client_address="").is_operator_project


@pytest.mark.parametrize(
    ("extra_variables", "expected"),
    [
        ({}, "user admin in the domain with ID 'default'"),
        ({"OS_DEFAULT_DOMAIN_NAME": "ldap"}, "user admin in domain 'ldap'"),
        ({"OS_USER_DOMAIN_NAME": "fuel", "OS_PROJECT_DOMAIN_NAME": "ldap"}, "project admin in domain 'ldap'"),
    ],
)
def test_error_for_a_refused_login_names_the_domain(
    keystone: Keystone, extra_variables: dict[str, str], expected: str
) -> None:
    with pytest.raises(AccessError, match=expected):
        create_keystone_session(keystone.create_master_login() | extra_variables, limits=TransferLimits()).get_token()
