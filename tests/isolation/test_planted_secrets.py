"""With default settings, no response to a tenant has a secret, wherever it was put and however it is encoded."""

import base64
import itertools
from collections.abc import Iterator
from contextlib import closing
from functools import partial
from pathlib import Path
from urllib.parse import quote, urlencode

import pytest

from configdb_sync.infrastructure.web.access import Caller
from configdb_sync.tenant_service.routes import ROUTES
from tests.core.overrides.deployments import PASSWORD, Fuel, open_fuel
from tests.isolation.callers import KnownCallers, build_caller
from tests.isolation.matrix import Services, open_services, send
from tests.support.cloud import ENVIRONMENT_ID, Cloud
from tests.support.command_line import CommandLine, Result
from tests.tenants.support import Reply

pytestmark = pytest.mark.slow

FOREIGN_SOURCES = (
    *("plugins/array", "override/plugins", "override/common", "override/node", "override/class/nova"),
    *("override/module/nova", "class/nova", "module/nova", "override/configuration/role", "roles/compute"),
)
PLACES = (*FOREIGN_SOURCES, "fuel", "setting", "rule", "new-key", "added-to-astute", "option", "raw", "edit")
SECRETS = {place: f"zq{letter}sesame" for place, letter in zip(PLACES, "abcdefghijklmnopqr", strict=True)}
"""Plain words, which no pattern recognizes as secrets."""
CALLERS = KnownCallers({"operator": build_caller("operator"), "tenant": Caller("token", tenant="blue")})
URL = f"/v1.0/blue/environments/{ENVIRONMENT_ID}/resources"


def run_stage(fuel: Fuel, stage: str) -> Result:
    return fuel.cloud.cli("sync", "--from", fuel.cloud.root, "--stage", stage)


def copy_operators_value_to_globals(fuel: Fuel, node_id: int) -> None:
    """Before Fuel 9.2, the ``globals`` task also reads the operator's files."""
    values = fuel.cloud.read(node_id, "override/common")
    fuel.cloud.rewrite(node_id, "globals", **values, bind_copy=values["ldap_bind"])


@pytest.fixture
def fuel(cli: CommandLine, tmp_path: Path) -> Iterator[Fuel]:
    """The tenant ``blue`` owns a deployed node that has every secret. Only the custom data source needs a setting."""
    settings = {"data_sources": ["roles/*"]}
    with closing(Cloud(tmp_path / "nodes", cli, settings)) as cloud, open_fuel(cloud, "compute") as fuel:
        fuel.save("mysql.root_password", SECRETS["fuel"])
        fuel.save("array.metadata", {"class": "plugin"})
        fuel.save("array.login", SECRETS["setting"])
        for source in FOREIGN_SOURCES:
            cloud.write(1, source, {"ldap_bind": SECRETS[source]})
        fuel.plugins[copy_operators_value_to_globals] = "pre"
        fuel.deploy(run_stage=partial(run_stage, fuel))
        for command in (
            "tenant create blue",
            "tenant move admin blue",
            f"override set --all --new-key motto={SECRETS['new-key']}",
            f"override set --all --new-key --data-source astute nova.motto={SECRETS['added-to-astute']}",
            f"override set --all configuration.nova_config.DEFAULT/motto.value={SECRETS['option']}",
            f"config override -r astute --new-key --key raw_motto --type str --value {SECRETS['raw']}",
        ):
            result = cloud.cli(*command.split())
            assert result.code == 0, result.out + result.err
        cloud.env.overrides.set(PASSWORD, SECRETS["rule"], all_nodes=True)
        fuel.deploy(force=True, run_stage=partial(run_stage, fuel))
        cloud.edit(1, "astute", "mysql:\n", f"mysql:\n  bind: {SECRETS['edit']}\n")
        fuel.deploy(run_stage=partial(run_stage, fuel))
        yield fuel


