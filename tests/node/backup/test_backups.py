"""Backups as a node makes, prunes, restores and drills them. Real guests: `tests/scenarios/test_real_backups.py`."""

from __future__ import annotations

import io
import tarfile
from pathlib import Path

import pytest

from cluster.control import backup_requests as ask
from cluster.control import guest_requests as guests
from cluster.control.container_requests import CreateContainer
from cluster.control.storage_requests import StorageAdd, StorageShow, VolumeChange, VolumeRemove
from cluster.errors import Conflict, Forbidden, InvalidInput, NotFound
from cluster.hypervisor.base import Run
from cluster.node.daemon import Daemon, Options
from tests.node.alone import Alone
from tests.node.backup.office import ROOT, Office
from tests.node.backup.office import office as office
from tests.waiting import until

pytestmark = pytest.mark.timeout(300)

ALICE = "alice@pve"


def foreign_container(office: Office, settings: str, **files: bytes) -> str:
    """As Proxmox VE writes one."""
    name = "vzdump-lxc-300-2024_01_31-21_00_00.tar.gz"
    (office.local / "dump").mkdir(exist_ok=True)
    with tarfile.open(office.local / "dump" / name, "w:gz") as tar:
        for path, data in {"etc/vzdump/pct.conf": settings.encode(), **files}.items():
            member = tarfile.TarInfo(f"./{path}")
            member.size = len(data)
            tar.addfile(member, io.BytesIO(data))
    return f"local:backup/{name}"


async def test_pruning_follows_each_backup_and_spares_what_is_protected(office: Office) -> None:
    kept = await office.back_up(protected="1", notes_template="{{guestname}} on {{node}}\\nsecond line")
    older, newer = await office.back_up(), await office.back_up()
    planned = await office.ask(ask.PlanPruning("local", "keep-last=1"))
    assert {each["volid"]: each["mark"] for each in planned} == {kept: "protected", older: "remove", newer: "keep"}
    assert "limit of 2" in await office.failure(ask.BackUp({"vmid": "100", "remove": "0", "maxfiles": "2"}))
    newest = await office.back_up(prune_backups="keep-last=1")
    assert [(each["volid"], each.get("notes")) for each in await office.backups()] == [
        (kept, "web on alpha"),
        (newest, None),
    ]
    assert len([*(office.local / "dump").glob("*.log")]) == 2
    await office.done(VolumeRemove(ROOT, "local", newest.partition(":")[2]))
    assert office.daemon.backups.records.of(100).good.volid == kept


async def test_a_backup_that_cannot_be_protected_fails_and_prunes_nothing(office: Office, tmp_path: Path) -> None:
    older = await office.back_up()
    hook = tmp_path / "hook"
    hook.write_text('#!/bin/sh\n[ "$1" != backup-start ] || ln -s missing/file "$TARGET.protected"\n')
    hook.chmod(0o755)
    values = {"vmid": "100", "protected": "1", "prune-backups": "keep-last=1", "script": str(hook)}
    assert "could not be protected" in await office.failure(ask.BackUp(values))
    assert older in [each["volid"] for each in await office.backups()]


async def test_a_guest_that_fails_is_told_and_costs_no_other_its_backup(office: Office) -> None:
    await office.machine(101)
    office.image(100).unlink()
    told = await office.failure(ask.BackUp({"vmid": "100,101,102"}))
    assert "VM 100 failed" in told and "VM 102 failed" in told and "101" not in told
    failed, good = await office.ask(ask.BackupRecords())
    assert "does not exist" in failed["failure"]["reason"] and "good" in good and "lock" not in office.values(100)


async def test_a_running_machine_is_frozen_for_a_moment_or_restarted_and_a_hook_hears_it(
    office: Office, tmp_path: Path
) -> None:
    await office.machine(101, start=True, agent="1")
    await office.back_up(101)
    hypervisor = office.daemon.guests.hypervisor
    assert [what for what, _ in hypervisor.told(101)] == ["freeze", "begin backup", "thaw", "end backup"]
    (hook := tmp_path / "hook").write_text(f'#!/bin/sh\necho "$1" >>{tmp_path}/phases\n')
    hook.chmod(0o755)
    await office.back_up(101, mode="stop", script=str(hook))
    assert [what for what, _ in hypervisor.told(101)] == ["begin backup", "end backup"]
    assert await hypervisor.running() == {101: Run.RUNNING}
    phases = "job-init job-start backup-start pre-stop pre-restart post-restart backup-end log-end job-end"
    assert (tmp_path / "phases").read_text().split() == phases.split()
    await office.done(guests.SuspendGuest(101, True))
    await office.back_up(101)
    assert office.values(101)["lock"] == "suspended"


async def test_a_machine_that_a_killed_daemon_left_shut_down_and_locked_runs_again(office: Office) -> None:
    note = "unfinished-backup: saving\nunfinished-archive: local\nunfinished-run: running\n"
    await office.node.write("nodes/alpha/qemu-server/101.conf", f"lock: backup\n[special:unfinished]\n{note}")
    await office.daemon.guests.recovery.look()
    await until(lambda: office.daemon.backups.records.of(101).failure)
    assert 101 in await office.daemon.guests.hypervisor.running() and "lock" not in office.values(101)


