"""A container moves by a restart: it never runs but where its file is, and keeps what it wrote as it shut down."""

import contextlib
import itertools
from pathlib import Path

import pytest

from cluster.errors import Conflict, QuireError
from cluster.hypervisor.base import Run
from cluster.node.migration.maintenance import Selection
from tests.node.migration.hall import CONTENT, ROOT, Hall
from tests.node.migration.steps import is_settled


@pytest.mark.slow
@pytest.mark.parametrize(
    "fault", ["source's daemon", "target's daemon", pytest.param("task stopped", marks=pytest.mark.exhaustive)]
)
async def test_a_fault_at_any_step_leaves_it_running_on_one_node(tmp_path: Path, fault: str) -> None:
    owners = set()
    for last in itertools.count(1):
        hall, steps = Hall(tmp_path / str(last)), []
        await hall.alpha.make_container()

        def at_step(name: str, hall: Hall = hall, steps: list[str] = steps, last: int = last) -> None:
            steps.append(name)
            assert hall.machines().keys() <= {hall.owners()[100]}
            if len(steps) == last and fault == "task stopped":
                for task in hall.alpha.runner.list():
                    hall.alpha.runner.stop(task.upid)
            elif len(steps) == last:
                (hall.alpha if "source" in fault else hall.beta).die()

        hall.at_step = at_step
        with contextlib.suppress(QuireError):
            assert "internal error" not in await hall.alpha.migrate("beta"), steps[:last]
        hall.at_step = lambda name: None
        await hall.recover()
        print(steps[:last][-3:])
        owners.add(is_settled(hall))
        if len(steps) < last:
            break
    assert owners == {"alpha", "beta"} and last > 30


async def test_what_it_writes_and_clears_as_it_shuts_down_arrives(hall: Hall) -> None:
    image = await hall.alpha.make_container()
    image.write_bytes(b"x" * len(CONTENT))
    hall.at_step = lambda name: name == "alpha before shut_down" and image.write_bytes(CONTENT)
    assert await hall.alpha.migrate("beta") == "OK" and is_settled(hall) == "beta"


async def test_one_that_does_not_shut_down_is_not_killed(hall: Hall) -> None:
    await hall.alpha.make_container()
    hall.alpha.lxc.simulated._listens = False
    assert (await hall.alpha.migrate("beta")).endswith("did not shut down within 180 s. CT 100 still runs on alpha.")
    await hall.recover()
    assert is_settled(hall) == "alpha"


async def test_a_stopped_one_stays_stopped_and_takes_its_snapshots_along(hall: Hall) -> None:
    await hall.alpha.make_container(runs=False)
    await hall.alpha.outcome(hall.alpha.containers.snapshots.take(100, "before", ROOT))
    assert await hall.alpha.migrate("beta", online=False, storages={"": "fast"}) == "OK" and not hall.machines()
    assert await hall.beta.outcome(hall.beta.containers.snapshots.roll_back(100, "before", ROOT)) == "OK"
    assert hall.images() == {f"beta/fast/images/100/vm-100-disk-{number}.raw": True for number in (1, 2)}


async def test_a_folder_of_the_node_hinders_unless_all_nodes_have_it(hall: Hall) -> None:
    await hall.alpha.make_container(100, "mp0: /srv,mp=/srv")
    await hall.alpha.make_container(101, "mp0: /srv,mp=/srv,shared=1")
    with pytest.raises(Conflict, match="/srv is a local directory"):
        await hall.alpha.migrate("beta")
    assert await hall.alpha.migrate("beta", 101) == "OK"


async def test_maintenance_restarts_a_container_only_when_asked_and_brings_it_back(hall: Hall) -> None:
    await hall.alpha.make_container()
    maintenance, pace = hall.alpha.migration.maintenance, {"workers": None, "deadline_s": 60}
    assert "Not migrated: 100" in await hall.alpha.outcome(maintenance.begin(ROOT, Selection(stopped=True), **pace))
    assert await hall.alpha.outcome(maintenance.begin(ROOT, Selection(restart=True), **pace)) == "OK"
    assert hall.machines() == {"beta": Run.RUNNING}
    assert await hall.alpha.outcome(maintenance.end(ROOT, bring_back=True, **pace)) == "OK"
    assert is_settled(hall) == "alpha"
