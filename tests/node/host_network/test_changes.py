"""Pending changes, apply and confirmation in a daemon with a simulated host."""

from __future__ import annotations

import asyncio
import contextlib
import json

import pytest

from cluster.access.names import ROOT
from cluster.control import network_requests as ask
from cluster.errors import Changed, Conflict, Forbidden, InvalidInput, NotFound, TaskFailed
from cluster.network.sdn.files import RUNNING
from cluster.node.host_network.simulated_host import SimulatedHost
from cluster.replica.operations import Mkdir, Write
from tests.node.alone import alone

BRIDGE = {"type": "bridge", "bridge_ports": "eno1", "take-over": "1"}


class Node:
    def __init__(self, running):
        self.running, self.ask = running, running.ask

    async def edit(self, action, name, settings=None, **more):
        return await self.ask(ask.InterfaceEdit(ROOT, action, name, settings or {}, **more))

    async def status(self):
        return await self.ask(ask.NetworkStatus(ROOT))

    async def rows(self, user=ROOT, type_=""):
        return {row["iface"]: row for row in (await self.ask(ask.InterfaceList(user, type_)))["rows"]}

    async def pending(self):
        return {row["iface"]: row["state"] for row in (await self.status())["interfaces"] if "state" in row}

    async def apply(self, **more):
        return (await self.ask(ask.NetworkApply(ROOT, **more)))["upid"]

    async def outcome(self, upid):
        return (await self.running.daemon.tasks.wait(upid, 30)).status


@contextlib.asynccontextmanager
async def started(folder):
    async with alone(folder / "node") as running:
        yield Node(running)


@pytest.fixture
async def node(tmp_path):
    async with started(tmp_path) as found:
        yield found


@pytest.fixture
def gate(monkeypatch):
    """Holds every apply until it is set."""
    event, apply = asyncio.Event(), SimulatedHost.apply

    async def held(*arguments):
        await event.wait()
        await apply(*arguments)

    monkeypatch.setattr(SimulatedHost, "apply", held)
    return event


async def test_pending_changes_survive_a_restart_and_are_applied(tmp_path):
    async with started(tmp_path) as node:
        preview = await node.edit("create", "vmbr0", BRIDGE, dry_run=True)
        assert await node.pending() == {}
        await node.edit("create", "vmbr0", BRIDGE)
    async with started(tmp_path) as node:
        assert await node.pending() == {"eno1": "changed", "vmbr0": "new"}
        with pytest.raises(Changed):
            await node.apply(digest="0" * 40)
        upid = await node.apply(digest=preview["digest"])
        assert ":srvreload:networking:" in upid and await node.outcome(upid) == "OK"
        bridge = (await node.rows())["vmbr0"]
        assert (await node.pending(), bridge["active"], bridge["address"]) == ({}, 1, "127.0.0.1")


@pytest.mark.parametrize(
    ("type_", "names"),
    [("bridge", ["vmbr0"]), ("any_local_bridge", ["vmbr0"]), ("any_bridge", ["vmbr0", "lab"]), ("vlan", [])],
)
async def test_the_list_is_filtered_by_type(node, type_, names):
    running = {
        "zones": {"ids": {"nat": {"type": "simple"}}},
        "vnets": {"ids": {"lab": {"type": "vnet", "zone": "nat"}}},
    }
    await node.running.change(Mkdir("sdn", parents=True), Write(RUNNING, json.dumps(running | {"version": 1}).encode()))
    await node.edit("create", "vmbr0", BRIDGE)
    assert list(await node.rows(type_=type_)) == names
    assert (await node.rows(type_="include_sdn")).keys() - (await node.rows()).keys() == {"lab"}


async def test_an_intermediate_state_can_be_stored_but_not_applied(node):
    with pytest.raises(InvalidInput, match=r"127\.0\.0\.1 cannot be removed"):
        await node.edit("update", "eno1", {"delete": "cidr"}, dry_run=True)
    await node.edit("update", "eno1", {"delete": "cidr"})
    with pytest.raises(InvalidInput) as refusal:
        await node.apply()
    assert refusal.value.fields == {"cidr": (await node.status())["problem"]}
    await node.ask(ask.NetworkRevert(ROOT))
    assert await node.pending() == {}


async def test_a_failed_change_is_pending_again_with_the_edits_made_meanwhile(gate, node):
    await node.edit("create", "vmbr0", BRIDGE)
    await node.edit("update", "vmbr0", {"bridge_ports": "eno3"})
    first = await node.apply()
    await node.edit("update", "eno2", {"mtu": "9000"})
    second = await node.apply()
    gate.set()
    assert "no carrier" in await node.outcome(first) and "previous network change failed" in await node.outcome(second)
    assert await node.pending() == {"eno1": "changed", "eno2": "changed", "vmbr0": "new"}
    assert "no carrier" in (await node.status())["failure"]


