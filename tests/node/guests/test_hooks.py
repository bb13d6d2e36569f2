"""Real hook scripts, around simulated VMs and containers."""

import shutil

import pytest

from cluster.errors import Conflict, TaskFailed
from cluster.guests.config import parse
from cluster.guests.keys import Kind
from cluster.node.guests.tasks import Account
from cluster.storage.definition import storages
from cluster.storage.directory import DirectoryVolumes
from tests.node.guests.office import Office
from tests.node.migration.hall import Hall

ROOT, PHASES = "root@pam", ["pre-start", "post-start", "pre-stop", "post-stop"]
both_kinds = pytest.mark.parametrize("kind", Kind)


@pytest.fixture
def script(tmp_path):
    (path := tmp_path / "snippets/hook").parent.mkdir()
    path.write_text('#!/bin/sh\necho "$1:$2"; echo "$2" >>"$0.log"\n')
    path.chmod(0o755)
    return path


@pytest.fixture
async def office(tmp_path, kind):
    office = Office(tmp_path / "guests")
    (storage,) = (each for each in storages(f"dir: fast\n\tpath {tmp_path}\n".encode()) if each.name == "fast")
    office.volumes.storages["fast"] = DirectoryVolumes(storage)
    await office.files.create(100, parse(b"hookscript: fast:snippets/hook", kind), ROOT)
    return office


@pytest.fixture
def power(office, kind):
    return office.power if kind is Kind.MACHINE else office.containers.power


def phases(script):
    log = script.with_suffix(".log")
    return log.read_text().split() if log.exists() else []


@both_kinds
async def test_every_phase_is_logged_in_the_task(power, script):
    await power.power_on(task := Account(""), 100)
    await power.soft_off(task, 100, 60, force=True)
    assert [line for line in task.lines if line.startswith("100:")] == [f"100:{each}" for each in PHASES]


@both_kinds
async def test_post_stop_runs_for_a_guest_that_stops_by_itself(power, script):
    await power.power_on(Account(""), 100)
    await power.power_off(100)
    await power.hooks.poll()
    assert phases(script) == ["pre-start", "post-start", "post-stop"]


@both_kinds
@pytest.mark.parametrize(("mode", "status"), [(0o755, 3), (0o644, 126)])
async def test_a_failing_pre_start_aborts_the_start(power, script, mode, status):
    script.write_text("#!/bin/sh\nexit 3\n")
    script.chmod(mode)
    with pytest.raises(TaskFailed, match=f"hookscript error for 100 on pre-start: .* exit status {status}"):
        await power.power_on(Account(""), 100)
    assert not await power.is_up(100)


@pytest.mark.parametrize(("kind", "hibernated"), [(Kind.MACHINE, False), (Kind.MACHINE, True), (Kind.CONTAINER, False)])
async def test_a_guest_stays_off_if_its_node_loses_the_right_to_run_it_during_pre_start(
    office, power, script, hibernated
):
    def check(guest_id):
        if phases(script)[-1:] == ["pre-start"]:
            raise Conflict("no quorum")

    if hibernated:
        await power.power_on(Account(""), 100)
        power.hibernate(100, ROOT, "local")
        assert await office.tasks.outcome() == "OK"
    office.guard.side_effect = check
    with pytest.raises(Conflict, match="no quorum"):
        await power.power_on(Account(""), 100)
    await power.hooks.poll()
    assert not await power.is_up(100) and phases(script)[-2:] == ["pre-start", "post-stop"]


async def test_a_live_migration_does_not_wait_for_post_start(script, tmp_path):
    hall = Hall(tmp_path / "nodes")
    nodes = hall.alpha, hall.beta
    source, target = (shutil.copytree(script.parent, node.folder / "local/snippets") / "hook" for node in nodes)
    await hall.alpha.make(more="hookscript: local:snippets/hook")
    assert await hall.alpha.migrate("beta", online=True) == "OK"
    assert phases(target) == ["pre-start"]
    for node in nodes * 2:
        await node.power.hooks.poll()
    assert (phases(source)[2:], phases(target)) == (["post-stop"], ["pre-start", "post-start"])
