"""A disk goes to another storage, under a running machine too, or to another guest; and never is there none."""

from __future__ import annotations

import pytest

from cluster.errors import Conflict, NotFound
from cluster.guests.config import parse
from tests.node.guests.office import Office

OLD, NEW = "local:100/vm-100-disk-0.qcow2", "fast:100/vm-100-disk-0.raw"


@pytest.fixture
async def running(office: Office) -> Office:
    office.power.start(100, "root@pam")
    assert await office.tasks.outcome() == "OK"
    office.hypervisor.opens_disks = True
    return office


async def test_a_disk_moves_and_the_former_image_stays_unless_it_is_to_go(office: Office) -> None:
    office.disk_moves.to_storage(100, "scsi0", "fast", "raw", "root@pam")
    assert await office.tasks.outcome() == "OK"
    config = office.files.here(100).config
    assert (config.main["scsi0"], config.main["unused0"]) == (f"{NEW},size=8G", OLD)
    assert "lock" not in config.main and config.special == {}
    office.disk_moves.to_storage(100, "scsi0", "local", "raw", "root@pam", delete=True)
    assert await office.tasks.outcome() == "OK"
    assert office.files.here(100).config.main["scsi0"] == "local:100/vm-100-disk-1.raw,size=8G"
    assert not await office.volumes.look("fast", "list")


async def test_a_running_machine_writes_to_both_until_it_is_switched(running: Office) -> None:
    running.disk_moves.to_storage(100, "scsi0", "fast", "raw", "root@pam")
    assert await running.tasks.outcome() == "OK"
    assert running.hypervisor.told(100) == [
        ("mirror", ("sda", "/fast/images/100/vm-100-disk-0.raw", "raw", 0)),
        ("end mirror", ("sda", True)),
    ]


async def test_a_machine_that_does_not_switch_keeps_its_disk(running: Office) -> None:
    running.hypervisor.refuse["mirror"] = "No space left on device"
    running.disk_moves.to_storage(100, "scsi0", "fast", "raw", "root@pam", delete=True)
    assert await running.tasks.outcome() == "No space left on device"
    assert running.files.here(100).config.main["scsi0"].startswith(OLD)
    assert "lock" not in running.files.here(100).config.main
    assert not await running.volumes.look("fast", "list")
    assert await running.volumes.names() == [OLD.removeprefix("local:")]


async def test_a_disk_goes_to_another_guest_in_one_change(office: Office) -> None:
    await office.files.create(101, parse(b"memory: 64\n"), "root@pam")
    office.disk_moves.to_guest(100, "scsi0", 101, "virtio1", "root@pam")
    assert await office.tasks.outcome() == "OK"
    assert "scsi0" not in office.files.here(100).config.main
    assert office.files.here(101).config.main["virtio1"] == "local:101/vm-101-disk-0.qcow2,size=8G"
    assert await office.volumes.names() == ["101/vm-101-disk-0.qcow2"]


async def test_a_move_to_where_the_disk_is_is_refused_in_the_words_programs_look_for(office: Office) -> None:
    with pytest.raises(Conflict, match="you can't move to the same storage with same format"):
        office.disk_moves.to_storage(100, "scsi0", "local", "", "root@pam")
    with pytest.raises(NotFound, match="disk 'scsi7' does not exist"):
        office.disk_moves.to_storage(100, "scsi7", "fast", "", "root@pam")
