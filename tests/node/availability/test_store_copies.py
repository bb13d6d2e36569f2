"""A copy of a cluster's store does not show where the guests run now, so HA must not start them on its own."""

from pathlib import Path
from unittest.mock import AsyncMock

import pytest

from cluster.availability import resources, status
from cluster.availability.files import COMMANDS
from cluster.availability.status import AgentStatus, Disarm, Fence, Status
from cluster.availability.store_copies import disarmed, may_conflict
from cluster.control.availability_requests import ChangeResource, Command
from cluster.control.guest_requests import CreateGuest
from cluster.control.job_requests import Rescue
from cluster.control.membership_requests import LeaveCluster, RemoveNode
from cluster.control.storage_requests import StorageAdd, StorageChange
from cluster.control.store_requests import StoreExchange, StoreExport, StoreImport
from cluster.node.guests.lifecycle.deleted import KEPT_S
from tests.node.aging import let_pass
from tests.node.ceph.guests import run
from tests.node.ceph.rig import cluster
from tests.waiting import until

SID = "vm:100"


async def leave_by_force(rig, monkeypatch):
    for name in ("beta", "gamma"):  # cut off, so they release nothing
        monkeypatch.setattr(rig[name].availability.driver, "leave", AsyncMock())
        await rig.stop(name)
    monkeypatch.setattr(rig["alpha"].host, "answering_nodes", AsyncMock(return_value={}))  # the rig has no web server
    await run(rig, LeaveCluster(force=True))


async def import_an_export(rig, monkeypatch, request=StoreImport):
    exported = Path((await rig.ask(StoreExport()))["file"]).read_bytes()
    await run(rig, LeaveCluster())
    Path((await rig.ask(StoreExchange()))["folder"], "copy.db").write_bytes(exported)
    await rig.ask(request(name="copy.db", force=True))


async def import_a_standalone_export(rig, monkeypatch):
    """The node may have been in a cluster between the export and the import."""
    await run(rig, LeaveCluster())
    exported = Path((await rig.ask(StoreExport()))["file"])
    exported.rename(Path((await rig.ask(StoreExchange()))["folder"], "copy.db"))
    await rig.ask(StoreImport(name="copy.db", force=True))


async def rescue_from_an_export(rig, monkeypatch):
    await import_an_export(rig, monkeypatch, Rescue)


async def leave_after_a_missed_removal(rig, monkeypatch):
    monkeypatch.setattr(rig["alpha"].host, "reported_removed", AsyncMock(return_value=True))
    await run(rig, LeaveCluster())


async def leave_after_a_removal(rig, monkeypatch):
    await until(lambda: rig["beta"].guests.files.kind(101))  # or the removal would find the store changed
    assert await run(rig, RemoveNode("alpha", task=True), "beta") == "OK"
    assert (await run(rig, LeaveCluster())).startswith("WARNINGS")


async def protect(rig, node):
    files = rig["alpha"].ha_files
    assert await run(rig, CreateGuest({"memory": "64"}, 100), node) == "OK"
    await rig.ask(ChangeResource("100", "add"))
    await until(lambda: (agent := files.agent(node)) and agent.watchdog_s and SID in agent.guards)
    await until(lambda: SID in rig[node].availability.driver.local.running)
    return files, rig["alpha"].availability.driver


async def next_round(rig):
    role = rig["alpha"].availability.driver.manager.master_role
    role.outcome = None
    await rig["alpha"].host.store_write_all({"round": str(rig["alpha"].local_store.revision).encode()})
    await until(lambda: role.outcome)
    return role.outcome


@pytest.mark.slow
@pytest.mark.parametrize("copy", [leave_by_force, import_an_export])
async def test_another_nodes_guest_starts_only_after_a_confirmation(made_trio, tmp_path, monkeypatch, copy):
    async with cluster(made_trio, tmp_path, hypervisor="simulated") as rig:
        files, _ = await protect(rig, "beta")
        await copy(rig, monkeypatch)
        monkeypatch.setattr("cluster.availability.master_role.fence_delay_s", lambda *_: 0)
        await rig.ask(Command("arm-ha"))
        await until(lambda: "beta" in files.status.fences)
        assert not (await next_round(rig)).status.fences["beta"].proof  # although the lease has expired
        assert (files.owner(SID), files.status.service_status[SID].state) == ("beta", "fence")

        await rig.ask(Command("node-is-off", "beta"))
        await until(lambda: files.owner(SID) == "alpha")


