"""A web server for downloads."""

from collections.abc import Iterator

import pytest

from tests.node.outgoing.web import Web, served


@pytest.fixture
def web() -> Iterator[Web]:
    with served() as made:
        yield made
