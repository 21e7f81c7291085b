"""The pages in a real browser: script injection, accessibility, keyboard use, and working without JavaScript."""

import json
import re
from pathlib import Path
from typing import Any

import pytest
from selenium.webdriver import Chrome
from selenium.webdriver.common.action_chains import ActionChains
from selenium.webdriver.common.by import By
from selenium.webdriver.common.keys import Keys
from selenium.webdriver.support.wait import WebDriverWait

from tests.operations.status.conftest import StatusSite
from tests.operations.status.filled_environment import create_environment_records
from tests.peers import browser

GLOBALS = "/status/environments/1/resources/globals?level=nodes=2"
ENVIRONMENT_PAGES = [
    "/status/environments/1",
    "/status/environments/7",
    "/status/environments/7/runs",
    "/status/environments/1/overrides",
    "/status/environments/1/findings",
    "/status/environments/1/nodes/2",
    "/status/environments/1/search?text=node",
    "/status/environments/1/lookup?key=hostile&node=2",
    GLOBALS,
]
"""One page of each kind that shows an environment."""
DATA_PAGES = ["/status", *ENVIRONMENT_PAGES, f"{GLOBALS}&show=history"]
PAGES = [
    *DATA_PAGES,
    "/status/tenants",
    "/status/tenants?recoverable=true",
    "/status/audit",
    "/status/environments/99",
]
TIMEOUT_SECONDS = 60
# A page must not reload in the middle of a slow test, so only a test fires its timer.
HOLD_REFRESH = """
const startTimer = setTimeout;
window.setTimeout = (callback, ...rest) =>
  callback.name === "reloadIfIdle" ? (window.heldRefresh = callback, "held") : startTimer(callback, ...rest);
"""


@pytest.fixture(scope="module")
def driver(chrome: Chrome) -> Chrome:
    chrome.execute_cdp_cmd("Page.addScriptToEvaluateOnNewDocument", {"source": HOLD_REFRESH})
    return chrome


@pytest.fixture(scope="module")
def axe_script() -> str:
    script = browser.download_axe()
    if script is None:
        pytest.skip("axe-core cannot be downloaded")
    return script


@pytest.fixture(scope="module")
def base_url(site: StatusSite) -> str:
    create_environment_records(site.state, environment_id=7, node_count=8)
    return f"http://127.0.0.1:{site.admin.port}"


def read_console_errors(driver: Chrome) -> list[str]:
    """Return the errors and warnings in the browser's console, except for failed HTTP requests."""
    log = driver.get_log("browser")
    messages = [entry["message"] for entry in log if entry["level"] in {"SEVERE", "WARNING"}]
    return [message for message in messages if "Failed to load resource" not in message]


def sign_in(driver: Chrome, base_url: str, site: StatusSite) -> None:
    driver.delete_all_cookies()
    driver.get(f"{base_url}/status")
    field = driver.find_element(By.NAME, "token")
    field.send_keys(site.admin.token, Keys.ENTER)
    WebDriverWait(driver, TIMEOUT_SECONDS).until(lambda chrome: chrome.title.startswith("Environments"))


@pytest.fixture(scope="module")
def signed_in_browser(driver: Chrome, base_url: str, site: StatusSite) -> Chrome:
    sign_in(driver, base_url, site)
    return driver


@pytest.mark.parametrize("page", PAGES)
def test_pages_obey_the_content_security_policy_and_run_no_injected_code(
    signed_in_browser: Chrome, base_url: str, page: str
) -> None:
    signed_in_browser.get(base_url + page)
    assert read_console_errors(signed_in_browser) == []
    assert "owned" not in signed_in_browser.title
    assert signed_in_browser.find_elements(By.CSS_SELECTOR, "img, iframe, object, embed, main script, main style") == []
    header_display = signed_in_browser.execute_script(
        "return getComputedStyle(document.querySelector('header')).display"
    )
    assert header_display == "flex", "the embedded stylesheet must be applied"


def list_visible_rows(driver: Chrome) -> list[str]:
    """Return the text of each visible row. One script reads them all, because the filter may be at work."""
    texts: list[str] = driver.execute_script(
        "return [...document.querySelectorAll('main table[id] tbody tr')]"
        ".filter((row) => row.checkVisibility()).map((row) => row.textContent)"
    )
    return texts


