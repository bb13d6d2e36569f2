"""HA requests, and requests about HA guests, on one daemon with simulated guests."""

import asyncio
from pathlib import Path

import pytest

from cluster.availability.master_role import MasterRole
from cluster.control import availability_requests as requests
from cluster.control import guest_requests as guests
from cluster.control.store_requests import StoreRead
from cluster.errors import Changed, Conflict, InvalidInput, NotFound, TaskFailed
from cluster.node.availability.fence_devices import devices
from cluster.secret import Secret
from tests.node.alone import alone
from tests.node.operations import run_task, wait_for_state
from tests.waiting import until


@pytest.fixture
async def node(tmp_path: Path):
    async with alone(tmp_path / "node", hypervisor="simulated") as running:
        for vmid in (100, 101):
            await running.write(f"nodes/alpha/qemu-server/{vmid}.conf", f"name: guest{vmid}\nmemory: 64\n")
        yield running


async def test_an_ha_guest_is_started_and_restarted_when_it_dies(node) -> None:
    await node.ask(requests.ChangeResource("100", "add"))
    await wait_for_state(node, 100, "started", "running")
    await node.daemon.hypervisor.stop(100)
    await until(node.daemon.hypervisor.running)
    lines = [f"{row['type']} {row['status']}" for row in await node.ask(requests.StatusLines())]
    assert (lines[0], lines[-1]) == ("quorum OK", "service vm:100 (alpha, started)")


async def test_start_and_stop_tasks_wait_for_the_agent(node) -> None:
    await node.ask(requests.ChangeResource("vm:100", "add", {"state": "stopped"}))
    assert await run_task(node, guests.StartGuest(100)) == ("hastart", "OK")
    assert 100 in await node.daemon.hypervisor.running()
    with pytest.raises(Conflict, match="managed by HA and is running"):
        await node.ask(guests.DestroyGuest(100))
    assert await run_task(node, guests.EndGuest(100, "stop")) == ("hastop", "OK")
    assert not await node.daemon.hypervisor.running()
    assert await run_task(node, guests.DestroyGuest(100)) == ("qmdestroy", "OK")
    assert (await node.ask(requests.Resources()))["rows"] == []


async def test_a_failed_start_enters_the_error_state_and_can_be_retried(node) -> None:
    await node.write("nodes/alpha/qemu-server/100.conf", "scsi0: local:100/vm-100-disk-0.qcow2\n")
    await node.ask(requests.ChangeResource("100", "add", {"max_restart": "0", "max_relocate": "0"}))
    await wait_for_state(node, 100, "error", "stopped")
    assert "vm-100-disk-0" in (await node.ask(requests.GetHaStatus()))["services"][0]["reason"]
    assert [each.kind async for each in node.daemon.availability.report.conditions()][:1] == ["ha-failed"]
    await node.write("nodes/alpha/qemu-server/100.conf", "memory: 64\n")
    assert await run_task(node, guests.StartGuest(100)) == ("hastart", "OK")


async def test_a_guest_starts_after_its_dependency(node) -> None:
    await node.ask(requests.ChangeResource("100", "add", {"after": "101"}))
    await wait_for_state(node, 100, "starting", "stopped")
    await until(lambda: asyncio.sleep(0, "vm:100" in node.daemon.availability.driver.manager.agent.waiting_s))
    assert not await node.daemon.hypervisor.running()
    assert await run_task(node, guests.StartGuest(101)) == ("qmstart", "OK")
    await wait_for_state(node, 100, "started", "running")


async def test_arming_does_not_undo_a_stop_while_disarmed(node) -> None:
    await node.ask(requests.ChangeResource("100", "add"))
    await wait_for_state(node, 100, "started", "running")
    await node.ask(requests.Command("disarm-ha", "freeze"))
    await wait_for_state(node, 100, "freeze", "running")
    assert await run_task(node, guests.EndGuest(100, "stop")) == ("qmstop", "OK")
    await node.ask(requests.Command("arm-ha"))
    await wait_for_state(node, 100, "stopped", "stopped")