@pytest.mark.slow
@pytest.mark.parametrize("copy", [leave_by_force, leave_after_a_missed_removal])
async def test_a_guest_that_may_have_failed_over_starts_only_once_ha_is_armed(made_trio, tmp_path, monkeypatch, copy):
    async with cluster(made_trio, tmp_path, hypervisor="simulated") as rig:
        files, driver = await protect(rig, "alpha")
        await copy(rig, monkeypatch)
        assert (await next_round(rig)).status.service_status[SID].state == "freeze"
        await driver._actions.kill(SID)  # as its watchdog would have
        await until(lambda: SID not in driver.local.running and files.agent("alpha").mode == "disarm")

        await rig.ask(Command("arm-ha"))
        await until(lambda: SID in driver.local.running)


@pytest.mark.slow
async def test_an_orderly_leave_keeps_ha_armed(made_trio, tmp_path):
    async with cluster(made_trio, tmp_path, hypervisor="simulated") as rig:
        files, _ = await protect(rig, "beta")
        assert await run(rig, LeaveCluster()) == "OK"
        assert not files.status.disarm


@pytest.mark.slow
async def test_no_guest_starts_at_boot_until_ha_is_armed(made_trio, tmp_path, monkeypatch):
    async with cluster(made_trio, tmp_path, hypervisor="simulated") as rig:
        files, _ = await protect(rig, "beta")
        assert await run(rig, CreateGuest({"memory": "64", "onboot": "1"}, 101)) == "OK"
        await leave_by_force(rig, monkeypatch)
        boot = rig["alpha"].guests.boot
        boot._progress.pending = None  # as after a reboot without quorum
        assert not boot._is_wanted(101)
        await rig.ask(Command("arm-ha"))
        await until(lambda: not files.status.disarm)
        boot._progress.pending = None
        assert boot._is_wanted(101)


@pytest.mark.slow
@pytest.mark.parametrize(
    "copy", [leave_by_force, leave_after_a_removal, rescue_from_an_export, import_a_standalone_export]
)
async def test_a_guest_on_shared_storage_does_not_start_at_boot_without_ha_either(
    made_trio, tmp_path, monkeypatch, copy
):
    async with cluster(made_trio, tmp_path, hypervisor="simulated") as rig:
        node, settings = rig["alpha"], b"onboot: 1\nscsi0: /dev/disk/by-id/san,shared=1\n"
        owner = "beta" if copy is rescue_from_an_export else "alpha"
        await node.host.store_write_all({f"nodes/{owner}/qemu-server/101.conf": settings})
        await copy(rig, monkeypatch)
        node.guests.boot._progress.pending = None  # as after a reboot
        assert node.guests.files.is_here(101) and not node.guests.boot._is_wanted(101)
        assert node.availability.report.summary(0).is_copy
        await rig.ask(Command("arm-ha"))
        await until(lambda: not node.ha_files.status.disarm)
        node.guests.boot._progress.pending = None
        assert node.guests.boot._is_wanted(101)


@pytest.mark.parametrize(
    ("path", "settings", "expected"),
    [
        ("alpha/qemu-server", "onboot: 1\nscsi0: nas:100/vm-100-disk-0.raw", True),
        ("alpha/lxc", "onboot: 1\nrootfs: local:100/vm-100-disk-0.raw\nmp0: nas:100/vm-100-disk-1.raw,mp=/srv", True),
        ("alpha/qemu-server", "onboot: 1\nscsi0: local:100/vm-100-disk-0.raw\nide2: nas:iso/a.iso,media=cdrom", False),
        ("alpha/qemu-server", "unused0: nas:100/vm-100-disk-0.raw", True),
        ("alpha/qemu-server", "lock: create\n[special:unfinished]\nunfinished-images: nas:100/vm-100-disk-0.raw", True),
        ("alpha/deleted-guests", "scsi0: nas:100/vm-100-disk-0.raw", True),
        ("alpha/qemu-server", "scsi0: san:100/vm-100-disk-0.raw", True),
        ("alpha/qemu-server", "scsi0: /dev/disk/by-id/san", True),
        ("alpha/lxc", "rootfs: local:100/vm-100-disk-0.raw\nmp0: /mnt/san/data,mp=/srv", True),
        ("alpha/qemu-server", "[before]\nvmstate: nas:100/vm-100-state-before.raw", True),
        ("alpha/qemu-server", "scsi0: tank:vm-100-disk-0\nide2: none,media=cdrom\nide3: cdrom\nide0: none", False),
        ("alpha/qemu-server", "onboot: 1\nboot: order=net0\nide2: none,media=cdrom", True),
        ("alpha/qemu-server", "boot: order=net0", False),
        ("beta/qemu-server", "onboot: 1\nscsi0: nas:100/vm-100-disk-0.raw", False),
    ],
)
def test_only_an_own_guest_on_storage_that_may_be_shared_is_a_conflict(path, settings, expected):
    storages = b"nfs: nas\n\tserver nas\n\texport /srv\n\ndir: san\n\tpath /mnt/san\n\nzfspool: tank\n\tpool tank\n"
    files = {"storage.cfg": storages, f"nodes/{path}/100.conf": settings.encode()}
    assert may_conflict(files, "alpha") is expected