def type_filter(driver: Chrome, text: str) -> None:
    driver.find_element(By.CSS_SELECTOR, "input[data-table]").send_keys(text)
    # The count may be from an earlier pause in the typing, so also wait until no other row is left.
    WebDriverWait(driver, TIMEOUT_SECONDS).until(
        lambda _: (
            "shown" in driver.find_element(By.ID, "match-count").text
            and all(text in row for row in list_visible_rows(driver))
        )
    )


@pytest.mark.parametrize(
    ("page", "text"),
    [
        ("/status/environments/1/overrides", "onerror"),
        (GLOBALS, "a key"),
        ("/status/environments/1", "primary-database"),
        ("/status/environments/1", "NAME"),
    ],
)
def test_filter_keeps_the_rows_that_contain_a_value_or_a_name(
    signed_in_browser: Chrome, base_url: str, site: StatusSite, page: str, text: str
) -> None:
    text = site.admin.get("/environments/1/nodes/2").json["name"] if text == "NAME" else text
    signed_in_browser.get(base_url + page)
    type_filter(signed_in_browser, text)
    rows = list_visible_rows(signed_in_browser)
    assert rows
    press_keys(signed_in_browser, Keys.ENTER)
    WebDriverWait(signed_in_browser, TIMEOUT_SECONDS).until(lambda chrome: chrome.current_url != base_url + page)
    assert len(list_visible_rows(signed_in_browser)) == len(rows), "the server must find the same rows"


def test_filter_finds_a_character_that_is_shown_as_an_escape_sequence(signed_in_browser: Chrome, base_url: str) -> None:
    signed_in_browser.get(base_url + GLOBALS)
    signed_in_browser.find_element(By.ID, "text").send_keys("\u202eabc")
    rows = list_visible_rows(signed_in_browser)
    assert rows
    assert all("\\u202eabc" in row for row in rows)


def refresh_after_typing(driver: Chrome) -> None:
    assert driver.execute_script("return heldRefresh()") == "held", "a reload would lose keystrokes"
    driver.execute_script("window.isOld = true; heldRefresh()")
    WebDriverWait(driver, TIMEOUT_SECONDS).until(
        lambda _: driver.execute_script("return !window.isOld && document.readyState === 'complete'")
    )


def test_refresh_keeps_the_filter_and_the_focus(signed_in_browser: Chrome, base_url: str) -> None:
    signed_in_browser.get(f"{base_url}/status/environments/7")
    type_filter(signed_in_browser, "node-5")
    refresh_after_typing(signed_in_browser)
    assert get_focused_element(signed_in_browser).get_attribute("value") == "node-5"
    assert len(list_visible_rows(signed_in_browser)) == 1
    tab_to(signed_in_browser, "5")
    refresh_after_typing(signed_in_browser)
    assert get_focused_element(signed_in_browser).get_attribute("href").endswith("/nodes/5")


def test_filtered_rows_can_be_reached_with_the_tab_key(signed_in_browser: Chrome, base_url: str) -> None:
    signed_in_browser.get(f"{base_url}/status/environments/7")
    type_filter(signed_in_browser, "node-5")
    tab_to(signed_in_browser, "5")
    assert get_focused_element(signed_in_browser).get_attribute("href").endswith("/nodes/5")


def test_injected_script_and_style_are_blocked(signed_in_browser: Chrome, base_url: str) -> None:
    signed_in_browser.get(f"{base_url}/status")
    signed_in_browser.execute_script(
        "const s = document.createElement('script'); s.textContent = 'window.ran = 1'; document.body.append(s);"
        "document.body.insertAdjacentHTML('beforeend',"
        ' \'<p id=x style="color: rgb(1, 2, 3)" onclick="ran = 1">x</p>\');'
        "document.getElementById('x').click();"
    )
    assert signed_in_browser.execute_script("return window.ran") is None
    assert signed_in_browser.execute_script("return getComputedStyle(x).color") != "rgb(1, 2, 3)"
    assert len(read_console_errors(signed_in_browser)) >= 2, "each attempt must be reported"


def find_accessibility_violations(driver: Chrome, axe_script: str) -> list[str]:
    """Run the axe-core script on the current page, and return the accessibility violations."""
    driver.execute_script(axe_script)
    failed_rules: list[dict[str, Any]] = driver.execute_async_script(
        "const done = arguments[0];"
        "axe.run({runOnly: ['wcag2a', 'wcag2aa', 'wcag21a', 'wcag21aa', 'wcag22aa', 'best-practice']})"
        ".then((results) => done(results.violations))"
    )
    return [f"{rule['id']}: {json.dumps(rule['nodes'][0]['target'])} {rule['help']}" for rule in failed_rules]