async def test_invalid_requests_are_refused_and_change_nothing(node) -> None:
    for vmid in ("100", "101"):
        await node.ask(requests.ChangeResource(vmid, "add", {"state": "disabled"}))
    await node.ask(
        requests.ChangeRule("near", "add", "resource-affinity", {"resources": "100,101", "affinity": "positive"})
    )
    before = await node.ask(requests.Rules()), await node.ask(requests.Resources())
    apart = {"resources": "vm:100,vm:101", "affinity": "negative"}
    for request, error, words in (
        (requests.ChangeRule("far", "add", "resource-affinity", apart), InvalidInput, "anti-affinity"),
        (
            requests.ChangeRule("on", "add", "node-affinity", {"resources": "100", "nodes": "nowhere"}),
            InvalidInput,
            "nowhere",
        ),
        (
            requests.ChangeRule("on", "add", "node-affinity", {"resources": "102", "nodes": "alpha"}),
            InvalidInput,
            "102",
        ),
        (requests.ChangeResource("100", "add"), Conflict, "already defined"),
        (requests.ChangeResource("102", "add"), NotFound, "does not exist"),
        (requests.ChangeResource("100", "change", {"comment": "a\nvm: 5"}), InvalidInput, "one line"),
        (requests.ChangeResource("100", "change", {"after": "100:80"}), InvalidInput, "itself"),
        (requests.ChangeResource("100", "change", {"state": "started"}, digest="0" * 40), Changed, "modified"),
        (requests.Command("node-is-off", "alpha"), Conflict, "No failover is waiting"),
    ):
        with pytest.raises(error) as raised:
            await node.ask(request)
        assert words in f"{raised.value.message} {raised.value.fields}"
    assert (await node.ask(requests.Rules()), await node.ask(requests.Resources())) == before
    await node.ask(requests.ChangeResource("100", "remove"))
    assert (await node.ask(requests.Rules()))["rows"] == []


@pytest.mark.slow
async def test_a_real_fence_agent_runs_and_its_password_stays_hidden(node, tmp_path: Path) -> None:
    power = tmp_path / "power"
    power.write_text("on")
    await node.ask(
        requests.ChangeFenceDevice("alpha", "fence_dummy", Secret(f"status_file = {power}\r\n"), Secret("hush"))
    )
    assert await node.ask(requests.TryFenceDevice("alpha")) == "on"
    await node.ask(requests.ChangeFenceDevice("alpha", "fence_dummy", Secret(f"status_file={power}")))
    assert "hush" not in str(await node.ask(requests.FenceDevices()))
    assert b"password hush" in (await node.ask(StoreRead("priv/fence.cfg")))["data"]
    device = devices(node.daemon.local_store.tree.read("priv/fence.cfg"))["alpha"]
    await node.daemon.availability.driver.fence_agents.power_off(device)
    assert power.read_text() == "off" and await node.ask(requests.TryFenceDevice("alpha")) == "off"
    await node.ask(requests.ChangeFenceDevice("alpha", "fence_ipmilan"))
    with pytest.raises(TaskFailed, match="fence_ipmilan failed: .*address"):
        await node.ask(requests.TryFenceDevice("alpha"))


async def test_deleting_the_group_of_a_resource_is_accepted(node) -> None:
    await node.ask(requests.ChangeResource("100", "add", {"state": "disabled", "comment": "web"}))
    await node.ask(requests.ChangeResource("100", "change", delete=["comment", "group"]))
    assert (await node.ask(StoreRead("ha/resources.cfg")))["data"] == b"vm: 100\n\tstate disabled\n"
    with pytest.raises(NotFound, match="no such ha group"):
        await node.ask(requests.ChangeResource("100", "change", {"group": "web"}))


async def test_a_stop_command_in_the_queue_leaves_the_guest_stopped(node) -> None:
    await node.ask(requests.ChangeResource("100", "add"))
    await wait_for_state(node, 100, "started", "running")
    await node.write("ha/crm_commands", "stop vm:100 0\n")
    await wait_for_state(node, 100, "stopped", "stopped")
    assert (await node.ask(requests.Resources()))["rows"][0]["state"] == "stopped"


async def test_a_start_cancels_a_stop_command_that_is_still_queued(node, monkeypatch) -> None:
    await node.ask(requests.ChangeResource("100", "add"))
    await wait_for_state(node, 100, "started", "running")
    monkeypatch.setattr(MasterRole, "step", lambda _self, _observed: [])  # no master reads the queue meanwhile
    await node.ask(requests.Command("stop", "100"))
    await node.ask(requests.Command("retry", "100"))
    await node.ask(requests.ChangeResource("100", "change", {"state": "started"}))
    assert (await node.ask(StoreRead("ha/crm_commands")))["data"] == b"retry vm:100\n"
