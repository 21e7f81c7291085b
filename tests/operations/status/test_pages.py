"""The pages over real sockets: signing in and out, who sees what, and escaping."""

import re
from collections.abc import Iterator
from contextlib import closing
from html.parser import HTMLParser
from pathlib import Path

import pytest
import sqlalchemy as sa

from configdb_sync.basics.settings.state_directory import StateDirectory
from configdb_sync.infrastructure.store.tenant_schema import REVOKED_SESSIONS
from configdb_sync.operations.status.render.html import build_security_policy
from configdb_sync.tenants.registry import open_registry
from tests.operations.status.conftest import HOSTILE_VALUES, SCRIPT, TENANT, StatusSite
from tests.operations.status.signing_in import FORM_CONTENT_TYPE, get_cookie_header, sign_in, without_token
from tests.support.command_line import CommandLine
from tests.support.trees import create_node_trees
from tests.tenants.support import Api, Reply, read_public_port, run_tenant_service

GLOBALS = "/status/environments/1/resources/globals?level=nodes=2"
PAGES = [
    "/status",
    "/status/",
    "/status/environments/1",
    "/status/environments/1?node=2&status=ACTIVE",
    "/status/environments/1/runs",
    GLOBALS,
    f"{GLOBALS}&show=history",
    f"{GLOBALS}&show=history&kind=values",
    "/status/tenants",
    "/status/environments/1/resources/plugins/%3Ci%3Ex%26y?level=nodes=1",
    "/status/environments/1/overrides",
    "/status/environments/1/findings",
    "/status/environments/1/nodes/2",
    "/status/environments/1/nodes/1",
    "/status/environments/1/search?text=hostile.*",
    "/status/environments/1/search?text=%22%3E%3Cimg&value=%3Cscript%3E",
    "/status/environments/1/lookup",
    "/status/environments/1/lookup?node=2&key=hostile.script",
]


class _PageParser(HTMLParser):
    """Collects a page's text and tags, and any attribute that could run code or load another site."""

    def __init__(self) -> None:
        super().__init__()
        self.texts: list[str] = []
        self.tags: list[str] = []
        self.unsafe_attributes: list[str] = []

    def handle_starttag(self, tag: str, attrs: list[tuple[str, str | None]]) -> None:
        self.tags.append(tag)
        for name, value in attrs:
            is_external_url = name in {"href", "src", "action"} and not re.match(r"[/?#]|data:image/svg", value or "")
            if name.startswith("on") or name == "style" or is_external_url:
                self.unsafe_attributes.append(f"{tag} {name}={value}")

    def handle_data(self, data: str) -> None:
        self.texts.append(data)


def parse_page(reply: Reply) -> _PageParser:
    parser = _PageParser()
    parser.feed(reply.body.decode())
    return parser


@pytest.mark.slow
@pytest.mark.parametrize("target", PAGES)
def test_page_is_escaped_and_has_security_headers(site: StatusSite, target: str) -> None:
    reply = site.admin.get(target)
    assert reply.status == 200, reply.body
    assert reply.headers["content-type"] == "text/html; charset=utf-8"
    assert reply.headers["content-security-policy"] == build_security_policy()
    assert reply.headers["x-content-type-options"] == "nosniff"
    assert reply.headers["cache-control"] == "no-store"
    assert reply.headers["referrer-policy"] == "same-origin"
    page = parse_page(reply)
    assert page.unsafe_attributes == []
    assert page.tags.count("script") == page.tags.count("style") == 1, "only the embedded assets are allowed"
    assert "img" not in page.tags
    assert page.tags.count("h1") == 1
    text = reply.body.decode()
    assert "CANARY" not in text
    assert text.count("y") < len(HOSTILE_VALUES["long"]) / 2, "the long value must be truncated"
    assert all(character.isprintable() or character == "\n" for character in text)
    head = site.admin("HEAD", target)
    assert (head.status, head.body) == (200, b"")


