"""Settings reach the file, and the running machine where it can take them; a disk that is taken out is kept."""

from __future__ import annotations

import pytest

from cluster.errors import Changed, InvalidInput
from cluster.node.guests.lifecycle.settings import Wanted
from cluster.node.guests.tasks import Account
from tests.node.guests.office import Office


async def started(office: Office) -> None:
    office.power.start(100, "root@pam")
    assert await office.tasks.outcome() == "OK"


async def test_a_new_disk_is_plugged_into_the_running_machine(office: Office) -> None:
    await started(office)
    waiting = await office.settings.change(Account(""), 100, Wanted({"scsi1": "local:4", "memory": "2048"}))
    assert waiting == ["memory"]
    told = office.hypervisor.told(100)
    assert [what for what, _ in told] == ["attach"] and "vm-100-disk-1.qcow2" in told[0][1]
    assert office.files.here(100).config.main["scsi1"] == "local:100/vm-100-disk-1.qcow2,size=4G"


async def test_what_the_machine_does_not_take_waits_for_its_next_start(office: Office) -> None:
    await started(office)
    office.hypervisor.refuse["attach"] = "no more slots"
    assert await office.settings.change(Account(""), 100, Wanted({"net0": "virtio,bridge=vmbr0"})) == ["net0"]
    config = office.files.here(100).config
    assert "net0" not in config.main and "net0" in config.pending


async def test_a_disk_that_is_taken_out_is_kept_until_it_is_deleted_itself(office: Office) -> None:
    await office.settings.change(Account(""), 100, Wanted({}, delete=("scsi0",)))
    assert office.files.here(100).config.main["unused0"] == "local:100/vm-100-disk-0.qcow2"
    await office.settings.change(Account(""), 100, Wanted({}, delete=("unused0",)))
    assert await office.volumes.names() == []


async def test_an_unused_disk_that_is_used_again_is_unused_no_more_also_while_it_waits(office: Office) -> None:
    disk = "local:100/vm-100-disk-0.qcow2"
    await office.settings.change(Account(""), 100, Wanted({}, delete=("scsi0",)))
    await started(office)
    assert await office.settings.change(Account(""), 100, Wanted({"sata0": disk})) == ["sata0"]
    assert disk not in office.files.here(100).config.main.values()
    await office.settings.change(Account(""), 100, Wanted({}, revert=("sata0",)))
    assert office.files.here(100).config.main["unused0"] == disk
    await office.settings.change(Account(""), 100, Wanted({"scsi1": disk}))
    config = office.files.here(100).config
    assert config.main["scsi1"].startswith(disk) and "unused0" not in config.main


async def test_a_refused_change_changes_nothing_and_leaves_no_disk(office: Office) -> None:
    with pytest.raises(Changed):
        await office.settings.change(Account(""), 100, Wanted({"scsi1": "local:4"}, digest="0" * 40))
    with pytest.raises(InvalidInput):
        await office.settings.change(Account(""), 100, Wanted({"scsi1": "local:4", "cores": "two"}))
    assert await office.volumes.names() == ["100/vm-100-disk-0.qcow2"]
