"""Headless Chromium driven by Selenium, and axe-core for accessibility checks."""

import contextlib
import fcntl
import functools
import shutil
import subprocess
from collections.abc import Iterator
from pathlib import Path

import pip_directory
from selenium.webdriver import Chrome, ChromeOptions, ChromeService
from selenium.webdriver.remote.remote_connection import RemoteConnection
from selenium.webdriver.support.wait import WebDriverWait

from tests.peers.virtualenvs import CACHE, LOCK_DIRECTORY

FLAGS = (
    "--headless",
    "--no-sandbox",
    "--disable-gpu",
    "--disable-quic",
    "--no-first-run",
    "--disable-background-networking",
    "--disable-component-update",
    "--disable-sync",
    "--disable-dev-shm-usage",
    "--window-size=1400,1000",
)
SCRIPT_TIMEOUT_SECONDS = 900
TIMEOUT_SECONDS = 120.0


@functools.cache
def get_skip_reason() -> str | None:
    """Return why the browser is unavailable, or None if it can run."""
    for name in ("chromium", "chromedriver"):
        if shutil.which(name) is None:
            return f"{name} is not installed"
    try:
        subprocess.run(["chromium", "--version"], check=True, capture_output=True, timeout=TIMEOUT_SECONDS)
    except OSError, subprocess.SubprocessError:
        return "chromium cannot be started"
    return None


class Browser(Chrome):
    """A browser that does not let a test read the wrong page."""

    def get(self, url: str, *, may_fail: bool = False) -> None:
        """Load a page, and fail unless it arrives. ChromeDriver reports only some network errors, and no HTTP error."""
        self.execute_script("window.isPreviousPage = true")
        super().get(url)
        WebDriverWait(self, TIMEOUT_SECONDS, poll_frequency=0.05).until(
            lambda _: self.execute_script("return !window.isPreviousPage && document.readyState === 'complete'")
        )
        error = self.execute_script(
            "const status = performance.getEntriesByType('navigation')[0]?.responseStatus;"
            "return (location.protocol === 'chrome-error:' || status >= 500) && `${status} ${document.body.innerText}`"
        )
        assert may_fail or not error, f"cannot load {url}: {error}"


@contextlib.contextmanager
def run_browser(profile: Path) -> Iterator[Chrome]:
    """Yield a browser that uses the ``profile`` directory and records its console output."""
    options = ChromeOptions()
    options.binary_location = shutil.which("chromium") or ""
    for flag in (*FLAGS, f"--user-data-dir={profile}"):
        options.add_argument(flag)
    options.set_capability("goog:loggingPrefs", {"browser": "ALL"})
    driver = Browser(options=options, service=ChromeService(shutil.which("chromedriver")))
    try:
        driver.set_page_load_timeout(TIMEOUT_SECONDS)
        # An accessibility check of a large page takes minutes on a busy machine, and the client has its own limit.
        driver.set_script_timeout(SCRIPT_TIMEOUT_SECONDS)
        assert isinstance(driver.command_executor, RemoteConnection)
        driver.command_executor.client_config.timeout = SCRIPT_TIMEOUT_SECONDS
        yield driver
    finally:
        driver.quit()


def download_axe() -> str | None:
    """Return the axe-core script, downloading it on first use. Return None if the download fails."""
    CACHE.mkdir(exist_ok=True)
    with (CACHE / "axe.lock").open("w") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        try:
            directory = pip_directory.install(LOCK_DIRECTORY / "axe.txt", CACHE / "axe")
        except pip_directory.PipError:
            return None
    return next(directory.rglob("axe.min.js")).read_text(encoding="utf-8")