@pytest.mark.slow
def test_hostile_values_and_names_are_displayed_literally(site: StatusSite) -> None:
    texts = "".join(parse_page(site.admin.get(GLOBALS)).texts)
    assert SCRIPT in texts
    assert "&lt;b&gt;&amp;nbsp;" in texts
    assert "{{ 7 * 7 }}" in texts
    assert "\\u202eabc\\u202c\\u200f" in texts
    assert "a\\u0001b\\u001b[31m" in texts
    assert "(20,002 characters)" in texts
    assert SCRIPT in "".join(parse_page(site.admin.get(f"{GLOBALS}&show=history")).texts)
    matrix = "".join(parse_page(site.admin.get("/status/environments/1")).texts)
    assert "<i>x&y" in matrix
    assert "<b>T'\\u202e&amp;<img src=x>" in "".join(parse_page(site.admin.get("/status")).texts)
    assert HOSTILE_VALUES["entity"] in texts


@pytest.mark.parametrize(
    "target",
    [
        "/status/",
        "/status/environments/1?node=2&status=ACTIVE",
        GLOBALS,
        "/status/environments/1/resources/plugins/%3Ci%3Ex%26y",
    ],
)
def test_visitor_is_redirected_to_sign_in_and_back(site: StatusSite, target: str) -> None:
    reply = without_token(site.admin).get(target)
    assert reply.status == 303
    form = without_token(site.admin).get(reply.headers["location"])
    assert form.status == 200
    match = re.search(r'name="next" value="([^"]*)"', form.body.decode())
    assert match is not None
    next_url = match[1].replace("&amp;", "&").replace("&#39;", "'")
    login = sign_in(site.admin, token=site.admin.token, next=next_url)
    assert login.status == 303
    assert without_token(site.admin).get(login.headers["location"], get_cookie_header(login)).status == 200


def test_session_cookie_is_accepted_for_pages_but_not_for_the_api(site: StatusSite) -> None:
    reply = sign_in(site.admin, token=site.admin.token)
    assert (reply.status, reply.headers["location"]) == (303, "/status")
    _, *cookie_attributes = reply.headers["set-cookie"].split("; ")
    assert set(cookie_attributes) == {"HttpOnly", "SameSite=Strict", "Path=/status"}
    assert site.admin.token not in reply.headers["set-cookie"]
    api, cookie = without_token(site.admin), get_cookie_header(reply)
    assert api.get("/status", cookie).status == 200
    for method, target in [("GET", "/v1.0"), ("GET", "/environments"), ("PUT", "/v1.0/x"), ("DELETE", "/v1.0/admin")]:
        assert api(method, target, cookie).status == 401
    for method in ("POST", "PUT", "DELETE"):
        assert api(method, "/status", cookie).status == 405
        assert api(method, "/status/environments/1", cookie).status == 405
    assert without_token(site.public).get("/status", cookie).status == 404


@pytest.mark.parametrize("cookie", ["", "x", "a.b.c", ".1.", "..", "configdb-sync-admin=", "%00", '"', "\xe9"])
def test_invalid_cookie_redirects_to_sign_in(site: StatusSite, cookie: str) -> None:
    assert without_token(site.admin).get("/status", f"Cookie: configdb-sync-admin={cookie}").status == 303


@pytest.mark.parametrize(
    "other_cookie",
    [
        *("a[]=1", "x=b\xe4r", "[", '"', 'a="b', 'a="b\\', "=;=", "y"),
        *("configdb-sync-adminx=1", "configdb-sync-admin=", "configdb-sync-admin=\xff", "configdb-sync-admin=st.ale"),
    ],
)
def test_malformed_cookie_does_not_hide_the_session_cookie(site: StatusSite, other_cookie: str) -> None:
    cookie = get_cookie_header(sign_in(site.admin, token=site.admin.token)).removeprefix("Cookie: ")
    for header in (f"{other_cookie}; {cookie}", f"{cookie}; {other_cookie}", f'{other_cookie}; {cookie}; z=1"'):
        assert without_token(site.admin).get("/status", f"Cookie: {header}").status == 200
    for first, second in ((other_cookie, cookie), (cookie, other_cookie)):
        assert without_token(site.admin).get("/status", f"Cookie: {first}", f"Cookie: {second}").status == 200


