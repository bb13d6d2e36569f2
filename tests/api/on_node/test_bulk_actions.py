"""Bulk actions on one node. tests/scenarios/test_bulk_actions.py covers several nodes."""

import asyncio

import pytest

from cluster.hypervisor.base import Run
from tests.api.on_node.conftest import NODE
from tests.security.populated import populated
from tests.waiting import until

BULK = "/cluster/bulk-action/guest"


async def create(site, vmid, **settings):
    await site.api("POST", f"{NODE}/qemu", vmid=vmid, **settings)


def started(site, kind):
    """The guests of these tasks, oldest first."""
    return [int(each.id) for each in reversed(site.daemon.tasks.list(500)) if each.type == kind]


async def test_guests_start_in_order_and_shut_down_in_reverse(site):
    await create(site, 100)
    await create(site, 101, startup="order=2")
    await create(site, 102, startup="order=1")
    await create(site, 103, template=1)
    assert ":bulk-start::" in await site.api("POST", f"{BULK}/start")
    assert started(site, "qmstart") == [102, 101, 100]
    await site.api("POST", f"{BULK}/shutdown")
    assert started(site, "qmshutdown") == [100, 101, 102]
    assert await site.failure("POST", f"{BULK}/shutdown", vms=100) == "WARNINGS: 1"
    assert "Skipping VM 100, not running." in site.log()
    assert await site.failure("POST", f"{BULK}/start", vms=999) == "WARNINGS: 1"


async def test_a_paused_vm_is_resumed_by_a_start_and_stopped_only_on_request(site):
    await create(site, 100, start=1)
    running = site.daemon.hypervisor.running
    await site.api("POST", f"{BULK}/suspend")
    assert await site.failure("POST", f"{BULK}/shutdown") == "WARNINGS: 1" and await running() == {100: Run.PAUSED}
    await site.api("POST", f"{BULK}/start")
    assert await running() == {100: Run.RUNNING}
    await site.api("POST", f"{BULK}/suspend")
    await site.api("POST", f"{BULK}/shutdown", **{"force-stop": 1})
    assert not await running()


async def test_a_guest_that_ignores_the_shutdown_is_stopped_unless_that_is_refused(site):
    await create(site, 100, start=1, startup="down=1")
    site.daemon.hypervisor._listens = False
    assert await site.failure("POST", f"{BULK}/shutdown", **{"force-stop": 0}) == "Some guests failed to shutdown 100"
    await site.api("POST", f"{BULK}/shutdown", timeout=9999)
    assert not await site.daemon.hypervisor.running()


async def test_vms_are_hibernated_to_the_named_storage(site):
    await create(site, 100, start=1)
    assert "required by statestorage" in await site.failure("POST", f"{BULK}/suspend", statestorage="local")
    await site.api("POST", f"{BULK}/suspend", statestorage="local", **{"to-disk": 1})
    assert site.values(100)["vmstate"].startswith("local:")


@pytest.mark.parametrize(("option", "given", "at_once"), [("", {}, 4), ("3", {}, 3), ("3", {"maxworkers": 2}, 2)])
async def test_the_number_of_workers_is_limited(site, monkeypatch, option, given, at_once):
    await site.node.write("datacenter.cfg", f"max_workers: {option}\n" if option else "")
    for vmid in range(100, 105):
        await site.node.write(f"nodes/alpha/qemu-server/{vmid}.conf", "memory: 16\n")
    release, waiting, start = asyncio.Event(), [], site.daemon.hypervisor.start

    async def held(guest_id, *args, **options):
        waiting.append(guest_id)
        await release.wait()
        await start(guest_id, *args, **options)

    monkeypatch.setattr(site.daemon.hypervisor, "start", held)
    site.upid = (await site.call("root@pam", "POST", f"{BULK}/start", given)).json()["data"]
    await until(lambda: len(waiting) >= at_once)
    assert site.log().count("Starting VM") == at_once
    release.set()
    assert (await site.daemon.tasks.wait(site.upid, 100)).status == "OK" and len(waiting) == 5


async def test_a_restricted_user_affects_only_permitted_guests(site):
    await create(site, 100)
    await create(site, 101)
    await site.grant("joe@pve", {"/vms/100": "PVEVMUser"})
    await site.grant("ann@pve", {"/": "PVEVMUser", "/vms/100": "NoAccess"})
    assert "(/, VM.PowerMgmt)" in await site.failure("POST", f"{BULK}/start", user="joe@pve")
    assert "(/vms/101, VM.PowerMgmt)" in await site.failure("POST", f"{BULK}/start", user="joe@pve", vms=101)
    assert "VM.Config.Disk" in await site.failure("POST", f"{BULK}/suspend", user="joe@pve", vms=100, **{"to-disk": 1})
    assert await site.failure("POST", f"{BULK}/start", user="ann@pve") == "Some guests failed to start: 100"
    assert list(await site.daemon.hypervisor.running()) == [101]
    assert await site.failure("POST", f"{BULK}/start", user="joe@pve", vms=100) == "OK"


async def test_an_ha_guest_is_included_only_by_name_and_then_goes_through_ha(site):
    await create(site, 100)
    await site.api("POST", "/cluster/ha/resources", sid="vm:100", state="stopped")
    site.upid = await site.api("POST", f"{BULK}/start")
    assert "Skipping VM 100, managed by HA." in site.log()
    await site.call("root@pam", "POST", f"{BULK}/start", {"vms": 100})
    await until(lambda: "state stopped" not in site.text("ha/resources.cfg"))


@pytest.mark.slow
async def test_a_container_is_started_and_shut_down_but_not_suspended(tmp_path, settings):
    async with populated(tmp_path, settings) as site:
        running = site.daemon.guests.containers.host.running
        await site.as_root("POST", f"{BULK}/start", {"vms": "101", "timeout": "5"})
        await site.as_root("POST", f"{BULK}/suspend", {"vms": "101"}, warnings=True)
        assert await running() == {101: Run.RUNNING}
        await site.as_root("POST", f"{BULK}/shutdown", {"vms": "101"})
        assert not await running()