async def test_a_client_need_not_wait_for_an_apply(gate, node):
    await node.edit("create", "vmbr1", {"type": "bridge", "mtu": "1400"})
    first = await node.apply()
    assert (await node.ask(ask.InterfaceList(ROOT)))["changes"] == ""
    await node.edit("update", "vmbr1", {"delete": "mtu", "comments": "Lab"})
    second = await node.apply()
    await node.edit("update", "eno2", {"mtu": "9000"})
    await node.ask(ask.NetworkRevert(ROOT))
    gate.set()
    assert [await node.outcome(first), await node.outcome(second), await node.pending()] == ["OK", "OK", {}]
    bridge = (await node.rows())["vmbr1"]
    assert (bridge.get("mtu"), bridge["comments"]) == (None, "Lab\n")


async def test_an_apply_with_a_timeout_needs_a_confirmation(node):
    await node.edit("create", "vmbr0", BRIDGE)
    assert "not confirmed in time" in await node.outcome(await node.apply(confirm_s=1))
    with pytest.raises(NotFound):
        await node.ask(ask.NetworkConfirm(ROOT))
    upid = await node.apply(confirm_s=60)
    with pytest.raises(Conflict):
        await node.apply()
    await node.ask(ask.NetworkConfirm(ROOT))
    assert (await node.pending(), await node.outcome(upid)) == ({}, "OK")


async def test_revert_rolls_back_an_unconfirmed_change(node):
    await node.edit("create", "vmbr0", BRIDGE)
    upid = await node.apply(confirm_s=60)
    await node.ask(ask.NetworkRevert(ROOT, (await node.status())["digest"]))
    assert await node.outcome(upid) == "The network change was reverted."
    assert await node.pending() == {} and "vmbr0" not in await node.rows()


async def test_a_bridge_that_a_stopped_guest_uses_is_not_deleted(node):
    await node.edit("create", "vmbr1", {"type": "bridge"})
    await node.outcome(await node.apply())
    await node.running.write("nodes/alpha/qemu-server/100.conf", "net0: virtio=BC:24:11:00:00:01,bridge=vmbr1\n")
    with pytest.raises(InvalidInput, match="guests: 100"):
        await node.edit("delete", "vmbr1")


async def test_a_user_without_privileges_sees_no_diff_and_no_denied_bridge(node):
    await node.running.write(
        "user.cfg", "user:bob@pve:1:0::::::\nacl:1:/sdn/zones/localnetwork/dmz:bob@pve:NoAccess:\n"
    )
    for name in ("dmz", "lan"):
        await node.edit("create", name, {"type": "bridge"})
    assert list(await node.rows("bob@pve", "any_bridge")) == ["lan"]
    assert (await node.ask(ask.InterfaceList("bob@pve")))["changes"] == ""
    with pytest.raises(Forbidden):
        await node.ask(ask.NetworkApply("bob@pve"))


async def test_the_bridges_api_leaves_pending_changes_alone(node):
    await node.edit("update", "eno2", {"mtu": "9000"})
    upid = (await node.ask(ask.BridgeMake(ROOT, "vmbr0", "eno1", 60)))["upid"]
    (row,) = await node.ask(ask.BridgeList(ROOT))
    assert ":bridge:vmbr0:" in upid and row.pop("until") and row["own"] == 0
    await node.ask(ask.BridgeConfirm(ROOT, "vmbr0"))
    assert await node.ask(ask.BridgeList(ROOT)) == [{"bridge": "vmbr0", "ports": ["eno1"], "own": 1, "nat": 0}]
    await node.ask(ask.BridgeRemove(ROOT, "vmbr0"))
    assert await node.ask(ask.BridgeList(ROOT)) == []
    assert ((await node.rows())["eno1"]["address"], await node.pending()) == ("127.0.0.1", {"eno2": "changed"})


@pytest.mark.parametrize(("name", "port", "field"), [("eno2", "eno1", "bridge"), ("vmbr0", "eno9", "port")])
async def test_the_bridges_api_names_its_own_parameters(node, name, port, field):
    with pytest.raises(InvalidInput) as refusal:
        await node.ask(ask.BridgeMake(ROOT, name, port, 60))
    assert list(refusal.value.fields) == [field]


async def test_the_bridges_api_reports_a_failed_apply(node, monkeypatch):
    async def fail(*_arguments):
        raise TaskFailed("The gateway does not respond.")

    monkeypatch.setattr(SimulatedHost, "apply", fail)
    with pytest.raises(TaskFailed, match="gateway does not respond"):
        await node.ask(ask.BridgeMake(ROOT, "vmbr0", "eno1", 60))
