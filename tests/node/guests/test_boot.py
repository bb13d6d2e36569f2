"""Starting `onboot` guests after a boot: what they wait for, their order, and what cancels a start."""

import asyncio
import time

import pytest

from cluster.errors import TaskFailed, Unavailable
from cluster.guests.config import parse
from cluster.guests.keys import Kind
from cluster.guests.requirements import Requirements, requirements
from cluster.node.guests.operations import Operations
from cluster.node.guests.runtime import boot
from cluster.node.guests.runtime.power import PowerControl
from cluster.node.guests.tasks import Account, GuestTasks
from cluster.node.tasks.task_runner import TaskRunner
from cluster.replica.operations import Write
from tests.node.guests.doubles import ANY_ROOM, SIMULATED_VLANS, unguarded
from tests.waiting import until

ROOT, NAS = "root@pam", "Waiting for storage nas."
LOCAL = "scsi0: local:100/vm-100-disk-0.qcow2"


class Host:
    """Guests are identified by their names. Those in `blocked` wait for the NAS."""

    def __init__(self, office) -> None:
        self.office, self.quorum, self.blocked, self.waiting = office, office.quorum, set(), {}
        self.file = office.folder / "guests.started"

    async def add(self, guest_id: int, settings: str = "") -> None:
        await self.office.files.create(guest_id, parse(f"name: {guest_id}\nonboot: 1\n{settings}\n".encode()), ROOT)

    async def start_daemon(self) -> None:
        office, self.runner = self.office, TaskRunner(self.office.folder / "tasks", "alpha", time.time)
        tasks = GuestTasks(self.runner)
        operations = Operations(
            office.files, tasks, office.disks, office.operations.admission, office.rule.check_current
        )
        self.power = PowerControl(
            office.files,
            operations,
            office.hypervisor,
            office.disks,
            office.folder,
            office.rule,
            ANY_ROOM,
            unguarded,
            SIMULATED_VLANS,
        )
        self.boot = boot.BootStart(
            office.files,
            tasks,
            {Kind.MACHINE: self.power},
            progress_file=self.file,
            is_open=lambda: True,
            rule=office.rule,
            missing=self.missing,
            publish=lambda waiting: setattr(self, "waiting", dict(waiting)),
        )
        self.runner.subscribe(self.boot.on_task)
        await self.boot.begin()

    async def stop_daemon(self) -> None:
        self.boot.suspend()
        await self.runner.close()

    async def missing(self, config) -> str:
        return NAS if int(config.main.get("name", "0").replace("web", "100")) in self.blocked else ""

    async def waits(self, expected: dict[int, str]) -> None:
        await until(lambda: self.waiting == expected, f"not waiting as in {expected}")

    @property
    def upid(self) -> str:
        return next(each.upid for each in self.runner.list() if each.type == "startall")

    async def outcome(self) -> tuple[str, list[int]]:
        """The task's status, and the running guests in the order of their starts."""
        return (await self.runner.wait(self.upid, 20)).status, list(await self.office.hypervisor.running())


@pytest.fixture
async def host(office, monkeypatch):
    for name in ("POLL_S", "QUORUM_POLL_S", "RETRY_S"):
        monkeypatch.setattr(boot, name, 0.005)
    made = Host(office)
    yield made
    await made.stop_daemon()


async def test_guests_wait_for_the_start_delay_of_their_node(host) -> None:
    await host.add(101)
    await host.office.store.propose([Write("nodes/alpha/config", b"startall-onboot-delay: 300\n")], ROOT)
    await host.start_daemon()
    await host.waits({101: "Waiting for the node's start delay of 300 s."})
    await host.office.store.propose([Write("nodes/alpha/config", b"startall-onboot-delay: 1\n")], ROOT)
    assert await host.outcome() == ("OK", [101])