async def test_a_restored_machine_is_as_it_was_under_a_new_id_or_in_its_own_place(office: Office) -> None:
    await office.done(guests.ChangeGuest(100, {"scsi1": "local:0.001,backup=0"}, background=True))
    await office.node.write("firewall/100.fw", "[OPTIONS]\nenable: 1\n")
    volume, before = await office.back_up(), dict(office.values(100))
    assert await office.outcome(ask.RestoreBackup(volume, "qemu", 200, unique=True)) == "WARNINGS: 1"
    copy = office.values(200)
    assert office.holds(200, 1) and "scsi1" not in copy and copy["net0"] != before["net0"]
    assert office.daemon.local_store.tree.read("firewall/200.fw") == b"[OPTIONS]\nenable: 1\n"
    office.write(100, 2)
    with pytest.raises(Conflict, match="already exists"):
        await office.ask(ask.RestoreBackup(volume, "qemu", 100))
    await office.done(ask.RestoreBackup(volume, "qemu", 100, force=True, start=True))
    assert office.holds(100, 1) and all(office.values(100)[key] == before[key] for key in ("scsi1", "net0", "smbios1"))
    assert len([*office.image(100).parent.iterdir()]) == 2
    with pytest.raises(Conflict, match="is running"):
        await office.ask(ask.RestoreBackup(volume, "qemu", 100, force=True))


@pytest.mark.parametrize("change", [{"set": {}, "delete": ("sata1",)}, {"set": {"sata1": "local:0.001"}}])
async def test_a_backup_in_stop_mode_saves_a_disk_whose_change_is_pending(office: Office, change: dict) -> None:
    await office.machine(101, start=True, sata1="local:0.001")
    await office.ask(guests.ChangeGuest(101, **change))
    before = office.daemon.guests.files.here(101).config
    assert before.pending
    volume = await office.back_up(101, mode="stop")
    assert (office.local / "dump" / volume.rpartition("/")[2] / "sata1.0.qcow2").exists()
    after = office.daemon.guests.files.here(101).config
    assert (after.main["sata1"], after.pending) == (before.main["sata1"], before.pending)


async def test_a_restore_that_fails_leaves_what_was_there(office: Office) -> None:
    volume, before = await office.back_up(), dict(office.values(100))
    layer = office.local / "dump" / volume.rpartition("/")[2] / "scsi0.0.qcow2"
    layer.with_name("manifest.json").unlink()  # it would reveal the damage before the restore
    layer.with_name("manifest.json").write_text("{}")
    layer.chmod(0o600)
    with layer.open("r+b") as file:
        file.seek(40)  # where its first table lies
        file.write(b"\xff" * 8)
    office.write(100, 2)
    assert "qemu-img" in await office.outcome(ask.RestoreBackup(volume, "qemu", 100, force=True))
    assert "qemu-img" in await office.outcome(ask.RestoreBackup(volume, "qemu", 200))
    assert office.values(100) == before and office.holds(100, 2) and [*office.daemon.guests.files.ids()] == [100]
    assert [*(office.local / "images").glob("*/*")] == [office.image(100)]
    assert "qemu-img" in await office.outcome(ask.RunRestoreTest(100))
    assert office.daemon.backups.records.of(100).drill.outcome == "failed"


async def test_one_disk_comes_back_beside_the_one_that_is_there_or_in_its_place(office: Office) -> None:
    volume = await office.back_up()
    office.write(100, 2)
    await office.done(ask.RestoreDisk(100, volume, "scsi0"))
    assert office.holds(100, 2) and office.holds(100, 1, "unused0")
    await office.done(ask.RestoreDisk(100, volume, "scsi0", replace=True))
    assert office.holds(100, 1) and office.holds(100, 2, "unused1")
    with pytest.raises(InvalidInput, match="no disk scsi7"):
        await office.ask(ask.RestoreDisk(100, volume, "scsi7"))


async def test_a_drill_leaves_its_picture_and_nothing_else(office: Office) -> None:
    with pytest.raises(NotFound, match="Guest 100 has no backup yet"):
        await office.ask(ask.RunRestoreTest(100))
    volume = await office.back_up()
    await office.done(ask.RunRestoreTest(100))
    assert (await office.ask(ask.BackupRecords()))[0]["proof"]["volid"] == volume
    assert (await office.ask(ask.RestoreTestScreenshot(100)))["picture"].startswith(b"\x89PNG")
    assert not await office.daemon.guests.hypervisor.running() and not (office.local / "images/99").exists()