def test_credentials_for_a_proxy_do_not_hide_the_session_cookie(site: StatusSite) -> None:
    cookie = get_cookie_header(sign_in(site.admin, token=site.admin.token))
    assert without_token(site.admin).get("/status", cookie, "Authorization: Basic YTpi").status == 200


def test_signing_out_ends_every_session_of_the_request(site: StatusSite) -> None:
    api = without_token(site.admin)
    revoked_cookie, *cookies = (get_cookie_header(sign_in(site.admin, token=site.admin.token)) for _ in range(3))
    assert api.post("/status/sign-out", revoked_cookie).status == 303
    assert api.get("/status", revoked_cookie, *cookies).status == 200
    assert api.post("/status/sign-out", "Cookie: configdb-sync-admin=stale", revoked_cookie, *cookies).status == 303
    assert [api.get("/status", cookie).status for cookie in cookies] == [303, 303]


def test_number_of_checked_cookies_is_limited(site: StatusSite) -> None:
    cookies = "; ".join(f"configdb-sync-admin={number}" for number in range(9))
    assert without_token(site.admin).get("/status", f"Cookie: {cookies}").status == 400


def test_repeated_form_field_is_rejected(site: StatusSite) -> None:
    for body in (f"token=wrong&token={site.admin.token}", f"token={site.admin.token}&%74oken=wrong"):
        reply = without_token(site.admin).post("/status/sign-in", FORM_CONTENT_TYPE, body=body.encode())
        assert (reply.status, "set-cookie" in reply.headers) == (400, False)


def test_revoked_cookie_is_rejected_even_with_quotes_or_padding(site: StatusSite) -> None:
    api = without_token(site.admin)
    name, _, value = get_cookie_header(sign_in(site.admin, token=site.admin.token)).partition("=")
    # Quotes and Base64 padding change the text of the cookie, but not its signature.
    variants = [f"{name}={value}", f'{name}="{value}"', f"{name}={value}="]
    assert {api.get("/status", variant).status for variant in variants} == {200}
    assert api.post("/status/sign-out", variants[0]).status == 303
    assert {api.get("/status", variant).status for variant in variants} == {303}


def test_run_page_names_the_user(site: StatusSite) -> None:
    run_id = site.admin.get("/environments/1/runs").json["runs"][0]["id"]
    assert "<dt>User</dt>" in site.admin.get(f"/status/environments/1/runs/{run_id}").body.decode()


def test_signing_out_clears_the_cookie(site: StatusSite) -> None:
    api = without_token(site.admin)
    reply = api.post("/status/sign-out")
    assert (reply.status, reply.headers["location"]) == (303, "/status/sign-in")
    assert "Max-Age=0" in reply.headers["set-cookie"]
    assert api.get("/status/sign-out").status == 405


@pytest.mark.slow
def test_signing_out_invalidates_copies_of_the_cookie(site: StatusSite) -> None:
    """Each request uses a new connection, so the requests reach every worker."""
    api, page = site.admin, "/status"
    stolen_cookie, other_cookie = (get_cookie_header(sign_in(api, token=api.token)) for _ in range(2))
    assert {without_token(api).get(page, stolen_cookie).status for _ in range(8)} == {200}
    assert without_token(api).post("/status/sign-out", stolen_cookie).status == 303
    assert {without_token(api).get(page, stolen_cookie).status for _ in range(8)} == {303}
    assert without_token(api).get(page, other_cookie).status == 200, "other sessions must stay valid"
    assert without_token(api).post("/status/sign-out", stolen_cookie).status == 303


def test_signing_out_does_not_store_invalid_cookies(site: StatusSite) -> None:
    """Otherwise anyone could fill the database."""
    with closing(open_registry(StateDirectory(site.state).database_url)) as database:

        def count_revoked_sessions() -> int:
            query = sa.select(sa.func.count()).select_from(REVOKED_SESSIONS)
            return int(database.read(lambda connection: connection.execute(query).scalar_one()))

        initial_count = count_revoked_sessions()
        for cookie in ("x", "a.1.b.c", f".{10**11}.{'0' * 16}.{'0' * 64}"):
            assert (
                without_token(site.admin).post("/status/sign-out", f"Cookie: configdb-sync-admin={cookie}").status
                == 303
            )
        assert count_revoked_sessions() == initial_count


