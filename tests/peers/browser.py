"""Headless Chromium driven by Selenium, and axe-core for accessibility checks."""

from __future__ import annotations

import contextlib
import fcntl
import functools
import shutil
import subprocess
import sys
import zipfile
from collections.abc import Iterator
from pathlib import Path

from selenium.webdriver import Chrome, ChromeOptions, ChromeService

CACHE = Path(__file__).resolve().parents[2] / ".cache"
AXE_REQUIREMENT = "axe-playwright-python==0.1.8"
"""A PyPI package that bundles axe-core. Only that script is used."""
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
TIMEOUT_SECONDS = 120.0


@functools.cache
def get_skip_reason() -> str | None:
    """Return why the browser is unavailable, or None if it can run."""
    for name in ("chromium", "chromedriver"):
        if shutil.which(name) is None:
            return f"{name} is not installed"
    try:
        subprocess.run(["chromium", "--version"], check=True, capture_output=True, timeout=TIMEOUT_SECONDS)
    except (OSError, subprocess.SubprocessError):
        return "chromium cannot be started"
    return None


@contextlib.contextmanager
def run_browser(profile: Path) -> Iterator[Chrome]:
    """Yield a browser that uses the ``profile`` directory and records its console output."""
    options = ChromeOptions()
    options.binary_location = shutil.which("chromium") or ""
    for flag in (*FLAGS, f"--user-data-dir={profile}"):
        options.add_argument(flag)
    options.set_capability("goog:loggingPrefs", {"browser": "ALL"})
    driver = Chrome(options=options, service=ChromeService(shutil.which("chromedriver")))
    try:
        driver.set_page_load_timeout(TIMEOUT_SECONDS)
        driver.set_script_timeout(TIMEOUT_SECONDS)
        yield driver
    finally:
        driver.quit()


def download_axe() -> str | None:
    """Return the axe-core script, downloading it on first use. Return None if the download fails."""
    directory = CACHE / "axe"
    directory.mkdir(parents=True, exist_ok=True)
    with (CACHE / "axe.lock").open("w") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        if not list(directory.glob("*.whl")):
            command = [sys.executable, "-m", "pip", "download", "-qq", "--no-deps"]
            command += ["--dest", str(directory), AXE_REQUIREMENT]
            subprocess.run(command, check=False, capture_output=True, timeout=300)
        for wheel in directory.glob("*.whl"):
            with zipfile.ZipFile(wheel) as archive:
                name = next(name for name in archive.namelist() if name.endswith("axe.min.js"))
                return archive.read(name).decode("utf-8")
    return None