PAGES_WITH_COLOR_SCHEMES = [
    *((page, "light") for page in ("/status/sign-in", *PAGES)),
    *((page, "dark") for page in ("/status/sign-in", *ENVIRONMENT_PAGES)),
]


# The test for phones runs the same audit on the other pages.
@pytest.mark.sample(
    "/status/sign-in-light", "/status/tenants-light", "*/99-light", "*/7-*", "*/overrides-dark", "*=history-light"
)
@pytest.mark.parametrize(("page", "scheme"), PAGES_WITH_COLOR_SCHEMES)
def test_pages_have_no_accessibility_violations(
    signed_in_browser: Chrome, base_url: str, axe_script: str, page: str, scheme: str
) -> None:
    feature = {"features": [{"name": "prefers-color-scheme", "value": scheme}]}
    signed_in_browser.execute_cdp_cmd("Emulation.setEmulatedMedia", feature)
    signed_in_browser.get(base_url + page)
    background = signed_in_browser.execute_script("return getComputedStyle(document.body).backgroundColor")
    red, green, blue, *_ = map(int, re.findall(r"\d+", background))
    is_dark = max(red, green, blue) < 60
    assert is_dark is (scheme == "dark")
    assert find_accessibility_violations(signed_in_browser, axe_script) == []


def test_status_is_not_conveyed_by_color_alone(signed_in_browser: Chrome, base_url: str) -> None:
    symbols_script = (
        "return [...document.querySelectorAll(arguments[0])].map((element) =>"
        " [element.textContent.match(/[a-z]+/)[0], getComputedStyle(element, '::before').content])"
    )
    cell_symbols: dict[str, str] = {}
    legend_symbols: dict[str, str] = {}
    for environment in (1, 7):
        signed_in_browser.get(f"{base_url}/status/environments/{environment}")
        cell_symbols.update(signed_in_browser.execute_script(symbols_script, "#matrix td.cell a"))
        legend_symbols.update(signed_in_browser.execute_script(symbols_script, ".legend .tag"))
    assert cell_symbols == {state: legend_symbols[state] for state in ("current", "pending", "failed")}
    assert len(set(legend_symbols.values())) == len(legend_symbols) >= 4
    headers = signed_in_browser.find_elements(By.CSS_SELECTOR, "#matrix th")
    assert {header.get_attribute("scope") for header in headers} == {"col", "row"}


BROKEN_WORDS_SCRIPT = """
const brokenWords = [];
const walker = document.createTreeWalker(document.body, NodeFilter.SHOW_TEXT);
while (walker.nextNode()) {
  for (const word of walker.currentNode.data.matchAll(/\\w+/g)) {
    const range = new Range();
    range.setStart(walker.currentNode, word.index);
    range.setEnd(walker.currentNode, word.index + word[0].length);
    const boxes = [...range.getClientRects()];
    const isBroken = new Set(boxes.map((box) => box.top)).size > 1 || boxes.some((box) => box.right > innerWidth);
    const isHidden = walker.currentNode.parentElement.closest(".sr-only");
    if (isBroken && !isHidden && word[0].length <= 30) brokenWords.push(word[0]);
  }
}
return brokenWords;
"""
"""Lists the words that span two lines or are cut off, except those that may be too long for any line."""


@pytest.mark.parametrize("page", [*DATA_PAGES, "/status/audit"])
def test_pages_fit_a_phone_without_breaking_words(
    signed_in_browser: Chrome, base_url: str, axe_script: str, page: str
) -> None:
    phone_screen = {"width": 360, "height": 740, "deviceScaleFactor": 1, "mobile": True}
    signed_in_browser.execute_cdp_cmd("Emulation.setDeviceMetricsOverride", phone_screen)
    try:
        signed_in_browser.get(base_url + page)
        signed_in_browser.execute_script(
            "for (const element of document.querySelectorAll('details')) element.open = true"
        )
        assert signed_in_browser.execute_script("return document.documentElement.scrollWidth") <= 360
        assert signed_in_browser.execute_script(BROKEN_WORDS_SCRIPT) == []
        assert find_accessibility_violations(signed_in_browser, axe_script) == []
    finally:
        signed_in_browser.execute_cdp_cmd("Emulation.clearDeviceMetricsOverride", {})


def press_keys(driver: Chrome, *keys: str) -> None:
    ActionChains(driver).send_keys(*keys).perform()


def get_focused_element(driver: Chrome) -> Any:
    return driver.switch_to.active_element


