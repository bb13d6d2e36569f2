"""Work on a container's volumes: however it is cut off, the images that exist are those that its file names."""

import contextlib
import itertools
from functools import partial
from pathlib import Path

import pytest

from cluster.errors import Conflict, InvalidInput, QuireError
from cluster.guests.config_volumes import volumes_of
from cluster.guests.keys import Kind
from cluster.hypervisor.base import Run
from cluster.hypervisor.containers.base import Seed
from cluster.node.guests.lifecycle.settings import Wanted
from tests.node.guests.office import Office
from tests.node.migration.hall import ROOT, Hall, Node


async def do(node: Node, what: str) -> str:
    own = node.containers
    if what == "mount":
        await own.settings.change(100, Wanted({"mp0": "local:0.01,mp=/srv"}), ROOT, print)
        return "OK"
    if what == "template":
        await own.provisioning.make_template(100, ROOT)
        return "OK"
    if what == "create":
        upid, _ = await own.provisioning.create({"rootfs": "local:0.01"}, Seed(__file__), ROOT)
    elif what == "clone":
        upid, _ = await own.provisioning.clone(100, ROOT, None, {})
    elif what == "move":
        upid = own.volumes.move(100, "rootfs", "fast", ROOT, delete=True)
    else:
        upid = getattr(own.snapshots, what)(100, "second" if what == "take" else "first", ROOT)
    return await node.outcome(upid)


@pytest.mark.parametrize("what", ["create", "clone", "take", "delete", "roll_back", "move", "mount", "template"])
async def test_a_daemon_that_dies_at_any_step_leaves_no_lock_no_stray_image_and_nothing_paused(
    tmp_path: Path, what: str
) -> None:
    for last in itertools.count(1):
        hall, steps, outcome = Hall(tmp_path / str(last)), itertools.count(1), ""
        node = hall.alpha
        await node.make_container(runs=what not in ("move", "template"))
        if what != "template":
            await node.outcome(node.containers.snapshots.take(100, "first", ROOT))
        hall.at_step = lambda _, node=node, steps=steps, last=last: next(steps) == last and node.die()
        with contextlib.suppress(QuireError):
            outcome = await do(node, what)
        hall.at_step, has_died = lambda name: None, node.is_dead
        await hall.recover()
        configs = [node.files.here(each).config for each in hall.owners()]
        named = {f"alpha/{volume.replace(':', '/images/')}" for each in configs for volume in volumes_of(each)}
        assert hall.images().keys() == named and (what in ("create", "mount") or all(hall.images().values())), last
        assert not any("lock" in each.main or each.special for each in configs), last
        assert Run.PAUSED not in hall.machines().values() and "internal error" not in outcome
        if not has_died:
            break
    assert outcome == "OK" and last > 8


@pytest.fixture
async def node(tmp_path: Path) -> Node:
    alpha = Hall(tmp_path).alpha
    await alpha.make_container(more="unprivileged: 1\nlxc.init.cwd: /app")
    return alpha


async def test_a_running_one_takes_limits_at_once_and_the_rest_at_its_next_start(node: Node) -> None:
    change = partial(node.containers.settings.change, warn=print)
    assert await change(100, Wanted({"memory": "64", "net0": "name=eth0"}), ROOT) == ["net0"]
    assert node.lxc.simulated.told(100)[-1][1]["memory"] == "64"
    node.lxc.simulated.refuse["limit"] = "too little"
    assert await change(100, Wanted({"memory": "16"}), ROOT) == ["memory"]
    assert node.files.settings(100)["memory"] == "64"
    await node.outcome(await node.containers.power.end(100, ROOT, "reboot"))
    assert node.files.settings(100)["memory"] == "16" and "net0" in node.files.settings(100)


@pytest.mark.parametrize(
    "wanted",
    [
        Wanted({"unprivileged": "0"}), Wanted({}, ("unprivileged",)), Wanted({}, ("rootfs",)),
        Wanted({"rootfs": "local:8"}), Wanted({"mp0": "local:100/vm-100-disk-1.raw,mp=/snapshot"}),
    ],
)  # fmt: skip
async def test_its_walls_its_root_and_its_snapshots_are_not_changed_by_a_setting(node: Node, wanted: Wanted) -> None:
    await do(node, "take")
    with pytest.raises(InvalidInput):
        await node.containers.settings.change(100, wanted, ROOT, print)


async def test_going_back_keeps_later_volumes_as_unused_ones_and_its_lxc_lines(node: Node) -> None:
    await node.outcome(node.containers.snapshots.take(100, "first", ROOT))
    assert [await do(node, each) for each in ("mount", "roll_back")] == ["OK", "OK"]
    config = node.files.here(100).config
    assert config.main["unused0"] == "local:100/vm-100-disk-2.raw" and config.raw[""] == [("lxc.init.cwd", "/app")]
    await node.containers.settings.change(100, Wanted({}, ("unused0",)), ROOT, print)
    assert len(node.hall.images()) == 2


async def test_a_deleted_one_comes_back_as_a_container_or_goes_with_its_snapshots(node: Node) -> None:
    await do(node, "take")
    with pytest.raises(Conflict, match="container is running"):
        await node.containers.provisioning.destroy(100, ROOT)
    await node.outcome(await node.containers.provisioning.destroy(100, ROOT, force=True))
    await node.deleted.bring_back(100, ROOT)
    assert node.files.kind(100) is Kind.CONTAINER and not node.hall.machines()
    await node.outcome(await node.containers.provisioning.destroy(100, ROOT, for_good=True))
    assert not node.hall.images()


async def test_machines_and_containers_start_in_one_order(office: Office) -> None:
    await office.containers.provisioning.create({"rootfs": "local:1", "startup": "order=1"}, Seed(__file__), ROOT, 101)
    await office.tasks.outcome()
    office.together.start([], ROOT, force=True)
    await office.tasks.outcome()
    assert [line for line in office.tasks.lines if "done" in line] == ["CT 101: done", "VM 100: done"]
