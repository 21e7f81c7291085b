"""The pages in a real browser, together with Keystone, TLS, Nailgun's states and an external tuning-box."""

import re
import socket
from contextlib import closing
from pathlib import Path

import pytest
from selenium.webdriver import Chrome
from selenium.webdriver.common.by import By
from selenium.webdriver.common.keys import Keys
from selenium.webdriver.remote.webelement import WebElement
from selenium.webdriver.support.wait import WebDriverWait

from tests.core.deploy.conftest import open_fuel_cloud
from tests.infrastructure.web.servers import create_certificate
from tests.peers import keystone as peer
from tests.peers import tuning_box
from tests.support.cloud import DEFAULT_SETTINGS, Cloud
from tests.support.command_line import CommandLine
from tests.support.processes import build_environ, run_in_background
from tests.tenants.support import SERVE_TENANTS, run_tenant_service

TIMEOUT_SECONDS = 60
SMALL_SERVICE = ("--workers", "1", "--max-age", "0")


def read_text(chrome: Chrome, selector: str = "main") -> str:
    return " ".join(chrome.find_element(By.CSS_SELECTOR, selector).text.split())


def follow(chrome: Chrome, element: WebElement) -> None:
    """Activate a link or submit a form, and wait for the next page."""
    chrome.execute_script("window.isOld = true")
    element.send_keys(Keys.ENTER)
    is_loaded = "return !window.isOld && document.readyState === 'complete'"
    WebDriverWait(chrome, TIMEOUT_SECONDS).until(lambda _: chrome.execute_script(is_loaded))


def submit(chrome: Chrome, **values: str) -> None:
    for name, value in values.items():
        field = chrome.find_element(By.CSS_SELECTOR, f"main [name={name}]")
        field.clear()
        field.send_keys(value)
    follow(chrome, field)


def test_keystone_user_without_the_role_can_sign_in_as_another_user(
    chrome: Chrome, keystone: peer.Keystone, tmp_path: Path
) -> None:
    keystone.add_user("visitor", "visitor-password", "member")
    with run_tenant_service(tmp_path / "state", *peer.AUTH_OPTIONS, *SMALL_SERVICE, **keystone.environ) as (admin, _):
        chrome.get(f"http://127.0.0.1:{admin.port}/status/tenants")
        submit(chrome, username="visitor", password="mistyped", project="admin")
        assert "Keystone rejected" in read_text(chrome, "[role=alert]")
        fields = [chrome.find_element(By.NAME, name) for name in ("username", "password", "project")]
        assert [field.get_attribute("value") for field in fields] == ["visitor", "", "admin"]
        submit(chrome, password="visitor-password")
        assert read_text(chrome, "h1") == "Forbidden"
        follow(chrome, chrome.find_element(By.CSS_SELECTOR, "header button"))
        submit(chrome, username="admin", password=peer.PASSWORD, project="admin")
        assert (read_text(chrome, "h1"), read_text(chrome, "header button")) == ("Environments", "Sign out (admin)")
        follow(chrome, chrome.find_element(By.CSS_SELECTOR, "header button"))
        assert chrome.get_cookies() == []


def test_session_over_tls(chrome: Chrome, tmp_path: Path) -> None:
    certificate, key = create_certificate(tmp_path)
    arguments = (*SERVE_TENANTS, *SMALL_SERVICE, "--tls-cert", str(certificate), "--tls-key", str(key))
    with run_in_background(arguments, build_environ(tmp_path / "state")) as process:
        (url,) = re.findall(r"https://127\.0\.0\.1:\d+", process.stdout.readline())[:1]
        # Like an operator with the master's self-signed certificate, accept the browser's warning.
        chrome.get(url, may_fail=True)
        chrome.find_element(By.ID, "details-button").click()
        follow(chrome, chrome.find_element(By.ID, "proceed-link"))
        submit(chrome, token=(tmp_path / "state/tenants.token").read_text().strip())
        assert (chrome.current_url, read_text(chrome, "h1")) == (f"{url}/status", "Environments")
        (cookie,) = chrome.get_cookies()
        assert (cookie["name"], cookie["secure"]) == ("__Host-configdb-sync-admin", True)
        follow(chrome, chrome.find_element(By.CSS_SELECTOR, "header button"))
        assert (read_text(chrome, "h1"), chrome.get_cookies()) == ("Sign in", [])