@pytest.mark.parametrize(
    "header",
    [
        "Origin: https://evil.example",
        "Origin: null",
        "Origin: http://[",
        "Sec-Fetch-Site: cross-site",
        "Sec-Fetch-Site: same-site",
    ],
)
def test_cross_site_forms_are_rejected(site: StatusSite, header: str) -> None:
    assert sign_in(site.admin, header, token=site.admin.token).status == 403
    assert without_token(site.admin).post("/status/sign-out", header).status == 403
    assert sign_in(site.admin, "Origin: http://test", token=site.admin.token).status == 303


@pytest.mark.parametrize(
    "next_url", ["//evil.example/", "https://evil.example/status", "/v1.0", "/status/sign-out", "x"]
)
def test_sign_in_redirects_only_to_pages(site: StatusSite, next_url: str) -> None:
    assert sign_in(site.admin, token=site.admin.token, next=next_url).headers["location"] == "/status"


def test_malformed_form_is_rejected(site: StatusSite) -> None:
    api = without_token(site.admin)
    assert api("POST", "/status/sign-in", body=b"token=x").status == 415
    assert api("POST", "/status/sign-in", FORM_CONTENT_TYPE, body=b"token").status == 400
    assert api("POST", "/status/sign-in", FORM_CONTENT_TYPE, body=b"\xff").status == 400
    assert api("POST", "/status/sign-in", FORM_CONTENT_TYPE, body=b"token=" + b"x" * 20_000).status == 413
    assert api("POST", "/status/sign-in", FORM_CONTENT_TYPE, body=b"&".join([b"a=1"] * 30)).status == 400


@pytest.mark.parametrize(
    ("target", "status"),
    [
        ("/status/environments/99", 404),
        ("/status/environments/1/resources/never", 404),
        ("/status/nothing", 404),
        ("/status/environments/1?x=1", 400),
        ("/status/environments/1?status=%3Cscript%3E", 400),
        (f"{GLOBALS}&level=nodes=3", 400),
        ("/status/environments/1/resources/globals?level=%3Cscript%3E", 400),
    ],
)
def test_errors_are_rendered_as_pages(site: StatusSite, target: str, status: int) -> None:
    reply = site.admin.get(target)
    assert reply.status == status
    assert reply.headers["content-security-policy"] == build_security_policy()
    assert parse_page(reply).unsafe_attributes == []


def test_operator_sees_all_tenants_and_the_audit_trail(site: StatusSite) -> None:
    tenants_page = site.admin.get("/status/tenants").body.decode()
    assert "<bdi>admin</bdi>" in tenants_page
    assert "No recoverable tenants" in site.admin.get("/status/tenants?recoverable=true").body.decode()
    assert site.command_line("tenant", "create", "gone").code == 0
    assert site.command_line("tenant", "delete", "gone").code == 0
    recoverable_page = site.admin.get("/status/tenants?recoverable=true").body.decode()
    assert "<bdi>gone</bdi>" in recoverable_page
    assert "Recoverable until" in recoverable_page
    assert "<bdi>admin</bdi>" not in recoverable_page
    audit_page = site.admin.get("/status/audit?limit=1").body.decode()
    assert "<bdi>gone</bdi>" in audit_page
    next_link = re.search(r'<a href="(/status/audit\?[^"]+)">Older', audit_page)
    assert next_link is not None
    assert "<bdi>gone</bdi>" in site.admin.get(next_link[1].replace("&amp;", "&")).body.decode()
    assert site.admin.get("/status/audit?x=1").status == 400
    assert site.admin.get("/status/tenants?recoverable=x").status == 400
    assert without_token(site.admin).get("/status/audit").status == 303


def test_tenant_token_does_not_sign_in(site: StatusSite) -> None:
    token = site.get_tenant_token(TENANT)
    assert [sign_in(api, token=token).status for api in (site.admin, site.public)] == [401, 404]


@pytest.fixture(scope="module")
def proxied_api(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Api]:
    state = tmp_path_factory.mktemp("proxied") / "state"
    with run_tenant_service(state, "--drivers", "none", "--workers", "2", "--behind-proxy") as (api, _):
        yield api


