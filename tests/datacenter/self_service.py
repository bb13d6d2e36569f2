"""A node with a resource pool, and a user who manages it."""

from collections.abc import AsyncIterator
from pathlib import Path
from typing import Any
from urllib.parse import urlencode

import pytest

from datacenter import gateway
from tests.datacenter.reader import Reader, cookie_of
from tests.node.alone import Alone, alone

POOL_ADMIN = "/pool/lab:bob@pve:PVEVMAdmin"


@pytest.fixture
async def node(tmp_path: Path, settings: Any) -> AsyncIterator[Alone]:
    async with alone(tmp_path / "alpha", hypervisor="simulated") as started:
        settings.QUIRE_SOCKET = str(started.daemon.options.socket)
        await started.write("storage.cfg", f"dir: vm\n\tpath {tmp_path / 'vz'}\n\tcontent images,iso,backup\n")
        yield started
        await gateway.client().close()


async def bob_with(node: Alone, *entries: str) -> Reader:
    acl = "".join(f"acl:1:{each}:\n" for each in (*entries, "/storage/vm:bob@pve:PVEDatastoreUser"))
    await node.write("user.cfg", f"user:bob@pve:1:0::::::\npool:lab::::\npool:other::::\n{acl}")
    bob = Reader(node, "bob@pve")
    bob.client.cookies["PVEAuthCookie"] = bob.client.cookies[cookie_of(node)].value
    return bob


async def post(user: Reader, path: str, **params: object) -> int:
    url, form = f"/api2/json/nodes/alpha/{path}", "application/x-www-form-urlencoded"
    return (await user.client.post(url, urlencode(params), form, headers=user.headers, secure=True)).status_code
