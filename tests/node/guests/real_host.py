"""A daemon with real libvirt and QEMU."""

import re
from pathlib import Path

import pytest

from cluster.guests.config import parse
from cluster.hypervisor.libvirt import LibvirtHypervisor
from cluster.node.guests.lifecycle.settings import Wanted
from cluster.node.guests.tasks import Account
from tests.hypervisor.own_libvirt import libvirtd, run_beside
from tests.node.guests.office import Office


class Host:
    """A node whose VM 100 runs on real libvirt. The VM stays frozen, so it costs no CPU time."""

    def __init__(self, office: Office, folder: Path) -> None:
        self.office, self.folder, self.hypervisor = office, folder, office.hypervisor

    def disk(self, name: str) -> Path:
        path = self.folder / f"{name}.raw"
        path.write_bytes(bytes(1 << 20))
        return path

    async def start(self, config: str) -> str:
        await self.office.files.create(100, parse(f"kvm: 0\nfreeze: 1\n{config}".encode()), "root@pam")
        self.office.power.start(100, "root@pam")
        await self.office.tasks.running[-1]
        return "\n".join(line for line in self.office.tasks.lines if line.startswith("WARN"))

    async def set(self, *delete: str, **given: str) -> list[str]:
        return await self.office.settings.change(Account(""), 100, Wanted(given, delete))

    async def qmp(self, command: str, **arguments):
        return await self.hypervisor.monitor(100, command, arguments)

    async def hmp(self, line: str) -> str:
        return await self.hypervisor.monitor(100, "human-monitor-command", {"command-line": line})

    async def get(self, path: str, name: str):
        return await self.qmp("qom-get", path=path, property=name)

    async def cpu(self, name: str):
        return await self.get((await self.qmp("query-cpus-fast"))[0]["qom-path"], name)

    async def process_id(self) -> int:
        thread = (await self.qmp("query-cpus-fast"))[0]["thread-id"]
        return int(re.search(r"Tgid:\s+(\d+)", Path(f"/proc/{thread}/status").read_text())[1])

    async def has_link(self) -> bool:
        """Read the status field of the first NIC's virtio config space, as its driver does."""
        await self.hmp("o /w 0xcf8 0x80009010")  # 00:12.0, BAR 0
        await self.hmp("o /w 0xcfc 0xe000")
        await self.hmp("o /w 0xcf8 0x80009004")  # enable I/O
        await self.hmp("o /w 0xcfc 1")
        return bool(int((await self.hmp(f"i /b {0xE000 + 26}")).split("=")[1], 16) & 1)

    def run(self, *command: str) -> str:
        return run_beside(self.folder, *command)


@pytest.fixture(scope="module")
def daemon():
    with libvirtd(own_network=True) as (address, folder):
        for name in ("vmbr0", "vmbr1", "vmbr0v20", "vmbr0v30"):
            run_beside(folder, "ip", "link", "add", name, "type", "bridge")
        yield address, folder


@pytest.fixture
async def host(daemon, monkeypatch):
    address, folder = daemon
    hypervisor = LibvirtHypervisor(address)
    monkeypatch.setattr("tests.node.guests.office.SimulatedHypervisor", lambda *_, **__: hypervisor)
    yield Host(Office(folder), folder)
    await hypervisor.stop(100)
    await hypervisor.close()
