"""A fixture for tuning-box 0.1.0 from PyPI. Import it in a conftest to use it."""

from collections.abc import Iterator

import pytest

from tests.peers import tuning_box


@pytest.fixture(scope="session")
def legacy_url(needs_tuning_box: None, tmp_path_factory: pytest.TempPathFactory) -> Iterator[str]:
    """The URL of tuning-box 0.1.0, mounted under the same prefix as in Nailgun."""
    database = tmp_path_factory.mktemp("tuning-box") / "configdb.sqlite"
    with tuning_box.run_server(f"sqlite:///{database}", "/api/v1/config") as url:
        yield url