async def test_guests_wait_for_quorum_and_storage_and_start_in_order(host) -> None:
    for guest_id, order in ((101, 2), (102, 1), (103, 1)):
        await host.add(guest_id, f"startup: order={order}")
    host.quorum.present, host.blocked = False, {102}
    await host.start_daemon()
    await host.waits(dict.fromkeys((101, 102, 103), "Waiting for quorum."))
    host.quorum.present = True
    await host.waits({102: NAS, 101: "Waiting for VM 102, which starts earlier."})
    host.blocked = set()
    assert await host.outcome() == ("OK", [103, 102, 101])
    assert f"VM 102: {NAS}" in dict(host.runner.log(host.upid)[1]).values() and host.waiting == {}


async def test_a_waiting_guest_holds_later_ones_back_for_a_limited_time(host, monkeypatch) -> None:
    monkeypatch.setattr(boot, "ORDER_WAIT_S", 0.02)
    await host.add(101, "startup: order=1")
    await host.add(102)
    host.blocked = {101}
    await host.start_daemon()
    await until(lambda: any("102: started" in line for _, line in host.runner.log(host.upid)[1]), "not started")
    host.blocked = set()
    assert await host.outcome() == ("OK", [102, 101])


async def test_the_configuration_counts_as_it_is_once_there_is_quorum(host) -> None:
    await host.add(101)
    host.quorum.present = False
    await host.start_daemon()
    await host.waits({101: "Waiting for quorum."})
    await host.office.files.hand_over(101, "beta", lambda config: None, ROOT)
    await host.add(102)
    host.quorum.present = True
    assert await host.outcome() == ("OK", [102])


@pytest.mark.parametrize("action", ["stop", "start and power off", "migrate", "delete", "onboot=0"])
async def test_a_guest_that_a_user_has_dealt_with_is_not_started(host, action: str) -> None:
    await host.add(101)
    await host.add(102)
    host.blocked, files = {101, 102}, host.office.files
    await host.start_daemon()
    await host.waits({101: NAS, 102: NAS})
    if action == "stop":
        await host.runner.wait(host.power.stop(101, ROOT), 20)
    elif action == "start and power off":
        await host.runner.wait(host.power.start(101, ROOT), 20)
        await host.office.hypervisor.stop(101)
    elif action == "migrate":
        await files.hand_over(101, "beta", lambda config: None, ROOT)
    elif action == "delete":
        await files.remove(101, ROOT)
    else:
        await files.change(101, lambda config: config.main.pop("onboot"), ROOT)
    await host.add(103)
    host.blocked = set()
    assert await host.outcome() == ("OK", [102])


async def test_a_manual_start_that_fails_leaves_the_guest_waiting(host) -> None:
    await host.add(101)
    host.blocked, host.office.hypervisor.refuse = {101}, {"start": "no disk"}
    await host.start_daemon()
    assert (await host.runner.wait(host.power.start(101, ROOT), 20)).status == "no disk"
    host.blocked, host.office.hypervisor.refuse = set(), {}
    assert await host.outcome() == ("OK", [101])


async def test_a_restarted_daemon_starts_only_the_guests_that_were_still_waiting(host) -> None:
    for guest_id in (101, 102):
        await host.add(guest_id)
    host.blocked = {102}
    await host.start_daemon()
    await host.waits({102: NAS})
    await host.stop_daemon()
    await host.office.hypervisor.stop(101)
    host.blocked = set()
    await host.start_daemon()
    assert await host.outcome() == ("OK", [102])


@pytest.mark.parametrize("how", ["the task was stopped", "release 0.2.0 has started the guests"])
async def test_a_restarted_daemon_starts_nothing_after(host, how: str) -> None:
    await host.add(101)
    if how == "the task was stopped":
        host.blocked = {101}
        await host.start_daemon()
        await host.waits({101: NAS})
        host.runner.stop(host.upid)
        assert await host.outcome() == ("stopped", []) and host.waiting == {}
    else:
        host.file.touch()
    host.blocked = set()
    await host.start_daemon()
    assert all(each.end_time_s for each in host.runner.list()) and not await host.office.hypervisor.running()


