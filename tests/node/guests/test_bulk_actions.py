"""All guests of a node, in the order that their files ask for."""

from __future__ import annotations

from cluster.guests.config import parse
from tests.node.guests.office import Office


async def test_guests_start_in_their_order_and_end_backwards(office: Office) -> None:
    for guest_id, text in ((101, b"onboot: 1\nstartup: order=2\n"), (102, b"onboot: 1\nstartup: order=1\n")):
        await office.files.create(guest_id, parse(b"memory: 64\n" + text), "root@pam")
    office.together.start([], "root@pam")
    assert await office.tasks.outcome() == "OK"
    assert list(await office.hypervisor.running()) == [102, 101]
    assert [line for line in office.tasks.lines if "done" in line] == ["VM 102: done", "VM 101: done"]
    office.together.end([], "root@pam", timeout_s=1, force=True)
    assert await office.tasks.outcome() == "OK"
    assert office.tasks.lines[-2:] == ["VM 102", "VM 102: done"] and not await office.hypervisor.running()


async def test_one_that_cannot_start_keeps_no_other_from_it(office: Office) -> None:
    await office.files.change(100, lambda config: config.main.update(lock="backup"), "root@pam")
    await office.files.create(101, parse(b"memory: 64\n"), "root@pam")
    office.together.start([100, 101], "root@pam", force=True)
    assert await office.tasks.outcome() == "OK"
    assert list(await office.hypervisor.running()) == [101]
    assert "WARN: VM 100: VM is locked (backup)" in office.tasks.lines


async def test_those_that_the_caller_has_no_power_over_are_passed_over(office: Office) -> None:
    office.together.start([100], "bob@pve", force=True)
    assert await office.tasks.outcome() == "OK"
    assert not await office.hypervisor.running()
