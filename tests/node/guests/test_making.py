"""Guests are made whole or not at all, cloned, and deleted with what is theirs alone."""

from __future__ import annotations

import asyncio

import pytest

from cluster.errors import Conflict, InvalidInput
from cluster.guests.config import parse
from cluster.node.guests.runtime.capacity import Room
from tests.node.guests.office import Office

ASKED = {"name": "db", "memory": "256", "scsi0": "local:8,discard=on", "net0": "virtio,bridge=vmbr0"}


async def test_a_guest_is_made_with_its_disk_and_started(office: Office) -> None:
    _, guest_id = await office.provisioning.create(ASKED, "root@pam", start=True)
    assert guest_id == 101
    assert office.files.here(101).config.main["lock"] == "create"
    assert await office.tasks.outcome() == "OK"
    values = office.files.here(101).config.main
    assert values["scsi0"] == "local:101/vm-101-disk-0.qcow2,discard=on,size=8G"
    assert values["boot"] == "order=scsi0;net0" and "lock" not in values
    assert 101 in await office.hypervisor.running()


async def test_nothing_is_left_of_a_guest_whose_disk_cannot_be_made(office: Office) -> None:
    office.volumes.refuse = "copy"
    await office.provisioning.create(ASKED | {"scsi1": "local:0,import-from=local:100/vm-100-disk-0.qcow2"}, "root@pam")
    assert await office.tasks.outcome() == "The storage is full."
    assert list(office.files.ids()) == [100]
    assert await office.volumes.names() == ["100/vm-100-disk-0.qcow2"]


async def test_many_made_at_once_get_an_id_each(office: Office) -> None:
    made = await asyncio.gather(*(office.provisioning.create({"memory": "64"}, "root@pam") for _ in range(20)))
    assert sorted(guest_id for _, guest_id in made) == list(range(101, 121))


async def test_an_id_that_is_taken_is_refused_and_a_wrong_setting_too(office: Office) -> None:
    with pytest.raises(Conflict, match="VM 100 already exists"):
        await office.provisioning.create(ASKED, "root@pam", 100)
    with pytest.raises(InvalidInput):
        await office.provisioning.create({"memory": "64", "novelty": "1"}, "root@pam")


async def test_a_clone_has_disks_and_addresses_of_its_own(office: Office) -> None:
    await office.files.change(
        100, lambda config: config.main.update(net0="virtio=BC:24:11:00:00:01,bridge=vmbr0"), "root@pam"
    )
    _, guest_id = await office.provisioning.clone(100, "root@pam", name="copy")
    assert await office.tasks.outcome() == "OK"
    values = office.files.here(guest_id).config.main
    assert values["scsi0"].startswith("local:101/vm-101-disk-0.qcow2")
    assert values["net0"] == "virtio=BC:24:11:00:00:00,bridge=vmbr0" and values["name"] == "copy"


async def test_a_template_is_linked_to_and_never_started(office: Office) -> None:
    office.provisioning.make_template(100, "root@pam")
    assert await office.tasks.outcome() == "OK"
    office.power.start(100, "root@pam")
    assert await office.tasks.outcome() == "you can't start a vm if it's a template"
    _, guest_id = await office.provisioning.clone(100, "root@pam")
    assert await office.tasks.outcome() == "OK"
    linked = office.files.here(guest_id).config.main["scsi0"]
    assert linked.startswith("local:100/base-100-disk-0.qcow2/101/vm-101-disk-0.qcow2")


async def test_a_template_converts_only_the_named_disk(office: Office) -> None:
    await office.provisioning.create(ASKED | {"scsi1": "local:1"}, "root@pam", 101)
    assert await office.tasks.outcome() == "OK"
    with pytest.raises(InvalidInput):
        office.provisioning.make_template(101, "root@pam", "scsi2")
    for disk, linked in (("scsi1", {"scsi1"}), ("scsi0", {"scsi0", "scsi1"})):
        office.provisioning.make_template(101, "root@pam", disk)
        assert await office.tasks.outcome() == "OK"
        _, clone_id = await office.provisioning.clone(101, "root@pam")
        assert await office.tasks.outcome() == "OK"
        assert {key for key, value in office.files.settings(clone_id).items() if "base-101" in value} == linked


async def test_a_guest_deleted_for_good_takes_its_own_disks_along_and_no_others(office: Office) -> None:
    await office.files.create(101, parse(b"scsi0: local:100/vm-100-disk-0.qcow2\n"), "root@pam")
    office.provisioning.destroy(101, "root@pam", for_good=True)
    assert await office.tasks.outcome() == "OK"
    assert await office.volumes.names() == ["100/vm-100-disk-0.qcow2"]
    await office.files.change(100, lambda config: config.main.update(protection="1"), "root@pam")
    with pytest.raises(Conflict, match="protection mode enabled"):
        office.provisioning.destroy(100, "root@pam")


async def test_a_template_with_linked_clones_is_not_deleted(office: Office) -> None:
    office.provisioning.make_template(100, "root@pam")
    assert await office.tasks.outcome() == "OK"
    await office.provisioning.clone(100, "root@pam")
    assert await office.tasks.outcome() == "OK"
    with pytest.raises(Conflict, match="base of VM 101"):
        office.provisioning.destroy(100, "root@pam")


async def test_what_has_no_room_is_refused_with_the_figures(office: Office) -> None:
    room = Room(lambda: 300 << 20, lambda name: 10 << 30)
    office.provisioning._room = office.power.launcher.room = room
    with pytest.raises(InvalidInput, match=r"need 16 GiB on local, whose total size is 10 GiB"):
        await office.provisioning.create(ASKED | {"scsi1": "local:8"}, "root@pam")
    with pytest.raises(InvalidInput, match="needs 512 MiB of memory, and this node has 300 MiB left"):
        await office.provisioning.create(ASKED | {"memory": "512"}, "root@pam", start=True)
    assert list(office.files.ids()) == [100]
    office.power.start(100, "root@pam")
    assert "this node has 300 MiB left" in await office.tasks.outcome()
