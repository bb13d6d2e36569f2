"""What the dialogs of storages, mappings and jobs report before a change, over a real daemon."""

from __future__ import annotations

import pytest

from cluster.control.alert_requests import AlertSet
from cluster.errors import InvalidInput
from tests.datacenter.dialog_form import errors, save, submit
from tests.datacenter.guest_pages import FILE, admin, checked
from tests.datacenter.reader import Reader
from tests.datacenter.self_service import bob_with, node
from tests.node.alone import Alone

__all__ = ["admin", "node"]
STORAGE, JOBS = "/datacenter/storage/storages/{}?storage=vm", "/datacenter/backup/jobs"


async def test_a_storage_names_the_guests_that_the_user_may_see(node: Alone, admin: Reader) -> None:
    await node.write(FILE, "name: web\nscsi0: vm:100/vm-100-disk-0.raw\n")
    await node.write("nodes/alpha/qemu-server/101.conf", "name: other\nscsi0: lvm:vm-101-disk-0\n")
    edit, remove = STORAGE.format("edit-dir"), STORAGE.format("remove")
    unchanged = await checked(admin, edit)
    assert "Used by web (100)." in unchanged and "note-warning" not in unchanged
    assert "content type" in await checked(admin, edit, content="iso")
    for text in (await checked(admin, edit, disable="1"), await checked(admin, remove)):
        assert "web (100)" in text and "cannot start on alpha" in text and "other" not in text
    text = await checked(await bob_with(node, "/storage:bob@pve:PVEDatastoreAdmin"), remove)
    assert "may not view: 1" in text and "web" not in text


async def test_a_mapping_names_its_guests(node: Alone, admin: Reader) -> None:
    await node.write(FILE, "name: web\nvirtiofs0: share\n")
    await save(admin, "/datacenter/mappings/dir/add", id="share", **{"on-alpha": "/srv"})
    edit, remove = (f"/datacenter/mappings/dir/{action}?id=share" for action in ("edit", "remove"))
    assert "cannot start" not in await checked(admin, edit)
    assert "cannot start on alpha" in await checked(admin, edit, **{"on-alpha": ""})
    assert "cannot start on alpha" in await checked(admin, remove)


async def test_disabling_replication_warns_of_a_missing_replica(node: Alone, admin: Reader) -> None:
    await node.write(FILE, "name: web\nscsi0: vm:100/vm-100-disk-0.raw\n")
    await node.write("replication.cfg", "local: 100-0\n\ttarget beta\n")
    edit = "/datacenter/replication/copies/edit?id=100-0"
    assert "cannot fail over to beta" in await checked(admin, edit, disable="1")
    assert not (await checked(admin, edit)).strip()


async def test_only_new_recipients_of_a_backup_job_must_be_addresses(node: Alone, admin: Reader) -> None:
    assert list(errors(await submit(admin, f"{JOBS}/add", mailto="a@example.org, b.example.org"))) == ["mailto"]
    await node.write("jobs.cfg", "vzdump: old\n\tschedule 2099-01-01\n\tall 1\n\tstorage vm\n\tmailto root\n")
    await save(Reader(node, "root@pam"), f"{JOBS}/edit?id=old", mailto="root; a@example.org")


async def test_a_silence_requires_its_guest(node: Alone) -> None:
    silence = AlertSet("silence", "work", {"vmid": "100", "until": "4000000000"})
    with pytest.raises(InvalidInput):
        await node.ask(silence)
    await node.write(FILE, "name: web\n")
    await node.ask(silence)
