"""Snapshots, clones and replication freeze a VM. `tests/scenarios/test_linux_guest.py` has a real guest agent."""

from __future__ import annotations

from unittest.mock import AsyncMock, Mock

import pytest

from cluster.errors import Unavailable
from cluster.guests.config import parse
from cluster.guests.keys import Kind
from cluster.hypervisor.base import Run
from cluster.node.replication import run as replication
from cluster.node.replication.datasets import Datasets
from cluster.node.replication.snapshots import Snapshots
from cluster.replication.jobs import Job
from cluster.storage.definition import storages
from tests.node.guests.office import Office

ROOT = "root@pam"


async def start(office: Office, **values: str) -> list[tuple[str, Run]]:
    """Returns the growing list of calls to VM 100, each with the VM's state at that time."""
    await office.files.change(100, lambda config: config.main.update({"agent": "1"} | values), ROOT)
    office.tasks.user = ROOT
    await office.power.power_on(office.tasks, 100)
    hypervisor, calls = office.hypervisor, []
    note, monitor = hypervisor._note, hypervisor.monitor

    def record(guest_id, call, details):
        if call in ("freeze", "thaw", "transaction", "end mirror"):
            calls.append((call, hypervisor._found(guest_id).run))
        note(guest_id, call, details)

    async def with_disk(guest_id, command, arguments=None):
        await monitor(guest_id, command, arguments)
        return [{"qdev": "ua-scsi0", "inserted": {"node-name": "disk"}}]

    hypervisor._note, hypervisor.monitor, hypervisor.opens_disks = record, with_disk, True
    return calls


@pytest.mark.parametrize(
    ("agent", "memory", "freezes"),
    [("1", False, True), ("1", True, False), ("0", False, False), ("1,freeze-fs=0", False, False)],
)
async def test_a_snapshot_without_ram_freezes(office: Office, agent: str, memory: bool, freezes: bool) -> None:
    calls = await start(office, agent=agent)
    office.snapshots.take(100, "one", ROOT, memory=memory)
    assert await office.tasks.outcome() == "OK"
    assert [call for call, _ in calls] == (["freeze", "transaction", "thaw"] if freezes else ["transaction"])


async def test_a_clone_freezes_for_its_snapshot_and_thaws_when_that_fails(office: Office) -> None:
    calls = await start(office)
    office.hypervisor.refuse["transaction"] = "No space left."
    await office.provisioning.clone(100, ROOT, 101)
    assert await office.tasks.outcome() == "No space left."
    assert [call for call, _ in calls] == ["freeze", "transaction", "thaw"]


@pytest.mark.parametrize("outcome", ["OK", "No space left."])
async def test_mirrors_end_in_one_pause_and_the_vm_resumes_before_the_thaw(office: Office, outcome: str) -> None:
    raw = await office.volumes.work("local", "allocate", guest=100, size=1 << 30, format="raw")
    calls = await start(office, scsi1=f"local:{raw}")
    office.hypervisor.refuse = {} if outcome == "OK" else {"end mirror": outcome}
    await office.provisioning.clone(100, ROOT, 101)
    assert await office.tasks.outcome() == outcome
    ended = [("end mirror", Run.PAUSED)] * (2 if outcome == "OK" else 1)
    assert calls[: len(ended) + 2] == [("freeze", Run.RUNNING), *ended, ("thaw", Run.RUNNING)]


async def test_replication_freezes_for_the_storages_snapshot(office: Office, monkeypatch: pytest.MonkeyPatch) -> None:
    async def on_storage(_storage, action, **_arguments):
        if action == "begin_replication":
            calls.append((action, (await office.hypervisor.running())[100]))
        return "", "", {}

    calls, (_, tank) = await start(office), storages(b"zfspool: tank\n\tpool tank\n")
    await office.files.change(100, lambda config: config.main.update(scsi0="tank:vm-100-disk-0"), ROOT)
    snapshots = Snapshots(office.store, office.hypervisor, office.containers.host, office.disks, office.folder)
    disks = AsyncMock(storage=lambda _: tank, on_storage=on_storage)
    monkeypatch.setattr(replication.Run, "_outbound", AsyncMock())
    monkeypatch.setattr(replication, "call", AsyncMock(return_value=[]))
    monkeypatch.setattr(Datasets, "_chain", AsyncMock())
    monkeypatch.setattr(Datasets, "_send", AsyncMock(side_effect=Unavailable("The target is offline.")))
    source = replication.Source(office.files, office.store, disks, snapshots, Mock())
    with pytest.raises(Unavailable, match="offline"):
        await replication.Run(source, Job("100-0", 100, 0, {"target": "beta"}), Mock()).copy(Mock())
    assert calls == [("freeze", Run.RUNNING), ("begin_replication", Run.RUNNING), ("thaw", Run.RUNNING)]


async def test_replication_pauses_a_container_and_resumes_it_after_a_failure(office: Office) -> None:
    raw, host = (
        await office.volumes.work("local", "allocate", guest=101, size=1 << 30, format="raw"),
        office.containers.host,
    )
    await office.files.create(101, parse(f"rootfs: local:{raw}\n".encode(), Kind.CONTAINER), ROOT)
    office.tasks.user = ROOT
    await office.containers.power.power_on(office.tasks, 101)
    snapshots = Snapshots(office.store, office.hypervisor, host, office.disks, office.folder)
    with pytest.raises(Unavailable):
        async with snapshots.held(office.files.here(101), pytest.fail):
            assert await host.running() == {101: Run.PAUSED}
            raise Unavailable("The pool is full.")
    assert await host.running() == {101: Run.RUNNING}
