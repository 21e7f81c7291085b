"""Fixtures for the Hiera tests."""

from collections.abc import Iterator

import pytest

from tests.basics.hiera.ruby_oracle import RubyOracle, start_ruby_oracle


@pytest.fixture(scope="session")
def ruby() -> Iterator[RubyOracle]:
    with start_ruby_oracle() as oracle:
        yield oracle
