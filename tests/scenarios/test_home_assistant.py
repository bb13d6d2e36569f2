"""aioproxmox polls a node with simulated guests and presses the buttons of Home Assistant's integration."""

from urllib.parse import urlsplit

import aiohttp
import pytest

from cluster.control.store_requests import StoreWrite
from demo.visitor import eventually
from tests.scenarios import aioproxmox_loader
from tests.scenarios.conftest import demo_of
from tests.scenarios.evidence import ask

pytestmark = [pytest.mark.slow, pytest.mark.timeout(300)]


@pytest.fixture(scope="module")
def alpha():
    with demo_of("loopback", 1, hypervisor="simulated") as visit:
        node = visit.first
        created = node.post("/nodes/alpha/qemu", vmid=100, memory=32, scsi0="local:0.01,format=qcow2", onboot=1)
        assert node.task_end(created) == "OK"
        assert node.task_end(node.post("/nodes/alpha/vzdump", vmid=100, storage="local")) == "OK"
        volume = node.post("/nodes/alpha/storage/local/content", vmid=101, filename="vm-101-disk-0.raw", size="4M")
        ask(node, StoreWrite("nodes/alpha/lxc/101.conf", f"onboot: 1\nrootfs: {volume},size=4M\n".encode()))
        yield node


@pytest.fixture
async def client(alpha, caplog):
    url = urlsplit(alpha.url)
    async with aiohttp.ClientSession() as session:
        client = aioproxmox_loader.load().ProxmoxVE(
            session, url.hostname, port=url.port, user="root@pam", password=alpha.password, verify_ssl=False, timeout=90
        )
        await client.connect()
        yield client
    assert [each.message for each in caplog.get_records("call") if each.levelname == "ERROR"] == []


async def press(alpha, button, vmid, state):
    assert alpha.task_end(await button()) == "OK"

    def states():
        return {row["vmid"]: row["status"] for row in alpha.get("/cluster/resources", type="vm")}

    eventually(f"guest {vmid} is {state}", lambda: states()[vmid] == state, 60)


async def poll(client):
    """The library raises or logs an error for a field that it cannot decode."""
    node = client.nodes("alpha")
    for read in client.cluster.status, client.cluster.resources, client.access.permissions, node.apt().update:
        await read()
    for read in node.status, node.version, node.storage, node.tasks, node.qemu_all, node.lxc_all:
        assert await read()
    return [(await guest.status.current()).status for guest in (node.qemu(100), node.lxc(101))]


async def test_the_guest_buttons(alpha, client):
    vm, container = client.nodes("alpha").qemu(100).status, client.nodes("alpha").lxc(101).status
    assert await poll(client) == ["stopped", "stopped"]
    for vmid, guest in (100, vm), (101, container):
        await press(alpha, lambda guest=guest: guest.snapshot("before"), vmid, "stopped")
        await press(alpha, guest.start, vmid, "running")
        await press(alpha, guest.restart, vmid, "running")
    await press(alpha, vm.suspend, 100, "paused")
    assert await poll(client) == ["running", "running"]
    for button, state in (vm.resume, "running"), (vm.reset, "running"), (vm.shutdown, "stopped"), (vm.start, "running"):
        await press(alpha, button, 100, state)
    await press(alpha, vm.stop, 100, "stopped")
    await press(alpha, container.stop, 101, "stopped")


async def test_the_node_buttons(alpha, client):
    node = client.nodes("alpha")
    await press(alpha, node.startall, 100, "running")
    await press(alpha, node.suspendall, 100, "stopped")
    assert alpha.get("/nodes/alpha/qemu/100/config")["lock"] == "suspended"
    await press(alpha, node.stopall, 101, "stopped")
    with pytest.raises(Exception, match="simulated"):  # tests/hosts/ shuts down a real host
        await node.shutdown()
    await node.reboot()
    assert any("reboot" in row["msg"] for row in alpha.get("/cluster/log"))
