"""A fake store behind the API, and root's client for it."""

from collections.abc import AsyncIterator
from pathlib import Path
from typing import Any

import pytest

from datacenter import gateway
from tests.api.conftest import Api
from tests.api.fake_node import FakeNode
from tests.node.alone import Alone, alone

FILE = "/quire/store/file"


@pytest.fixture
async def store(tmp_path: Path, settings: Any) -> AsyncIterator[Alone]:
    settings.ROOT_URLCONF = "tests.api.urls"
    settings.QUIRE_SOCKET = str(tmp_path / "site.sock")
    async with alone(tmp_path / "alpha") as real:
        table = real.daemon.handlers
        fake = FakeNode(
            tmp_path / "site.sock", {kind: each for kind, each in table.items() if "Store" in kind.__name__}
        )
        await fake.start()
        yield real
        await gateway.client().close()
        await fake.stop()


@pytest.fixture
def root(store: Alone) -> Api:
    return Api().sign_in()
