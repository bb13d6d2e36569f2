"""A node with simulated storage and hypervisors, on which both VMs and containers can be created."""

from __future__ import annotations

import contextlib
from collections.abc import AsyncIterator
from pathlib import Path

from cluster.control import guest_requests as ask
from cluster.control.container_requests import CreateContainer
from cluster.node.api_handlers import LocalApi
from cluster.node.daemon import Daemon, Options
from tests.node.alone import Alone
from tests.node.backup.office import Office
from tests.waiting import until

TEMPLATE = "local:vztmpl/any.tar.zst"


@contextlib.asynccontextmanager
async def simulated_node(folder: Path, api: LocalApi | None = None) -> AsyncIterator[Office]:
    folder.mkdir(mode=0o750)
    daemon = Daemon(Options("alpha", folder, "127.0.0.1", engine="simulated", simulated_nodes=1), api)
    await daemon.start()
    try:
        office = Office(Alone(daemon))
        await until(lambda: daemon.local_store.replica.writable)
        await daemon.volumes.work("local", "take", source="", content="vztmpl", file="any.tar.zst", size=1)
        yield office
    finally:
        await daemon.stop()


async def create(office: Office, guest_id: int, type_: str = "qemu", **values: str) -> None:
    if type_ == "qemu":
        await office.done(ask.CreateGuest({"scsi0": "local:1", "net0": "virtio", **values}, guest_id))
    else:
        await office.done(CreateContainer(TEMPLATE, {"net0": "name=eth0"}, guest_id))
