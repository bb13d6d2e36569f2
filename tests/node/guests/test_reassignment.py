"""Reassigning a disk renames its file and changes two configs. A failure in between must not lose the disk."""

from __future__ import annotations

import pytest

from cluster.errors import Unavailable
from cluster.node.guests.lifecycle.settings import Wanted
from cluster.node.guests.tasks import Account
from tests.node.guests.pair import ROOT, Pair

DISK = "local:100/vm-100-disk-1.raw"


@pytest.fixture
async def node(tmp_path):
    """VM 100 has only its second disk, so the lowest free name is not the name that the disk has."""
    node = Pair(tmp_path).nodes["alpha"]
    for guest_id, values in ((100, {"scsi0": "local:0.001", "scsi1": "local:0.001"}), (101, {})):
        assert await node.outcome((await node.guests.provisioning.create(values, ROOT, guest_id))[0]) == "OK"
    await node.guests.settings.change(Account(""), 100, Wanted({}, ("scsi0",), force=True))
    (node.images["local"] / "100/vm-100-disk-1.raw").write_bytes(b"data")
    return node


async def test_a_disk_gets_its_name_back_when_quorum_is_lost_after_the_rename(node, monkeypatch):
    files = node.guests.files

    async def refuse(*given):
        raise Unavailable("No quorum.")

    async def lose_quorum(*given):
        monkeypatch.setattr(files, "change", refuse)
        await refuse()

    monkeypatch.setattr(files, "change_two", lose_quorum)
    assert await node.outcome(node.guests.disk_moves.to_guest(100, "scsi1", 101, "scsi0", ROOT)) == "No quorum."
    assert (node.images["local"] / "101/vm-101-disk-0.raw").exists()

    monkeypatch.undo()
    await node.guests.recovery.look()
    assert files.settings(100)["scsi1"].startswith(DISK)
    assert "lock" not in files.settings(100)
    assert {each.name: each.read_bytes() for each in node.images["local"].glob("*/*")} == {"vm-100-disk-1.raw": b"data"}


async def test_a_running_vm_gets_a_reassigned_disk_at_its_next_start(node):
    assert await node.outcome(node.guests.power.start(101, ROOT)) == "OK"
    assert await node.outcome(node.guests.disk_moves.to_guest(100, "scsi1", 101, "scsi0", ROOT)) == "OK"
    config = node.guests.files.here(101).config
    assert "scsi0" not in config.main
    assert config.pending["scsi0"].startswith("local:101/vm-101-disk-0.raw")
