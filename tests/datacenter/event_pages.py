"""A node with events, and root's browser for it."""

from collections.abc import AsyncIterator
from pathlib import Path
from typing import Any

import pytest

from datacenter import gateway
from tests.datacenter.reader import Reader
from tests.node.alone import Alone, alone


@pytest.fixture
async def node(tmp_path: Path, settings: Any) -> AsyncIterator[Alone]:
    settings.QUIRE_SOCKET = tmp_path / "alpha" / "control.sock"
    async with alone(tmp_path / "alpha") as running:
        yield running
        await gateway.client().close()


@pytest.fixture
def root(node: Alone) -> Reader:
    return Reader(node, "root@pam")
