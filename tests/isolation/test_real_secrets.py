"""A tenant gets none of the secrets in real Fuel data, and all of the other values.

The names below come from reading every distinct key of that data together with its values. They must stay independent
of the masker, so do not derive them from its patterns. When data of another release is added, read its new keys too.
"""

from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest

from configdb_sync.basics.common.masking import Masker, contains_mask
from configdb_sync.basics.hiera.documents import HieraReader
from configdb_sync.core.overrides.model.tenant_secrets import SecretScan
from configdb_sync.core.overrides.store.storage import OverrideStorage
from configdb_sync.infrastructure.web.access import Caller
from tests.isolation.callers import KnownCallers, build_caller
from tests.isolation.matrix import open_services, send
from tests.support.command_line import CommandLine
from tests.support.fixtures import require_data
from tests.support.trees import create_node_tree

SECRET_NAMES = {
    # These belong to the master. Cobbler and this plugin's form use the name "password", as many services do.
    *("mco_user", "mco_password", "mco_pskey", "password", "hiera_password", "power_pass"),
    # These are the passwords of services and accounts.
    *("admin_password", "db_password", "mongo_password", "passwd", "rabbit_password", "root_password"),
    *("user_password", "vcenter_password", "wsrep_password"),
    *("neutron_db_password", "neutron_user_password", "nova_db_password"),
    # These are keys and tokens. "cert_data" includes the private key.
    *("admin_token", "auth_encryption_key", "cert_data", "fixed_key", "secret_key", "swift_tempurl_key"),
    *("metadata_proxy_shared_secret", "metering_secret", "neutron_metadata_proxy_secret"),
    *("admin_key", "bootstrap_osd_key", "mon_key", "radosgw_key"),
}
URL_NAMES = {"sql_connection", "transport_url"}
"""The URLs that contain a login."""
PUBLIC_KEY_NAMES = {"auth_key", "authkeys", "authorized_keys", "ssh_keys"}
"""Public SSH keys are no secret, but it does no harm to mask them."""
ORDINARY_WORDS = {"admin", "ceilometer", "cobbler", "guest", "mcollective"}
"""Default credentials that are also the names of users or packages, which a tenant may see."""
CALLERS = KnownCallers({"operator": build_caller("operator"), "tenant": Caller("token", tenant="blue")})


def iter_leaves(value: Any, path: tuple[str | int, ...] = ()) -> Iterator[tuple[tuple[str | int, ...], Any]]:
    if isinstance(value, dict | list):
        for key, child in value.items() if isinstance(value, dict) else enumerate(value):
            yield from iter_leaves(child, (*path, key))
    elif value not in (None, "") and not isinstance(value, bool):
        yield path, value


def test_every_secret_name_is_masked_whatever_its_value() -> None:
    """Some of these keys are empty in the real data, and not every machine has that data."""
    assert [name for name in SECRET_NAMES if not contains_mask(Masker(b"key").mask((name,), "word"))] == []


@pytest.mark.slow
@pytest.mark.parametrize(
    "pattern",
    [
        "recorded/fuel-9.2/**/*.yaml",
        "recorded/newton/**/*.yaml",
        "recorded/ocata/**/*.yaml",
        "recorded/master/*.yaml",
        "nailgun/*/*.yaml",
        "clusters/env-7/**/*.yaml",
    ],
)
def test_tenant_gets_everything_but_the_secrets(cli: CommandLine, tmp_path: Path, pattern: str) -> None:
    # Not all of the files belong to a node, so each is served as Fuel's `astute.yaml`. A link is stored as one line.
    texts = {path.read_text() for path in require_data().glob(pattern) if path.name != "hiera.yaml"}
    create_node_tree(tmp_path / "nodes", "2", 1)
    assert cli("sync", "--env", 1, "--from", tmp_path / "nodes", "--tenant", "blue").code == 0

    url = "/v1.0/blue/environments/1/resources/astute?level=nodes=2"
    secrets, visible_values = set(), set()
    with open_services(cli.state, CALLERS) as services, services.session.open_client() as client:
        definition = OverrideStorage.open(client, 1).definitions["astute"]
        for text in sorted(text for text in texts if "\n" in text):
            client.put_values(1, (("nodes", "2"),), definition, HieraReader().read(text.encode()).values)
            plain, masked = (
                dict(iter_leaves(send(endpoint, "GET", url, {"HTTP_X_AUTH_TOKEN": caller}).json["effective"]))
                for endpoint, caller in ((services.admin, "operator"), (services.public, "tenant"))
            )
            assert plain.keys() == masked.keys()
            for path, value in plain.items():
                if (SECRET_NAMES | URL_NAMES).intersection(path):
                    assert masked[path] == "<masked 00000000>", path
                elif PUBLIC_KEY_NAMES.isdisjoint(path) and path[0] != "configuration":
                    assert masked[path] == value, path
            secrets |= {str(value) for path, value in plain.items() if path[-1] in SECRET_NAMES}
            visible_values |= set(map(str, masked.values()))
    assert secrets
    assert [(secret, text) for secret in secrets - ORDINARY_WORDS for text in visible_values if secret in text] == []


@pytest.mark.slow
@pytest.mark.parametrize("cloud", ["recorded/ocata", "clusters/env-37"])
def test_fuel_accounts_for_everything_in_its_globals(cloud: str) -> None:
    """Only these clouds have ``globals.yaml`` together with the base files that it was computed from."""
    scan, documents = SecretScan(), []
    for path in sorted((require_data() / cloud).glob("node-*/etc/**/*.yaml")):
        if path.stem in {"astute", "cluster", "node", "globals"} and "\n" in path.read_text():
            documents.append((path.stem, HieraReader().read(path.read_bytes()).values))
            scan.add(*documents[-1], is_from_node=True)
    secrets, masker = scan.finish(), Masker(b"key").with_secrets_in(document for _, document in documents)
    computed = [document for name, document in documents if name == "globals"]
    assert computed
    for document in computed:
        assert secrets.extend_masker(masker, "globals", document).mask((), document) == masker.mask((), document)