def test_page_follows_nailguns_states(chrome: Chrome, cli: CommandLine, tmp_path: Path) -> None:
    with (
        open_fuel_cloud(tmp_path, cli, "9.2", ["controller", "compute"]) as fuel,
        run_tenant_service(cli.state, "--auth", "none", *SMALL_SERVICE) as (admin, _),
    ):

        def read_after_check(command: str = "watch") -> str:
            fuel.cloud.cli(command)
            chrome.get(f"http://127.0.0.1:{admin.port}/status/environments/5")
            return read_text(chrome)

        fuel.env.overrides.set("workers", 9, node=2)
        fuel.cloud.sync()
        text = read_after_check()
        assert ("1 not deployed yet" in text, "configdb-sync deploy --env 5" in text) == (True, True), text
        texts = []
        # The watcher skips an environment during a deployment.
        fuel.engine.actions["logging"] = lambda _: texts.append(read_after_check("status"))
        fuel.engine.deploy_changes(force=True)
        text = texts[0]
        assert ("1 being deployed" in text, "configdb-sync deploy" in text) == (True, False), text
        assert "2 current" in read_after_check()

        fuel.env.overrides.set("workers", 8, node=2)
        fuel.cloud.sync()
        fuel.nailgun.set_plugin(is_enabled=False)
        text = read_after_check()
        assert ("the plugin is disabled; tick" in text, "configdb-sync deploy" in text) == (True, False), text
        fuel.nailgun.set_plugin(is_enabled=True)

        fuel.nailgun.get_node("1")["online"] = False
        fuel.cloud.remove_node(1)
        text = read_after_check()
        assert ("node 1: could not be checked" in text, "1 unknown" in text, "1 current" in text) == (
            True,
            True,
            False,
        ), text
        fuel.nailgun.cluster["id"] += 1
        fuel.nailgun.nodes.clear()
        fuel.cloud.remove_node(2)
        assert "Status: DELETED" in read_after_check()


@pytest.mark.needs("tuning-box")
def test_pages_work_with_an_external_tuning_box(chrome: Chrome, cli: CommandLine, tmp_path: Path) -> None:
    with (
        tuning_box.run_server(f"sqlite:///{tmp_path}/configdb.sqlite", "/api/v1/config") as url,
        closing(Cloud(tmp_path / "nodes", cli, {**DEFAULT_SETTINGS, "configdb": url})) as cloud,
    ):
        cloud.add_node(1)
        cloud.sync()
        cloud.env.overrides.set("nova.port", 2, node=1)
        with run_tenant_service(cli.state, "--auth", "none", "--configdb", url, *SMALL_SERVICE) as (admin, _):
            chrome.get(f"http://127.0.0.1:{admin.port}/status")
            assert "1 of 1 pending" in read_text(chrome)
            for label in ("Environment 5", "pending"):
                follow(chrome, chrome.find_element(By.LINK_TEXT, label))
            assert read_text(chrome, "tr.overridden").startswith("nova.port")
            assert read_text(chrome, ".tabs") == "Values and overrides Override history", "it stores no versions"
            follow(chrome, chrome.find_element(By.LINK_TEXT, "Override history"))
            assert read_text(chrome, "tbody").startswith("nova.port 1 2")
            for label in ("Overrides", "Findings", "History", "Runs", "Lookup"):
                follow(chrome, chrome.find_element(By.LINK_TEXT, label))
                assert "Request ID" not in read_text(chrome), label
            submit(chrome, key="nova.port", node="1")
            assert "nova.port on node 1: 2" in read_text(chrome)


def test_pages_answer_while_configdb_never_does(chrome: Chrome, cli: CommandLine, tmp_path: Path) -> None:
    with closing(Cloud(tmp_path / "nodes", cli, dict(DEFAULT_SETTINGS))) as cloud:
        cloud.add_node(1)
        cloud.sync()
    # The kernel accepts the connections. The client's own time limit is turned off, so that it cannot end the wait.
    setup = (
        "from configdb_sync.infrastructure.http.transport import TransferLimits as limits;"
        "limits.__init__.__defaults__ = (5.0, 3600.0, 3600.0, 2**26)"
    )
    with socket.create_server(("127.0.0.1", 0)) as listener:
        options = ("--auth", "none", "--configdb", f"http://127.0.0.1:{listener.getsockname()[1]}", *SMALL_SERVICE)
        with run_tenant_service(cli.state, *options, setup=setup) as (admin, _):
            for path, text in (
                ("", "Environment 5"),
                ("/environments/5", "1 unknown"),
                ("/environments/5/nodes/1", ""),
            ):
                chrome.get(f"http://127.0.0.1:{admin.port}/status{path}", may_fail="/nodes/" in path)
                assert "ConfigDB is unavailable" in read_text(chrome)
                assert text in read_text(chrome)
            listener.close()