@pytest.mark.slow
async def test_undoing_a_join_disarms_ha(made_trio, tmp_path):
    async with cluster(made_trio, tmp_path, hypervisor="simulated") as rig:
        await run(rig, LeaveCluster())
        assert await run(rig, CreateGuest({"memory": "64"}, 100)) == "OK"
        await rig.ask(ChangeResource("100", "add"))
        files, host = rig["alpha"].ha_files, rig["alpha"].host
        await host.restore_store(await host.backup_store(), keep=True)
        assert files.status.disarm and rig["alpha"].availability.report.summary(0).is_copy


@pytest.mark.slow
@pytest.mark.parametrize("storage", ["san", "local"])
async def test_undoing_a_join_protects_a_storage_that_became_shared_since(made_trio, tmp_path, storage):
    async with cluster(made_trio, tmp_path, hypervisor="simulated") as rig:
        host, guests = rig["alpha"].host, rig["alpha"].guests
        await run(rig, LeaveCluster())
        await rig.ask(StorageAdd("root@pam", "san", "dir", {"path": str(tmp_path / "san"), "content": "images"}))
        await until(lambda: rig["alpha"].storages.room("san"))
        assert await run(rig, CreateGuest({"memory": "64", "scsi0": f"{storage}:0.001"}, 100)) == "OK"
        (image,) = tmp_path.rglob("vm-100-disk-0.*")
        await guests.deleted.delete(100, "root@pam")
        backup = await host.backup_store()
        await rig.ask(StorageChange("root@pam", storage, {"shared": "1"}))
        await host.restore_store(backup, keep=True)
        let_pass(guests.ages, KEPT_S)
        guests.deleted.purge_expired()
        await until(lambda: not guests.tasks.is_held(100))
        assert image.exists()


@pytest.mark.slow
async def test_a_forced_leave_ignores_the_archive_of_an_earlier_departure(made_trio, tmp_path, monkeypatch):
    async with cluster(made_trio, tmp_path, hypervisor="simulated") as rig:
        assert await run(rig, CreateGuest({"memory": "128"}, 100)) == "OK"
        await rig["alpha"].host.store_write_all({"priv/removed/alpha/node/qemu-server/100.conf": b"memory: 64\n"})
        await leave_by_force(rig, monkeypatch)
        assert not rig["alpha"].local_store.clustered
        assert rig["alpha"].guests.files.settings(100)["memory"] == "128"


def test_only_quires_own_reports_are_cleared():
    lease = AgentStatus(status.ACTIVE, "active", guards=(SID,), lease_s=12, watchdog_s=4, resets=True)
    files = {
        resources.PATH: b"vm: 100\n",
        COMMANDS: b"arm-ha\n",
        status.PATH: status.render(Status(serial=7, fences={"beta": Fence(1, 0, "watchdog")})),
        status.agent_path("alpha"): status.render(lease),
        status.agent_path("beta"): status.render(lease),
        status.agent_path("proxmox"): b'{"state":"active","mode":"active","results":{}}',
        status.agent_path("damaged"): b"{",
    }
    changed = disarmed(files, "alpha")
    assert changed.keys() == {status.PATH, COMMANDS, status.agent_path("beta")} and not changed[COMMANDS]
    assert status.read(changed[status.PATH], Status) == Status(serial=7, disarm=Disarm("freeze"), is_copy=True)
    assert status.read(changed[status.agent_path("beta")], AgentStatus) == status.NO_REPORT
