"""A node with storages, for the tests of their pages."""

from collections.abc import AsyncIterator
from pathlib import Path
from typing import Any

import pytest

from cluster.control.access_requests import UserAdd
from datacenter import gateway
from tests.cast import ALICE
from tests.datacenter.reader import Reader
from tests.node.alone import Alone, alone
from tests.waiting import until_shown

PLACE = "/datacenter/images/library"


@pytest.fixture
async def node(tmp_path: Path, settings: Any) -> AsyncIterator[Alone]:
    async with alone(tmp_path / "alpha") as started:
        settings.QUIRE_SOCKET = str(started.daemon.options.socket)
        await started.write("storage.cfg", f"dir: vm\n\tpath {tmp_path / 'vz'}\n\tcontent iso,import\n")
        await started.ask(UserAdd("root@pam", ALICE))
        yield started
        await gateway.client().close()


async def shown(root: Reader, words: str, url: str = PLACE) -> str:
    return await until_shown(lambda: root.page(url), words)
