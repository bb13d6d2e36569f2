"""Hibernation that goes wrong; `tests/scenarios/test_real_machines.py` has the one that does not."""

from __future__ import annotations

import pytest

from cluster.errors import Conflict, InvalidInput
from cluster.node.guests.runtime.power import release
from tests.node.guests.office import Office

DISK = ["100/vm-100-disk-0.qcow2"]


async def hibernated(office: Office) -> str:
    for turn in (office.power.start, office.power.hibernate):
        turn(100, "root@pam")
        outcome = await office.tasks.outcome()
    return outcome


async def test_a_machine_whose_memory_finds_no_room_runs_on(office: Office) -> None:
    office.hypervisor.refuse["save"] = "No space left on device"
    assert await hibernated(office) == "No space left on device"
    assert 100 in await office.hypervisor.running() and await office.volumes.names() == DISK
    assert not {"lock", "vmstate"} & office.files.here(100).config.main.keys()


async def test_its_memory_is_given_up_by_stop_and_not_by_unlocking(office: Office) -> None:
    assert await hibernated(office) == "OK"
    with pytest.raises(Conflict, match="is hibernated"):
        await office.files.change(100, release, "root@pam")
    office.power.stop(100, "root@pam")
    assert await office.tasks.outcome() == "OK" and await office.volumes.names() == DISK
    assert not {"lock", "vmstate"} & office.files.here(100).config.main.keys()


async def test_no_machine_gets_that_memory_as_a_disk(office: Office) -> None:
    await hibernated(office)
    with pytest.raises(InvalidInput, check=lambda error: "not a disk image" in str(error.fields)):
        await office.provisioning.create({"scsi0": office.files.here(100).config.main["vmstate"]}, "root@pam")
