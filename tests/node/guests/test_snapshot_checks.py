"""A snapshot operation checks every disk before it changes any, and leaves no volume behind."""

from __future__ import annotations

import pytest

from cluster.guests.config import parse
from tests.node.guests.office import Office

USER = "root@pam"
FIRST, SECOND = "100/vm-100-disk-0.qcow2", "100/vm-100-disk-1.qcow2"


@pytest.fixture
async def two_disks(office: Office) -> Office:
    """A running VM with two disks and the snapshot `before`."""
    await office.volumes.work("local", "allocate", guest=100, size=1 << 30, format="qcow2")
    await office.files.change(100, lambda config: config.main.update(scsi1=f"local:{SECOND},size=1G"), USER)
    office.snapshots.take(100, "before", USER)
    assert await office.tasks.outcome() == "OK"
    office.power.start(100, USER)
    assert await office.tasks.outcome() == "OK"
    return office


async def lose_volume(office: Office) -> None:
    await office.volumes.work("local", "free", name=SECOND)


async def lose_snapshot(office: Office) -> None:
    await office.volumes.work("local", "snapshot", name=SECOND, act="delete", snapshot="before")


@pytest.mark.parametrize("operation", ["roll_back", "delete"])
@pytest.mark.parametrize("damage", [lose_volume, lose_snapshot])
async def test_a_damaged_second_disk_refuses_the_operation_before_anything_changes(two_disks, damage, operation):
    await damage(two_disks)
    digest = two_disks.files.here(100).digest
    getattr(two_disks.snapshots, operation)(100, "before", USER)
    assert SECOND in await two_disks.tasks.outcome()
    assert two_disks.files.here(100).digest == digest
    assert 100 in await two_disks.hypervisor.running()
    assert two_disks.volumes.storages["local"].snapshots[FIRST] == ["before"]


async def test_a_forced_delete_skips_a_missing_disk(two_disks):
    await two_disks.files.change(100, lambda config: config.main.pop("scsi1"), USER)
    await lose_volume(two_disks)
    two_disks.snapshots.delete(100, "before", USER, force=True)
    assert await two_disks.tasks.outcome() == "OK"
    config = two_disks.files.here(100).config
    assert not config.snapshots and not {"lock", "unused0"} & config.main.keys()


async def test_a_snapshot_left_in_an_image_is_neither_reused_nor_deleted(two_disks):
    await two_disks.volumes.work("local", "snapshot", name=SECOND, act="create", snapshot="old")
    two_disks.snapshots.take(100, "old", USER)
    assert "already contains a snapshot 'old'" in await two_disks.tasks.outcome()
    assert two_disks.volumes.storages["local"].snapshots == {FIRST: ["before"], SECOND: ["before", "old"]}


async def test_the_disk_of_another_guest_is_never_part_of_a_snapshot_operation(two_disks):
    other = await two_disks.volumes.work("local", "allocate", guest=101, size=1 << 30, format="qcow2")
    await two_disks.volumes.work("local", "snapshot", name=other, act="create", snapshot="before")
    await two_disks.files.create(101, parse(f"unused0: local:{other}\n".encode()), USER)

    def attach(config):
        config.main["scsi2"] = config.snapshots["before"]["scsi2"] = f"local:{other}"

    await two_disks.files.change(100, attach, USER)
    for operation, name in (("take", "after"), ("roll_back", "before")):
        getattr(two_disks.snapshots, operation)(100, name, USER)
        assert "belongs to guest 101" in await two_disks.tasks.outcome()
        assert "lock" not in two_disks.files.here(100).config.main
    two_disks.snapshots.delete(100, "before", USER)
    assert await two_disks.tasks.outcome() == "OK"
    assert two_disks.volumes.storages["local"].snapshots[other] == ["before"]


async def test_a_volume_becomes_an_unused_disk_when_its_last_snapshot_is_deleted(two_disks):
    two_disks.snapshots.take(100, "after", USER)
    assert await two_disks.tasks.outcome() == "OK"
    await two_disks.files.change(100, lambda config: config.main.pop("scsi1"), USER)
    for name, unused in (("before", None), ("after", f"local:{SECOND}")):
        two_disks.snapshots.delete(100, name, USER)
        assert await two_disks.tasks.outcome() == "OK"
        assert two_disks.files.here(100).config.main.get("unused0") == unused


@pytest.mark.parametrize("format", ["raw", "qcow2"])
@pytest.mark.parametrize("key", ["efidisk0", "tpmstate0"])
async def test_a_rollback_restores_the_efi_disk_and_the_tpm_state(office, key, format):
    name = await office.volumes.work("local", "allocate", guest=100, size=4096, format=format)
    await office.files.change(100, lambda config: config.main.update({key: f"local:{name}"}), USER)
    await office.volumes.work("local", "fill", name=name, data="dGhlbg==")
    office.snapshots.take(100, "before", USER)
    assert await office.tasks.outcome() == "OK"
    await office.volumes.work("local", "fill", name=name, data="bXVjaCBsYXRlcg==")
    office.snapshots.roll_back(100, "before", USER)
    assert await office.tasks.outcome() == "OK"
    assert await office.volumes.work("local", "dump", name=name) == "dGhlbg=="
    assert "-state-" not in str(office.files.here(100).config.main)
    office.snapshots.delete(100, "before", USER)
    assert await office.tasks.outcome() == "OK"
    assert await office.volumes.names() == [FIRST, name]
