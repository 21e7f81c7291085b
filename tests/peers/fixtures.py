"""Peers that are started on first use and shared by many tests."""

from collections.abc import Iterator
from typing import TYPE_CHECKING

import pytest

from tests.peers import postgresql
from tests.peers.keystone import Keystone, run_server

if TYPE_CHECKING:
    from selenium.webdriver import Chrome


@pytest.fixture(scope="session")
def real_keystone(needs_keystone: None, tmp_path_factory: pytest.TempPathFactory) -> Iterator[Keystone]:
    """A real Keystone. It is never reset, so each test must use unique names and regions."""
    with run_server(tmp_path_factory.mktemp("keystone")) as server:
        yield server


@pytest.fixture(scope="session")
def keystone(real_keystone: Keystone) -> Keystone:
    """The usual name of ``real_keystone``. Modules that also have a fake Keystone use this name for the fake."""
    return real_keystone


@pytest.fixture(scope="session")
def cluster(needs_postgresql: None) -> Iterator[postgresql.Cluster]:
    """A PostgreSQL cluster in which tests create their databases."""
    if reason := postgresql.get_skip_reason():
        pytest.skip(reason)
    with postgresql.run_cluster() as server:
        yield server


@pytest.fixture(scope="module")
def chrome(needs_browser: None, tmp_path_factory: pytest.TempPathFactory) -> Iterator[Chrome]:
    """A browser. Each module gets a new one, so that it may change the browser's settings."""
    from tests.peers import browser  # Most runs do not need Selenium, which is slow to import.

    if reason := browser.get_skip_reason():
        pytest.skip(reason)
    with browser.run_browser(tmp_path_factory.mktemp("profile")) as driver:
        yield driver
