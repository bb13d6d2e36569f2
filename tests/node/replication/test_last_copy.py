"""Replicas and former disks that may be the only surviving data of a guest."""

import pytest

from cluster.errors import Conflict
from cluster.guests.config import GuestConfig
from cluster.membership.join import in_use
from cluster.node.guests.config.files import written
from cluster.replica.operations import Rename, Write
from tests.node.migration.hall import ROOT
from tests.node.replication.steps import copied as copied
from tests.node.replication.steps import fail_before_commit, write
from tests.node.replication.steps import hall as hall


async def archive(hall):
    """As the removal of the guest's node does."""
    await hall.store.propose([Rename(hall.alpha.files.find(100).path, "archived")], ROOT)


@pytest.mark.parametrize("job_is_removed", [False, True])
async def test_a_second_failover_before_the_first_sync_restores_the_former_disk(copied, job_is_removed):
    content, path = write(copied.disk("alpha"), 0, b"the last copy"), copied.alpha.files.find(100).path
    await copied.recover_on("beta")
    await fail_before_commit(copied)
    assert not copied.disk("alpha").exists()
    copied.beta.die()
    if job_is_removed:
        await copied.copiers["gamma"].edits.remove("100-0", ROOT, keep=True)
    await archive(copied)
    await copied.later()
    await copied.store.propose([Rename("archived", path)], ROOT)
    await copied.later()
    await copied.recover_on("alpha")
    assert copied.disk("alpha").read_bytes() == content and copied.kept("alpha") == []


@pytest.mark.parametrize("key", ["scsi1", "unused0"])
async def test_an_empty_or_partial_config_loses_no_former_disk(hall, key):
    await hall.alpha.work("local", "allocate", guest=100, size=4096, format="raw", name="b.raw")
    await hall.alpha.make(more="scsi1: local:100/b.raw", runs=False)
    path = hall.alpha.files.find(100).path
    await hall.add()
    await hall.later()
    await hall.recover_on("beta")
    await fail_before_commit(hall)
    hall.beta.die()
    await archive(hall)
    for config in ("", f"{key}: local:100/b.raw\n"):
        await hall.store.propose([Write(path, config.encode())], ROOT)
        await hall.later()
    assert hall.disk("alpha").exists() and hall.disk("alpha", "b.raw").exists()


async def test_a_sync_does_not_write_through_a_link_to_the_lost_nodes_disk(copied):
    await copied.recover_on("beta")
    newer = write(copied.disk("beta"), 0, b"newer")
    await copied.recover_on("alpha")
    assert "error" not in await copied.later()
    assert copied.disk("beta").read_bytes() == newer


async def test_marking_the_job_for_removal_keeps_the_replica_of_a_failed_over_guest(copied):
    content = copied.disk("alpha").read_bytes()
    copied.alpha.die()
    await copied.copiers["gamma"].edits.change("100-0", {"remove_job": "full"}, [], "", ROOT)
    await copied.store.propose(written(copied.beta.files.find(100), "beta"), ROOT)
    await copied.later()
    await copied.recover_on("beta")
    assert copied.disk("beta").read_bytes() == content


@pytest.mark.parametrize("keep", [False, True])
async def test_a_new_guest_cannot_take_the_id_of_an_orphaned_replica(copied, keep):
    files = copied.beta.files
    await archive(copied)
    with pytest.raises(Conflict, match="100-0"):
        await files.create(100, GuestConfig(), ROOT)
    await copied.copiers["gamma"].edits.remove("100-0", ROOT, keep=keep)
    assert (100 in files.taken_ids()) == keep
    if keep:
        with pytest.raises(Conflict, match="nodes/beta/copies/100"):
            await files.create(100, GuestConfig(), ROOT)
    else:
        await files.create(100, GuestConfig(), ROOT)


@pytest.mark.parametrize(
    "files", [{"nodes/beta/copies/100": b"{}"}, {"replication.cfg": b"local: 100-0\n\ttarget beta\n"}]
)
def test_a_joining_node_sees_the_id_of_an_orphaned_replica_as_taken(files):
    assert in_use.taken(files).guests == {100}