@pytest.mark.parametrize(
    ("error", "failures", "outcome"),
    [(Unavailable, 2, ("OK", [101])), (Unavailable, 99, ("WARNINGS: 1", [])), (TaskFailed, 1, ("WARNINGS: 1", []))],
)
async def test_only_temporary_failures_are_retried_and_not_for_ever(host, error, failures: int, outcome) -> None:
    left = [error("It does not answer.")] * failures

    async def guard(guest_id: int) -> None:
        if left:
            raise left.pop()

    await host.add(101)
    await host.start_daemon()
    host.power.launcher.guard = guard
    assert await host.outcome() == outcome


async def test_ha_waits_for_the_storage_after_a_boot_but_not_after_a_daemon_restart(host) -> None:
    host.blocked = {100}
    await host.start_daemon()
    waiting = asyncio.create_task(host.boot.wait_for_requirements(Account(""), 100))
    await host.waits({100: NAS})
    await host.stop_daemon()
    assert await waiting is False
    await host.start_daemon()
    assert await host.boot.wait_for_requirements(Account(""), 100) is True


def test_requirements_follow_pending_changes_and_leave_out_unused_disks() -> None:
    vm = parse(
        b"scsi0: nas:100/vm-100-disk-0.raw,size=1G\nide2: none,media=cdrom\nscsi1: /srv/a:b.raw\n"
        b"unused0: old:100/vm-100-disk-1.raw\nide3: nas:100/vm-100-cloudinit.raw,media=cdrom\n"
        b"cicustom: user=snips:snippets/a.yml\n"
        b"net0: virtio=BC:24:11:00:00:01,bridge=vmbr0\nnet1: virtio=BC:24:11:00:00:02\n"
        b"[PENDING]\nnet0: virtio=BC:24:11:00:00:01,bridge=vmbr1\n"
    )
    container = parse(
        b"rootfs: fast:101/vm-101-disk-0.raw\nmp0: /mnt/media,mp=/media\nnet0: name=eth0,bridge=lxcbr0\n",
        Kind.CONTAINER,
    )
    assert requirements(vm) == Requirements(("nas", "snips"), ("/srv/a:b.raw",), ("vmbr1",))
    assert requirements(container) == Requirements(("fast",), ("/mnt/media",), ("lxcbr0",))


async def test_without_quorum_local_guests_start_in_order_and_do_not_wait_for_shared_ones(host) -> None:
    await host.office.store.propose([Write("datacenter.cfg", b"onboot-quorum-wait: 0\n")], ROOT)
    await host.add(101, "startup: order=1\nscsi0: local:100/vm-100-disk-0.qcow2,shared=1")
    await host.add(102, f"startup: order=3\n{LOCAL}")
    await host.add(103, f"startup: order=2\n{LOCAL}")
    host.quorum.present, host.blocked = False, {103}
    await host.start_daemon()
    await host.waits({101: boot.NO_QUORUM, 102: "Waiting for VM 103, which starts earlier.", 103: NAS})
    host.blocked = set()
    await until(lambda: "102: started" in str(host.runner.log(host.upid)), "not started")
    assert list(await host.office.hypervisor.running()) == [103, 102]
    await host.power.power_off(102)
    host.quorum.present = True
    assert await host.outcome() == ("OK", [103, 101])


async def test_lowering_the_expected_votes_ends_an_unlimited_wait(host) -> None:
    await host.office.store.propose([Write("datacenter.cfg", b"onboot-quorum-wait: forever\n")], ROOT)
    await host.add(101)
    host.quorum.present = False
    await host.start_daemon()
    await host.waits({101: boot.NO_QUORUM})
    host.quorum.overridden = True
    await until(lambda: "101: started" in str(host.runner.log(host.upid)), "not started")
