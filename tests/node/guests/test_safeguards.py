"""Safeguards of guest data that Proxmox VE also has."""

from __future__ import annotations

from uuid import UUID

import pytest

from cluster.control.guest_requests import MoveDisk
from cluster.errors import Changed, Conflict
from cluster.guests.config import parse
from cluster.guests.keys import Kind
from cluster.node.guests.handlers.disk_handlers import DiskHandlers
from cluster.node.guests.lifecycle.settings import Wanted
from cluster.node.guests.tasks import Account
from cluster.replica.operations import Write
from cluster.storage.definition import storages
from tests.node.guests.office import STORAGES, Office

ROOT = "root@pam"
GENERATION = "0b7c1d1e-52a4-4c0e-9f5d-3a6e8b2f7c41"


@pytest.mark.parametrize("before", [GENERATION, "0"])
async def test_a_rollback_starts_a_new_generation(office: Office, before: str) -> None:
    await office.files.change(100, lambda config: config.main.update(vmgenid=before), ROOT)
    for operation in (office.snapshots.take, office.snapshots.roll_back):
        operation(100, "one", ROOT)
        assert await office.tasks.outcome() == "OK"
    after = office.files.settings(100)["vmgenid"]
    assert after == "0" if before == "0" else UUID(after) != UUID(before)


async def test_vmgenid_1_generates_an_id(office: Office) -> None:
    await office.provisioning.create({"vmgenid": "1"}, ROOT, 101)
    assert await office.tasks.outcome() == "OK"
    await office.settings.change(Account(""), 100, Wanted({"vmgenid": "1"}))
    assert [len(office.files.settings(each)["vmgenid"]) for each in (100, 101)] == [36, 36]


async def test_a_disk_that_would_stop_replication_is_refused(office: Office, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setitem(STORAGES, "thin", storages(b"lvmthin: thin\n\tvgname a\n\tthinpool b\n")[1])
    await office.store.propose([Write("replication.cfg", b"local: 100-0\n\ttarget beta\n")], ROOT)
    with pytest.raises(Conflict, match="cannot be replicated"):
        await office.settings.change(Account(""), 100, Wanted({"scsi1": "thin:1"}))
    with pytest.raises(Conflict, match="cannot be replicated"):
        office.disk_moves.to_storage(100, "scsi0", "thin", "", ROOT)
    await office.settings.change(Account(""), 100, Wanted({"scsi1": "thin:1,replicate=0", "scsi2": "fast:1"}))


async def test_a_disk_is_not_reassigned_to_a_guest_that_has_changed(office: Office) -> None:
    await office.files.create(101, parse(b"name: other\n"), ROOT)
    containers = office.containers
    handlers = DiskHandlers(
        office.files, office.settings, office.disk_moves, containers.volumes, office.disks.ownership
    )
    with pytest.raises(Changed):
        await handlers.move(MoveDisk(100, "scsi0", other=101, other_digest="0" * 40))
    await handlers.move(MoveDisk(100, "scsi0", other=101, other_digest=office.files.here(101).digest))
    assert await office.tasks.outcome() == "OK"


async def test_a_container_template_gets_no_snapshot(office: Office) -> None:
    await office.files.create(101, parse(b"template: 1\n", Kind.CONTAINER), ROOT)
    office.containers.snapshots.take(101, "one", ROOT)
    assert "template" in await office.tasks.outcome()
