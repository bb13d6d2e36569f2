"""The acceptance test on a standalone node with simulated guests: results, permissions, and what it deletes."""

import pytest

from cluster.ceph import placement
from cluster.control.acceptance_requests import PlanAcceptanceTest, ReadAcceptanceTest, StartAcceptanceTest
from cluster.control.access_requests import AclChange, UserAdd
from cluster.control.backup_requests import BackUp
from cluster.control.guest_requests import ChangeGuest, CreateGuest, GuestInventory
from cluster.control.job_requests import AddBackupJob, BackupCoverage
from cluster.control.storage_requests import StorageAdd, VolumeList
from cluster.control.task_requests import TaskStop
from cluster.errors import Conflict, Forbidden, InvalidInput
from cluster.node.acceptance.messages import CheckReset
from cluster.node.wiring.on_demand.acceptance import acceptance_steps
from cluster.replica.operations import Mkdir, Write
from cluster.snapshots import schedules
from tests.node.alone import alone
from tests.waiting import until

ROOT, ANN, VMID = "root@pam", "ann@pve", 900_000_001


@pytest.fixture
async def node(tmp_path):
    async with alone(tmp_path / "node", hypervisor="simulated", expects_emulation=True) as running:
        yield running


async def finish(node, request):
    return await node.daemon.tasks.wait((await node.ask(request))["upid"], 120)


async def create(node, vmid, name, **settings):
    assert not (await finish(node, CreateGuest({"name": name, "virtio0": "local:0.01", **settings}, vmid))).failed


async def volumes(node):
    return {each["volid"] for each in await node.ask(VolumeList(ROOT, "local"))}


async def abandon(node, vmid):
    """The entry of a test that no longer runs."""
    entry = b'{"upid": "ended", "node": "alpha", "backup_storage": "local"}'
    await node.change(Mkdir("acceptance-test/guests", parents=True), Write(f"acceptance-test/guests/{vmid}", entry))


@pytest.mark.slow
async def test_a_standalone_node_skips_what_needs_a_cluster_and_ignores_vzdump_conf(node, tmp_path):
    await create(node, 100, "web")
    await finish(node, BackUp({"vmid": "100", "storage": "local"}))
    before = await volumes(node)
    (tmp_path / "node/vzdump.conf").write_text("script: /bin/false\nprotected: 1\n")
    assert await node.ask(ReadAcceptanceTest()) is None
    task = await finish(node, StartAcceptanceTest())
    run = await node.ask(ReadAcceptanceTest())
    assert not task.failed and run["status"] == "passed", run["report"]
    results = {each["check"]: each["status"] for each in run["results"]}
    assert [results[each] for each in ("storage", "backup", "network", "migration")] == ["ok", "ok", *["skipped"] * 2]
    assert "simulates its guests" in run["report"]
    assert await volumes(node) == before and [*node.daemon.guests.files.ids()] == [100] and not run["leftovers"]


@pytest.mark.slow
async def test_an_inactive_storage_fails_with_its_cause(node):
    settings = {"path": "/nonexistent/nas", "is_mountpoint": "1", "content": "images"}
    await node.ask(StorageAdd(ROOT, "nas", "dir", settings))
    task = await finish(node, StartAcceptanceTest(storages=["nas"]))
    assert task.status == "Failed checks: 1. alpha: Storage nas"
    assert "/nonexistent/nas" in (await node.ask(ReadAcceptanceTest()))["report"]


async def test_a_stopped_test_deletes_its_vm_which_no_job_selects(node):
    await node.ask(AddBackupJob({"all": "1", "schedule": "2100-01-01", "storage": "local"}))
    settings = ("all 1", "owner root@pam", "uid 1", "since 4102444800", "schedule daily", "keep-last 1")
    await node.write(schedules.PATH, "schedule: all\n" + "".join(f"\t{each}\n" for each in settings))
    daemon = node.daemon
    upid = (await node.ask(StartAcceptanceTest()))["upid"]
    with pytest.raises(Conflict, match="already running on alpha"):
        await node.ask(StartAcceptanceTest())
    await until(daemon.guests.files.ids)
    assert len(await node.ask(GuestInventory())) == 1 and await node.ask(BackupCoverage()) == []
    selection = daemon.snapshot_selection
    assert selection.guests(selection.schedules().valid["all"], daemon.guests.files.ids()) == []
    assert daemon.backups.start({"all": "1"}, ROOT) is None
    await node.ask(TaskStop(upid))
    await daemon.tasks.wait(upid, 120)
    run = await node.ask(ReadAcceptanceTest())
    assert (run["status"], run["leftovers"]) == ("stopped", [])
    assert not daemon.guests.files.ids() and not await volumes(node)


