"""A daemon inside the test with pretended guests, whose disks and backups are real files."""

from __future__ import annotations

import subprocess
from collections.abc import AsyncIterator
from pathlib import Path
from typing import Any

import pytest

from cluster.control import backup_requests as ask
from cluster.control import guest_requests as guests
from cluster.control.access_requests import AclChange, UserAdd
from cluster.control.storage_requests import VolumeList
from tests.node.alone import Alone, alone

ROOT = "root@pam"


class Office:
    def __init__(self, node: Alone) -> None:
        self.node, self.ask, self.daemon = node, node.ask, node.daemon
        self.local: Path = node.daemon.options.local_storage

    async def outcome(self, request: Any) -> str:
        self.upid = (await self.ask(request))["upid"]
        return str((await self.daemon.tasks.wait(self.upid, 100)).status)

    async def failure(self, request: ask.BackUp) -> str:
        """The errors in the log of a backup in which a guest fails."""
        assert await self.outcome(request) == "job errors", self.log()
        return "\n".join(line for line in self.log().splitlines() if line.startswith("ERROR: "))

    async def done(self, request: Any) -> None:
        assert await self.outcome(request) == "OK", self.log()

    def log(self) -> str:
        return "\n".join(line for _, line in self.daemon.tasks.log(self.upid, limit=0)[1])

    async def machine(self, guest_id: int = 100, start: bool = False, **more: str) -> None:
        values = {"name": "web", "scsi0": "local:0.004,format=qcow2", "net0": "virtio", **more}
        await self.done(guests.CreateGuest(values, guest_id, start))
        self.write(guest_id, 1)

    def values(self, guest_id: int) -> dict[str, str]:
        return self.daemon.guests.files.here(guest_id).config.main

    def image(self, guest_id: int, key: str = "scsi0") -> Path:
        name = self.values(guest_id)[key].partition(",")[0].partition(":")[2]
        return self.local.joinpath("images", *name.split("/")[-2:])

    def write(self, guest_id: int, pattern: int) -> None:
        subprocess.run(["qemu-io", "-c", f"write -q -P {pattern} 0 1M", self.image(guest_id)], check=True)

    def holds(self, guest_id: int, pattern: int, key: str = "scsi0") -> bool:
        read = ["qemu-io", "-c", f"read -q -P {pattern} 0 1M", self.image(guest_id, key)]
        return subprocess.run(read, capture_output=True, check=False).returncode == 0

    async def back_up(self, guest_id: int = 100, **more: str) -> str:
        await self.done(ask.BackUp({"vmid": str(guest_id), **{key.replace("_", "-"): more[key] for key in more}}))
        return self.daemon.backups.records.of(guest_id).good.volid

    async def backups(self, storage: str = "local") -> list[dict[str, Any]]:
        return list(await self.ask(VolumeList(ROOT, storage, "backup")))

    async def grant(self, user: str, roles: dict[str, str]) -> None:
        await self.ask(UserAdd(ROOT, user))
        for path, role in roles.items():
            await self.ask(AclChange(ROOT, path, [role], users=[user]))


@pytest.fixture
async def office(tmp_path: Path) -> AsyncIterator[Office]:
    async with alone(tmp_path / "alpha", hypervisor="simulated") as node:
        made = Office(node)
        await made.machine()
        yield made
