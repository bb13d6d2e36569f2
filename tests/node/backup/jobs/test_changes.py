"""Who may make which job: it runs as root@pam later."""

from pathlib import Path

import pytest

from cluster.control.job_requests import AddBackupJob, BackupCoverage, ChangeBackupJob, ExcludeGuest, RunBackupJob
from cluster.errors import Forbidden, InvalidInput
from tests.node.alone import Alone, alone

ALICE, BOB = "alice@pve", "bob@pve"
USERS = """user:alice@pve:1:0::::::
user:bob@pve:1:0::::::
role:Planner:Sys.Modify,Sys.Audit:
acl:1:/:alice@pve:Administrator:
acl:1:/:bob@pve:Planner:
"""
NIGHTLY = {"schedule": "2100-01-01", "all": "1", "storage": "local"}


@pytest.fixture
async def node(tmp_path: Path):
    async with alone(tmp_path / "node") as running:
        await running.write("user.cfg", USERS)
        await running.write("storage.cfg", f"dir: mine\n\tpath {tmp_path}\n\tcontent backup\n")
        await running.ask(AddBackupJob(NIGHTLY | {"cluster-store": "1"}, "nightly"))
        yield running


async def test_only_root_says_whether_and_where_the_store_is_saved_and_what_is_run(node: Alone) -> None:
    for request in (
        AddBackupJob(NIGHTLY | {"cluster-store": "1"}, user=ALICE),
        AddBackupJob(NIGHTLY | {"script": "/bin/true"}, user=ALICE),
        ChangeBackupJob("nightly", {"storage": "mine"}, user=ALICE),
        ChangeBackupJob("nightly", delete=["storage"], user=ALICE),
        ChangeBackupJob("nightly", {"dumpdir": "/tmp"}, user=ALICE),
    ):
        with pytest.raises(Forbidden):
            await node.ask(request)
    await node.ask(ChangeBackupJob("nightly", NIGHTLY | {"cluster-store": "1", "comment": "mine"}, user=ALICE))
    assert node.daemon.jobs.files.job("nightly").values["comment"] == "mine"


async def test_a_job_takes_the_right_to_its_storage_and_tells_of_no_guest_that_is_hidden(node: Alone) -> None:
    await node.write("nodes/alpha/qemu-server/100.conf", "name: secret\n")
    for request in (AddBackupJob(NIGHTLY, user=BOB), RunBackupJob("nightly", BOB)):
        with pytest.raises(Forbidden, match=r"Datastore\.Allocate"):
            await node.ask(request)
    assert await node.ask(BackupCoverage(user=BOB)) == []


@pytest.mark.parametrize(
    ("values", "field"), [({"storage": "nowhere"}, "storage"), ({"mode": "fast"}, "mode"), ({"all": "0"}, "vmid")]
)
async def test_a_job_that_could_not_run_is_refused_for_its_field(node: Alone, values: dict, field: str) -> None:
    with pytest.raises(InvalidInput) as refused:
        await node.ask(AddBackupJob(NIGHTLY | values))
    assert list(refused.value.fields) == [field]


async def test_an_excuse_goes_with_its_guest(node: Alone) -> None:
    await node.write("nodes/alpha/qemu-server/100.conf", "name: scratch\n")
    await node.ask(ExcludeGuest(100, "nothing on it"))
    assert [each["standing"] for each in await node.ask(BackupCoverage())] == ["excused"]
    await node.daemon.guests.deleted.delete(100, "root@pam")
    await node.write("nodes/alpha/qemu-server/100.conf", "name: next\n")
    assert [each["jobs"] for each in await node.ask(BackupCoverage())] == [["nightly"]]