async def test_a_stop_during_the_cleanup_lets_it_finish(node):
    tasks = node.daemon.tasks
    upid = (await node.ask(StartAcceptanceTest()))["upid"]
    tasks.subscribe(lambda event: getattr(event, "type", "") == "qmstop" and not event.status and tasks.stop(upid))
    assert (await tasks.wait(upid, 120)).status == "stopped"
    assert not node.daemon.guests.files.ids() and not (await node.ask(ReadAcceptanceTest()))["leftovers"]


async def test_the_cleanup_deletes_only_a_vm_with_an_entry_and_the_name(node):
    left, unlisted, renamed, extended = range(VMID, VMID + 4)
    for vmid in (left, unlisted, renamed, extended):
        await create(node, vmid, f"acceptance-test-{vmid}")
        await finish(node, BackUp({"vmid": str(vmid), "storage": "local"}))
    await node.ask(ChangeGuest(renamed, {"name": "mine"}))
    await node.ask(ChangeGuest(extended, {"virtio1": "local:0.01"}))
    before = await volumes(node)
    for vmid in (left, renamed, extended):
        await abandon(node, vmid)
    with pytest.raises(Conflict, match="a disk that the test did not create"):
        await node.daemon.acceptance.look()
    assert [*node.daemon.guests.files.ids()] == [unlisted, renamed, extended]
    assert await volumes(node) == {each for each in before if str(left) not in each} != before
    assert node.daemon.acceptance.leftovers() == [extended]


async def test_privileges_and_selections_are_checked_first(node):
    await node.ask(UserAdd(ROOT, ANN))
    await node.ask(AclChange(ROOT, "/", ["PVEAuditor"], [ANN]))
    assert await node.ask(ReadAcceptanceTest(ANN)) is None
    with pytest.raises(Forbidden, match=r"Sys\.Modify"):
        await node.ask(StartAcceptanceTest(user=ANN))
    await node.ask(AclChange(ROOT, "/", ["Administrator"], [ANN]))
    assert await node.ask(PlanAcceptanceTest(user=ANN))
    for path, privilege in (("/storage/local", "Datastore.AllocateSpace"), ("/nodes/alpha", "Sys.PowerMgmt")):
        await node.ask(AclChange(ROOT, path, ["NoAccess"], [ANN]))
        with pytest.raises(Forbidden, match=privilege):
            await node.ask(StartAcceptanceTest(reset="alpha", user=ANN))
    for field, value in (("nodes", ["beta"]), ("storages", ["nas"]), ("reset", "beta")):
        with pytest.raises(InvalidInput) as refused:
            await node.ask(StartAcceptanceTest(**{field: value}))
        assert [*refused.value.fields] == [field]
    with pytest.raises(Conflict, match="needs a cluster"):
        await node.ask(StartAcceptanceTest(reset="alpha"))
    assert await node.ask(ReadAcceptanceTest()) is None


async def test_a_node_with_a_guest_or_a_ceph_daemon_is_not_reset(node):
    steps = acceptance_steps(node.daemon)
    await create(node, 100, "model", template="1")
    await node.change(Write(placement.path_of("alpha"), placement.render([placement.Entry("osd", "3")])))
    with pytest.raises(Conflict, match=r"alpha must not be reset. It runs the Ceph daemons osd\.3"):
        await steps.respond(CheckReset())
    await create(node, 101, "web")
    with pytest.raises(Conflict, match=r"It has the guests 101\."):
        await steps.respond(CheckReset())