def tab_to(driver: Chrome, text: str) -> None:
    """Press Tab until an element with this text has the focus, checking that the focus is always visible."""
    for _ in range(60):
        press_keys(driver, Keys.TAB)
        element = get_focused_element(driver)
        outline = driver.execute_script("return getComputedStyle(arguments[0]).outlineStyle", element)
        assert outline != "none", f"the focus on {element.get_attribute('outerHTML')[:80]} is not visible"
        if text in (element.get_attribute("textContent") or element.get_attribute("id") or ""):
            return
    raise AssertionError(f"cannot reach {text!r} with the Tab key")


def test_pages_can_be_used_without_a_mouse(driver: Chrome, base_url: str, site: StatusSite) -> None:
    driver.delete_all_cookies()
    driver.get(f"{base_url}/status/environments/7")
    WebDriverWait(driver, TIMEOUT_SECONDS).until(
        lambda chrome: get_focused_element(chrome).get_attribute("name") == "token"
    )
    press_keys(driver, site.admin.token, Keys.ENTER)
    WebDriverWait(driver, TIMEOUT_SECONDS).until(lambda chrome: chrome.title.startswith("Environment 7"))
    press_keys(driver, Keys.TAB)
    assert get_focused_element(driver).text == "Skip to content"
    press_keys(driver, Keys.ENTER)
    assert get_focused_element(driver).tag_name == "main"
    driver.get(f"{base_url}/status/environments/7")
    tab_to(driver, "Runs")
    press_keys(driver, Keys.ENTER)
    WebDriverWait(driver, TIMEOUT_SECONDS).until(lambda chrome: chrome.title.startswith("Runs"))
    tab_to(driver, "Environments")
    press_keys(driver, Keys.ENTER)
    WebDriverWait(driver, TIMEOUT_SECONDS).until(lambda chrome: chrome.title.startswith("Environments"))
    tab_to(driver, "Environment 1")
    press_keys(driver, Keys.ENTER)
    WebDriverWait(driver, TIMEOUT_SECONDS).until(lambda chrome: chrome.title.startswith("Environment 1"))
    tab_to(driver, "globals")
    press_keys(driver, Keys.ENTER)
    WebDriverWait(driver, TIMEOUT_SECONDS).until(lambda chrome: chrome.title.startswith("globals"))
    tab_to(driver, "Sign out")
    press_keys(driver, Keys.ENTER)
    WebDriverWait(driver, TIMEOUT_SECONDS).until(lambda chrome: chrome.title.startswith("Sign in"))
    assert driver.get_cookies() == []


def test_filter_works_with_and_without_javascript(driver: Chrome, base_url: str, site: StatusSite) -> None:
    sign_in(driver, base_url, site)
    page = f"{base_url}/status/environments/7"

    def list_visible_nodes() -> list[str]:
        # One script reads all rows, because the filter could hide a row between two separate calls.
        header_texts = driver.execute_script(
            "return [...document.querySelectorAll('#matrix tbody tr:not(.problems) th')]"
            ".filter((header) => header.checkVisibility()).map((header) => header.innerText)"
        )
        return [text.split()[0] for text in header_texts]

    driver.get(page)
    press_keys(driver, "/")
    press_keys(driver, "NODE-3")
    WebDriverWait(driver, TIMEOUT_SECONDS).until(lambda _: list_visible_nodes() == ["3"])
    assert driver.find_element(By.ID, "match-count").text == "1 shown"
    driver.get(f"{page}?limit=2")
    driver.find_element(By.ID, "node").send_keys("node-8")
    WebDriverWait(driver, TIMEOUT_SECONDS).until(
        lambda chrome: "Enter" in chrome.find_element(By.ID, "match-count").text
    )
    press_keys(driver, Keys.ENTER)
    WebDriverWait(driver, TIMEOUT_SECONDS).until(lambda chrome: "node=node-8" in chrome.current_url)
    assert list_visible_nodes() == ["8"], "the nodes of all pages must be searched"
    driver.execute_cdp_cmd("Emulation.setScriptExecutionDisabled", {"value": True})
    try:
        driver.get(page)
        driver.find_element(By.ID, "node").send_keys("node-3.", Keys.ENTER)
        WebDriverWait(driver, TIMEOUT_SECONDS).until(lambda chrome: "node=node-3." in chrome.current_url)
        assert list_visible_nodes() == ["3"]
        driver.get(f"{page}?status=ERROR")
        assert list_visible_nodes() == ["3"]
    finally:
        driver.execute_cdp_cmd("Emulation.setScriptExecutionDisabled", {"value": False})