def iter_encodings(secret: str) -> Iterator[bytes]:
    """Yield a secret as text, as hexadecimal digits, and as Base64 at each of the three alignments."""
    content = secret.encode()
    yield from (content, content.hex().encode(), content.hex().upper().encode())
    for offset in range(3):
        yield base64.b64encode(content[offset:])[: (len(content) - offset) // 3 * 4]


def find_secrets(reply: Reply) -> set[str]:
    content = reply.body + str(reply.headers).encode()
    return {place for place, secret in SECRETS.items() if any(form in content for form in iter_encodings(secret))}


def iter_urls(services: Services) -> Iterator[tuple[str, str]]:
    """Yield a method and a URL for each route, each data source and each level."""
    operator = {"HTTP_X_AUTH_TOKEN": "operator"}
    sources = [resource["name"] for resource in send(services.admin, "GET", URL, operator).json["resources"]]
    for route in ROUTES:
        queries = [{}, {"dest": "admin"}] if "dest" in route.query.__struct_fields__ else [{}]
        if "level" in route.query.__struct_fields__:
            queries += [{"level": level} for level in ("", "nodes=1", "nodes=7")]
        for source, query in itertools.product(sources if "{dataSource}" in route.path else [""], queries):
            path = route.path.format(
                tenantId="blue", environment=ENVIRONMENT_ID, dataSource=quote(source), run="req-1", node=1, name="tool"
            )
            yield route.method, f"{path}?{urlencode(query)}".removesuffix("?")


def find_secrets_for_tenant(services: Services) -> dict[str, set[str]]:
    """Return the secrets that a tenant receives from both endpoints, by URL."""
    found = {}
    requests = itertools.product(iter_urls(services), (services.public, services.admin), ("json", "xml"))
    for (method, url), endpoint, media_type in requests:
        headers = {"HTTP_X_AUTH_TOKEN": "tenant", "HTTP_ACCEPT": f"application/{media_type}"}
        reply = send(endpoint, method, url, headers)
        assert reply.status < 500, url
        if places := find_secrets(reply):
            found[url] = places
    return found


def test_tenant_gets_no_secret_and_the_node_gets_all(fuel: Fuel) -> None:
    files = "".join(path.read_text() for path in fuel.cloud.root.glob("node-1/etc/**/*.yaml"))
    assert [place for place, secret in SECRETS.items() if secret not in files] == []
    with open_services(fuel.cloud.command_line.state, CALLERS) as services:
        assert find_secrets_for_tenant(services) == {}
        # The same search finds the secrets in the operator's responses, which mask only the rule for a password.
        urls = [url for method, url in iter_urls(services) if method == "GET" and url.startswith(URL)]
        replies = [send(services.admin, "GET", url, {"HTTP_X_AUTH_TOKEN": "operator"}) for url in urls]
        assert set().union(*map(find_secrets, replies)) == set(PLACES) - {"rule"}
        reply = send(services.public, "GET", f"{URL}/globals?level=nodes=1", {"HTTP_X_AUTH_TOKEN": "tenant"})
        assert reply.json["effective"]["storage"] == {"size": "small", "lvm": False}


@pytest.mark.sample("None")
@pytest.mark.parametrize("content", ["ldap_bind: rotated", "other: 1", None])
def test_copy_in_globals_stays_masked_after_the_original_is_gone(fuel: Fuel, content: str | None) -> None:
    path = fuel.cloud.path(1, "override/common")
    if content is None:
        path.unlink()
    else:
        path.write_text(content)
    if digest := fuel.cloud.env.plan().unsafe_digest:  # The file has lost all its keys.
        assert fuel.cloud.cli("approve", digest).code == 0
    assert fuel.cloud.cli("sync", "--accept-node").code == 0
    assert fuel.cloud.read_effective(1, "globals")["bind_copy"] == SECRETS["override/common"]
    with open_services(fuel.cloud.command_line.state, CALLERS) as services:
        assert find_secrets_for_tenant(services) == {}


def test_status_of_an_invalid_file_quotes_no_secret(fuel: Fuel) -> None:
    templates = (
        *("ldap_bind: *{0}", "ldap_bind: !{0} x", "ldap_bind: {0}: x", 'ldap_bind: "{0}', "{0}", "- {0}"),
        *("ldap_bind: !!int {0}", "ldap_bind: !ruby/object:{0} {{}}", "ldap_bind: &{0} [*{0}]", "<<: {0}"),
    )
    for source, template in zip(FOREIGN_SOURCES, templates, strict=True):
        fuel.cloud.path(1, source).write_text(template.format(SECRETS[source]))
    assert fuel.cloud.cli("sync").code != 0
    with open_services(fuel.cloud.command_line.state, CALLERS) as services:
        assert b"ERROR" in send(services.public, "GET", URL, {"HTTP_X_AUTH_TOKEN": "tenant"}).body
        assert find_secrets_for_tenant(services) == {}


def test_etag_does_not_depend_on_an_operators_secret(fuel: Fuel) -> None:
    def read_document() -> Reply:
        return send(services.public, "GET", f"{URL}/class/nova?level=nodes=1", {"HTTP_X_AUTH_TOKEN": "tenant"})

    with open_services(fuel.cloud.command_line.state, CALLERS) as services:
        before = read_document()
        fuel.cloud.call_api("PUT", 1, "overrides", {"ldap_bind": "another, longer secret"}, source="class/nova")
        assert fuel.cloud.read_effective(1, "class/nova") == {"ldap_bind": "another, longer secret"}
        after = read_document()
    assert (after.status, after.body, after.headers["etag"]) == (200, before.body, before.headers["etag"])