async def test_a_backup_gives_nobody_what_only_root_may_set(office: Office) -> None:
    settings = "hostname: db\nrootfs: local-lvm:vm-300-disk-0,size=16M\nmp0: /etc,mp=/host\nunprivileged: 1\n"
    volume = foreign_container(
        office, f"{settings}features: fuse=1\nlxc.hook.pre-start: /bin/true\n", **{"etc/motd": b"hi"}
    )
    await office.grant(ALICE, {"/vms/300": "PVEVMAdmin", "/storage/local": "PVEDatastoreUser"})
    assert await office.outcome(ask.RestoreBackup(volume, "lxc", 300, user=ALICE)) == "WARNINGS: 4"
    config = office.daemon.guests.files.here(300).config
    assert sorted(config.main) == ["hostname", "rootfs", "unprivileged"] and not config.raw
    assert (await office.ask(ask.BackupFileChunk(volume, "/etc/motd", user=ALICE)))["data"] == b"hi"
    assert await office.outcome(ask.RestoreBackup(volume, "lxc", 301)) == "WARNINGS: 1"
    assert "mp0 is not in the backup" in office.log()
    assert office.values(301)["mp0"] == "/etc,mp=/host"
    others = await office.back_up()
    for request in (
        ask.RestoreBackup(volume, "lxc", 302, user=ALICE), ask.BackUp({"vmid": "100"}, ALICE),
        ask.BackUp({"vmid": "300", "script": "/bin/true"}, ALICE), ask.BackupFiles(others, user=ALICE),
        ask.BackupSettings(f"{office.local}/dump/{volume.rpartition('/')[2]}", ALICE), ask.Prune("local", user=ALICE),
        ask.RestoreBackup(volume, "lxc", 300, {"mp1": "/etc,mp=/all"}, force=True, user=ALICE),
    ):  # fmt: skip
        with pytest.raises(Forbidden):
            await office.ask(request)


async def test_what_is_no_backup_of_ours_is_refused_by_a_sentence(office: Office) -> None:
    volume = await office.back_up()
    (office.local / "dump/vzdump-qemu-7000-2024_01_31-21_00_00.vma.zst").write_bytes(b"VMA\0")
    with pytest.raises(InvalidInput, match="truncated or damaged"):
        await office.ask(ask.RestoreBackup("local:backup/vzdump-qemu-7000-2024_01_31-21_00_00.vma.zst", "qemu", 200))
    with pytest.raises(Conflict, match="Use qmrestore"):
        await office.ask(ask.RestoreBackup(volume, "lxc", 200))
    with pytest.raises(InvalidInput, match="not a backup"):
        await office.ask(ask.RestoreBackup("local:100/vm-100-disk-0.qcow2", "qemu", 200))


@pytest.mark.slow
async def test_restic_keeps_backups_with_a_password_that_only_priv_has(office: Office, tmp_path: Path) -> None:
    settings = {"path": str(tmp_path / "way"), "content": "backup", "restic-repository": str(tmp_path / "repository")}
    await office.ask(StorageAdd(ROOT, "vault", "dir", settings | {"password": "open sesame"}))
    assert "password" not in await office.ask(StorageShow(ROOT, "vault"))
    await until(lambda: office.daemon.storages.room("vault"))
    volume = await office.back_up(storage="vault")
    await office.ask(VolumeChange(ROOT, "vault", volume.partition(":")[2], "before, after"))
    assert [(each["volid"], each["notes"]) for each in await office.backups("vault")] == [(volume, "before, after")]
    await office.done(ask.RestoreBackup(volume, "qemu", 200))
    assert office.holds(200, 1) and not [*(tmp_path / "way/dump").rglob("*.qcow2")]
    await office.done(VolumeRemove(ROOT, "vault", volume.partition(":")[2]))
    assert not [*(tmp_path / "repository/snapshots").iterdir()]


async def test_a_simulated_cluster_has_backups_drills_and_files(tmp_path: Path) -> None:
    (folder := tmp_path / "alpha").mkdir(mode=0o750)
    daemon = Daemon(Options("alpha", folder, "127.0.0.1", engine="simulated", simulated_nodes=1))
    await daemon.start()
    try:
        office = Office(Alone(daemon))
        await until(lambda: daemon.local_store.replica.writable)
        await office.done(guests.CreateGuest({"name": "web", "scsi0": "local:8"}, 900, True))
        await daemon.volumes.work("local", "take", source="", content="vztmpl", file="any.tar.zst", size=1)
        await office.done(CreateContainer("local:vztmpl/any.tar.zst", {"hostname": "db"}, 901, start=True))
        for guest_id, kind, file in ((900, "qemu", "/scsi0/1/etc/hostname"), (901, "lxc", "/etc/hostname")):
            volume = await office.back_up(guest_id)
            await office.done(ask.RunRestoreTest(guest_id))
            await office.done(ask.RestoreBackup(volume, kind, guest_id + 10, live=True))
            assert (await office.ask(ask.BackupFileChunk(volume, file)))["data"] in (b"web\n", b"db\n")
        assert [each["proof"]["outcome"] for each in await office.ask(ask.BackupRecords()) if "proof" in each] == [
            "answered"
        ] * 2
    finally:
        await daemon.stop()