@pytest.mark.slow
def test_failed_sign_ins_are_rate_limited(proxied_api: Api) -> None:
    """Whichever workers receive the attempts, they count them together."""
    address = "X-Forwarded-For: 192.0.2.1"
    replies = [sign_in(proxied_api, address, token="wrong") for _ in range(12)]
    assert [reply.status for reply in replies] == [401] * 10 + [429] * 2
    assert int(replies[-1].headers["retry-after"]) > 0
    assert 'role="alert"' in replies[0].body.decode()
    assert "set-cookie" not in replies[0].headers
    assert sign_in(proxied_api, address, token=proxied_api.token).status == 429
    assert proxied_api.get("/status", address).status == 200, "token authentication must not be affected"


@pytest.fixture(scope="module")
def no_auth_service(tmp_path_factory: pytest.TempPathFactory) -> Iterator[tuple[Api, Api]]:
    """The admin and the public endpoint of a service that runs with ``--auth none``."""
    state = tmp_path_factory.mktemp("no-auth") / "state"
    arguments = ("--public", "127.0.0.1:0", "--auth", "none", "--drivers", "none")
    with run_tenant_service(state, *arguments) as (admin, process):
        yield admin, Api(read_public_port(process), "")


@pytest.mark.slow
def test_public_endpoint_has_no_pages(no_auth_service: tuple[Api, Api]) -> None:
    _, public = no_auth_service
    for target in ("/status", "/status/sign-in", GLOBALS):
        reply = public.get(target)
        assert (reply.status, reply.headers["content-type"]) == (404, "application/json")


@pytest.mark.slow
def test_without_authentication_pages_require_a_loopback_host(no_auth_service: tuple[Api, Api]) -> None:
    admin, _ = no_auth_service
    api = without_token(admin)
    request_template = b"GET /status HTTP/1.1\r\nHost: %s\r\nConnection: close\r\n\r\n"
    for host in (b"127.0.0.1:8083", b"localhost", b"[::1]:80"):
        assert api.send_raw(request_template % host).status == 200
    for host in (b"evil.example", b"127.0.0.1.evil.example", b"localhost@evil", b"10.0.0.1", b""):
        assert api.send_raw(request_template % host).status == 403
    assert api.send_raw(request_template.replace(b"/status", b"/status/sign-in") % b"localhost").status == 404


@pytest.mark.slow
def test_cookie_is_secure_behind_a_tls_proxy(proxied_api: Api) -> None:
    set_cookie = sign_in(proxied_api, token=proxied_api.token).headers["set-cookie"]
    assert set_cookie.startswith("__Host-configdb-sync-admin=")
    _, *cookie_attributes = set_cookie.split("; ")
    assert set(cookie_attributes) == {"HttpOnly", "SameSite=Strict", "Path=/", "Secure"}


@pytest.mark.slow
def test_page_views_are_recorded_in_the_usage_log(tmp_path: Path) -> None:
    log = tmp_path / "usage.jsonl"
    arguments = ("--drivers", "none", "--workers", "1", "--usage-log", str(log))
    with run_tenant_service(tmp_path / "state", *arguments) as (api, _):
        api.get("/status/environments/1")
    assert '"route":"/status/environments/{environment}"' in log.read_text()


@pytest.mark.slow
def test_environment_page_shows_the_error_and_its_reason(tmp_path: Path) -> None:
    cli, nodes_dir = CommandLine(tmp_path / "state"), create_node_trees(tmp_path / "trees", "1")
    cli("sync", "--env", 5, "--from", nodes_dir)
    (nodes_dir / "node-1/etc/hiera/globals.yaml").write_text("only_key: 1\n")
    cli("sync", "--env", 5)
    (environment,) = cli("status", "--format", "json", "--html", tmp_path / "status.html").json["environments"]
    with run_tenant_service(cli.state) as (admin, _):
        page = parse_page(admin.get("/status/environments/5"))
    section = _PageParser()
    section.feed((tmp_path / "status.html").read_text().partition("<section")[2])
    for parser in (page, section):
        assert f"Status: ERROR {environment['status_details']}" in "".join(parser.texts)
