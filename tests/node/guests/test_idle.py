"""While the store does not change, the periodic loops do no work that grows with the number of guests."""

from __future__ import annotations

import sys
from pathlib import Path
from unittest.mock import Mock

from cluster.guests import unfinished
from cluster.guests.config import parse
from cluster.hypervisor.state_files import StateFiles
from cluster.node.guests.lifecycle.recovery import Recovery
from cluster.node.guests.runtime.ballooning import Ballooning
from cluster.node.guests.status.usage_history import UsageHistory
from cluster.node.guests.volumes.firmware import FirmwareState
from tests.node.guests.office import Office


def recovery_of(office: Office) -> Recovery:
    services = (office.provisioning, office.snapshots, office.disk_moves, office.power.hibernation)
    return Recovery(
        office.files, Mock(interrupted=()), *services, office.deleted, lambda _: False, lambda: True, None, None
    )


async def idle_work(folder: Path, guests: int) -> int:
    """The number of Python lines that one round of the loops executes."""
    office = Office(folder)
    office.hypervisor.opens_disks = True
    for guest_id in range(100, 100 + guests):
        config = f"bios: ovmf\nefidisk0: local:{guest_id}/vm-{guest_id}-disk-0.raw\n"
        await office.files.create(guest_id, parse(config.encode()), "root@pam")
    recovery, usage = recovery_of(office), UsageHistory(folder / "usage", office.files, lambda: 0.0)
    firmware = FirmwareState(office.files, office.hypervisor, office.disks, lambda _: False, StateFiles(folder))

    async def one_round() -> None:
        await recovery.look()
        await firmware.save_changed()
        await Ballooning(office.files, office.hypervisor).adjust()
        usage.hear(())
        office.deleted.purge_expired()
        office.files.adopted()

    lines = 0

    def count(frame, event, arg):
        nonlocal lines
        lines += 1
        return count if "/cluster/" in frame.f_code.co_filename else None

    await one_round()
    previous = sys.gettrace()
    sys.settrace(count)
    try:
        await one_round()
    finally:
        sys.settrace(previous)
    await usage.close()
    return lines


async def test_idle_work_does_not_grow_with_the_number_of_guests(tmp_path: Path) -> None:
    assert await idle_work(tmp_path / "many", 200) <= await idle_work(tmp_path / "few", 2) + 20


async def test_recovery_finds_an_operation_interrupted_after_an_idle_round(office: Office) -> None:
    recovery = recovery_of(office)
    await recovery.look()
    await office.files.change(100, lambda config: unfinished.begin(config, "create", task="UPID:gone"), "root@pam")
    await recovery.look()
    assert not office.files.ids()
