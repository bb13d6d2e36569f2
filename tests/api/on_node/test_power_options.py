"""The options of starting and stopping guests."""

from __future__ import annotations

import asyncio

import pytest

from cluster.hypervisor.simulated import SimulatedHypervisor
from tests.api.on_node.conftest import NODE, RealNode


@pytest.mark.parametrize(("kind", "folder"), [("qemu", "qemu-server"), ("lxc", "lxc")])
async def test_a_stop_overrules_the_shutdowns_that_the_user_may_abort(
    site: RealNode, monkeypatch: pytest.MonkeyPatch, kind: str, folder: str
) -> None:
    status, tasks = f"{NODE}/{kind}/100/status", site.daemon.tasks
    monkeypatch.setattr(SimulatedHypervisor, "shut_down", lambda *_: asyncio.Event().wait())
    await site.add_vm_admin("bob@pve")
    await site.node.write(f"nodes/alpha/{folder}/100.conf", "memory: 64\n")
    await site.api("POST", f"{status}/start")
    own, other = [
        (await site.call(user, "POST", f"{status}/shutdown", {})).json()["data"] for user in ("bob@pve", "root@pam")
    ]
    await site.api("POST", f"{status}/stop")
    await site.api("POST", f"{status}/start")
    assert tasks.status(own).end_time_s is None
    assert await site.failure("POST", f"{status}/stop", user="bob@pve", **{"overrule-shutdown": 1}) == "OK"
    assert (await tasks.wait(own, 30)).status == "stopped" and tasks.status(other).end_time_s is None


@pytest.mark.parametrize(("action", "method"), [("startall", "power_on"), ("stopall", "soft_off")])
async def test_max_workers_overlaps_guests_of_the_same_order(
    site: RealNode, monkeypatch: pytest.MonkeyPatch, action: str, method: str
) -> None:
    active, seen = set[int](), []

    async def work(_task: object, guest_id: int, *_more: object) -> None:
        active.add(guest_id)
        seen.append(set(active))
        await asyncio.sleep(0)  # lets the other workers run
        active.remove(guest_id)

    for guest_id, order in enumerate((1, 2, 2, 2), 100):
        await site.api(
            "POST",
            f"{NODE}/qemu",
            vmid=guest_id,
            memory=64,
            onboot=1,
            startup=f"order={order}",
            start=int(action == "stopall"),
        )
    monkeypatch.setattr(site.daemon.guests.power, method, work)
    await site.api("POST", f"{NODE}/{action}", **{"max-workers": 2})
    await site.api("POST", f"{NODE}/{action}")
    assert max(map(len, seen[:4])) == 2 and list(map(len, seen[4:])) == [1] * 4
    assert all(each == {100} for each in seen if 100 in each)


async def test_the_debug_option_overrides_the_setting_for_one_start(site: RealNode) -> None:
    for stored, given, is_logged in ((0, {}, False), (0, {"debug": 1}, True), (1, {}, True), (1, {"debug": 0}, False)):
        await site.node.write("nodes/alpha/lxc/100.conf", f"debug: {stored}\n")
        assert await site.failure("POST", f"{NODE}/lxc/100/status/start", **given) == "OK"
        assert ("DEBUG" in str(site.daemon.tasks.log(site.upid))) == is_logged
        assert site.daemon.guests.files.settings(100)["debug"] == str(stored)
        await site.api("POST", f"{NODE}/lxc/100/status/stop")


async def test_an_ha_start_refuses_another_machine_version(site: RealNode) -> None:
    await site.api("POST", f"{NODE}/qemu", vmid=100, memory=64)
    await site.api("POST", "/cluster/ha/resources", sid="vm:100", state="stopped")
    response = await site.call("root@pam", "POST", f"{NODE}/qemu/100/status/start", {"machine": "pc-i440fx-6.2"})
    assert b"starts it from its config" in response.content


@pytest.mark.parametrize("vms", ["", ","])
async def test_an_empty_selection_does_not_stop_every_guest(site: RealNode, vms: str) -> None:
    response = await site.call("root@pam", "POST", f"{NODE}/stopall", {"vms": vms})
    assert response.status_code == 400 and "vms" in response.json()["errors"]