def test_cookie_is_hidden_from_scripts(signed_in_browser: Chrome, base_url: str, site: StatusSite) -> None:
    sign_in(signed_in_browser, base_url, site)
    (cookie,) = signed_in_browser.get_cookies()
    assert (cookie["httpOnly"], cookie["sameSite"], cookie["path"]) == (True, "Strict", "/status")
    assert "expiry" not in cookie, "it must be a session cookie"
    assert signed_in_browser.execute_script("return document.cookie") == ""


@pytest.mark.long
def test_large_matrix_has_sticky_headers_and_is_paginated(driver: Chrome, base_url: str, site: StatusSite) -> None:
    create_environment_records(site.state, environment_id=1000, node_count=1000, run_count=2)
    sign_in(driver, base_url, site)
    driver.get(f"{base_url}/status/environments/1000")
    driver.execute_script("document.querySelector('#matrix tbody tr:last-child').scrollIntoView()")
    box_script = "return document.querySelector(arguments[0]).getBoundingClientRect()"
    header_box, frame_box = (driver.execute_script(box_script, name) for name in ("#matrix thead th", ".scroll"))
    assert round(header_box["top"]) == round(frame_box["top"]), "the headers must stay visible"
    assert 0 <= round(header_box["left"]) <= 24
    rows = driver.find_elements(By.CSS_SELECTOR, "#matrix tbody tr:not(.problems)")
    assert len(rows) == 100
    assert rows[0].text.split()[0] == "3", "the failed node must come first"
    driver.find_element(By.LINK_TEXT, "More nodes").click()
    rows = driver.find_elements(By.CSS_SELECTOR, "#matrix tbody tr:not(.problems)")
    assert len(rows) == 100
    assert rows[0].text.split()[0] == "101"


def test_matrix_is_one_tab_stop_with_arrow_key_navigation(signed_in_browser: Chrome, base_url: str) -> None:
    signed_in_browser.get(f"{base_url}/status/environments/7")
    count_tab_stops_script = (
        "return [...document.querySelectorAll('#matrix tbody a')].filter((link) => link.tabIndex >= 0).length"
    )
    assert signed_in_browser.execute_script(count_tab_stops_script) == 1
    signed_in_browser.execute_script("document.querySelector('#matrix tbody td a').focus()")
    get_position_script = (
        "const cell = document.activeElement.closest('td, th');"
        "return {node: cell.parentElement.cells[0].innerText, column: cell.cellIndex}"
    )
    first_position = signed_in_browser.execute_script(get_position_script)
    press_keys(signed_in_browser, Keys.ARROW_RIGHT)
    assert signed_in_browser.execute_script(get_position_script) == {"node": first_position["node"], "column": 2}
    press_keys(signed_in_browser, Keys.ARROW_DOWN)
    next_position = signed_in_browser.execute_script(get_position_script)
    assert next_position["node"] != first_position["node"]
    assert next_position["column"] == 2, "the row of problems must be skipped"
    press_keys(signed_in_browser, Keys.ARROW_UP, Keys.ARROW_LEFT)
    assert signed_in_browser.execute_script(get_position_script) == first_position
    press_keys(signed_in_browser, Keys.ARROW_LEFT, Keys.ARROW_LEFT)
    assert signed_in_browser.execute_script(get_position_script) == {**first_position, "column": 0}
    assert signed_in_browser.execute_script(count_tab_stops_script) == 1


def test_standalone_file_works_without_the_service(
    driver: Chrome, site: StatusSite, axe_script: str, tmp_path: Path
) -> None:
    file = tmp_path / "status.html"
    assert site.command_line("status", "--html", file, "--env", 1).code == 0
    driver.get(file.as_uri())
    assert read_console_errors(driver) == []
    assert "owned" not in driver.title
    assert driver.find_elements(By.CSS_SELECTOR, "img, iframe, form") == []
    # The audit takes seconds for each long table, and the table with the overrides has every kind of row.
    driver.execute_script(
        "for (const element of document.querySelectorAll('details'))"
        " element.open = element.textContent.includes('hostile') || element.querySelectorAll('tr').length < 10"
    )
    assert find_accessibility_violations(driver, axe_script) == []
    link = driver.find_element(By.CSS_SELECTOR, "#matrix td a")
    anchor = (link.get_attribute("href") or "").partition("#")[2]
    assert driver.find_element(By.ID, anchor).tag_name == "details"
