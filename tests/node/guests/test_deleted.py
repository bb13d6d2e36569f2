"""A deleted guest is kept for a week: as it was, under its id, and with what it costs."""

from __future__ import annotations

import pytest

from cluster.errors import Conflict, NotFound
from cluster.guests.config import parse
from cluster.node.guests.lifecycle.deleted import KEPT_S
from tests.node.aging import let_pass
from tests.node.guests.office import Office


async def test_a_deleted_guest_comes_back_as_it_was(office: Office) -> None:
    before = office.files.here(100)
    office.provisioning.destroy(100, "root@pam")
    assert await office.tasks.outcome() == "OK"
    assert list(office.files.ids()) == []
    (row,) = await office.deleted.rows("root@pam")
    assert (row["vmid"], row["name"], row["until"] - row["deleted"]) == (100, "web", 7 * 86400)
    await office.deleted.bring_back(100, "root@pam")
    assert office.files.here(100) == before and await office.deleted.rows("root@pam") == []


async def test_its_id_is_free_at_once_and_whoever_has_it_stays(office: Office) -> None:
    office.provisioning.destroy(100, "root@pam")
    assert await office.tasks.outcome() == "OK"
    await office.provisioning.create({"memory": "64", "scsi0": "local:1"}, "root@pam", 100)
    assert await office.tasks.outcome() == "OK"
    assert "vm-100-disk-0" in office.files.here(100).config.main["scsi0"]
    with pytest.raises(Conflict, match="VM 100 already exists"):
        await office.deleted.bring_back(100, "root@pam")
    office.deleted.purge(100, "root@pam")
    assert await office.tasks.outcome() == "OK"
    assert await office.volumes.names() == ["100/vm-100-disk-0.qcow2"]
    with pytest.raises(NotFound):
        office.deleted.purge(100, "root@pam")


async def test_a_disk_that_another_guest_took_over_outlives_it(office: Office) -> None:
    await office.files.create(101, parse(b"scsi0: local:100/vm-100-disk-0.qcow2\n"), "root@pam")
    office.provisioning.destroy(100, "root@pam")
    assert await office.tasks.outcome() == "OK"
    office.deleted.purge(100, "root@pam")
    assert await office.tasks.outcome() == "OK"
    assert await office.volumes.names() == ["100/vm-100-disk-0.qcow2"]


async def test_of_two_that_had_one_id_only_the_older_expires_and_the_newer_starts_again(office: Office) -> None:
    deleted = office.deleted
    for name in ("older", "newer"):
        let_pass(office.ages, KEPT_S)
        await office.provisioning.create({"name": name, "scsi0": "local:1", "ide2": "local:cloudinit"}, "root@pam", 101)
        assert await office.tasks.outcome() == "OK"
        await deleted.delete(101, "root@pam")
    deleted.purge_expired()
    assert await office.tasks.outcome() == "OK"
    assert [each.config.main["name"] for each in deleted.all()] == ["newer"]
    await deleted.bring_back(101, "root@pam")
    office.power.start(101, "root@pam")
    assert await office.tasks.outcome() == "OK"
