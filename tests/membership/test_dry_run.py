"""What a workflow would do is told by the workflow itself, and asking changes nothing anywhere."""

from __future__ import annotations

from typing import Any

from cluster.control.membership_requests import Preview
from cluster.membership.create import plan_create, preview_create
from cluster.membership.join.plan import plan_join
from cluster.membership.join.workflow import preview_join
from cluster.membership.removal.leave import preview_leave
from cluster.secret import Secret
from tests.membership.world import FINGERPRINTS, PASSWORD


def everything(world: Any) -> list[Any]:
    hosts = world.network.hosts
    return [*(host.disk.snapshot() for host in hosts), *(world.journal(host).read() for host in hosts)]


async def foretold_join(world: Any, **wishes: Any) -> Preview:
    wishes = {"fingerprint": FINGERPRINTS[world.alpha.address], "password": PASSWORD} | wishes
    password = Secret(wishes.pop("password"))
    plan = plan_join(world.beta, world.alpha.address, wishes.pop("fingerprint"), password, **wishes)
    return await preview_join(world.beta, plan, world.peer, "root@pam", world.clock)


async def test_the_plan_of_a_creation_names_the_steps_that_run_and_touches_nothing(world: Any) -> None:
    before = everything(world)
    plan = plan_create(world.alpha, "demo", {})
    told = await preview_create(world.alpha, plan, "root@pam", world.clock)
    assert everything(world) == before and told.obstacle == ""
    story = await world.create(world.alpha)
    assert [line.partition(":")[0] for line in story.lines[:-1]] == list(told.steps)


async def test_a_creation_that_would_be_refused_says_why(world: Any) -> None:
    world.alpha.disk.key = b"k" * 256
    await world.create(world.alpha)
    told = await preview_create(world.alpha, plan_create(world.alpha, "more", {}), "root@pam", world.clock)
    assert "already a member of the cluster demo" in told.obstacle


async def test_the_plan_of_a_join_asks_the_peer_and_adds_nobody(world: Any) -> None:
    await world.create(world.alpha)
    before = everything(world)
    told = await foretold_join(world)
    assert told.obstacle == "" and "Synchronize the cluster configuration" in told.steps
    assert everything(world) == before
    assert not [path for _, path, _ in world.peer_calls if path.startswith("/cluster/config/nodes/")]


async def test_a_wrong_password_is_found_before_anything_is_done(world: Any) -> None:
    await world.create(world.alpha)
    assert "password" in (await foretold_join(world, password="wrong")).obstacle


async def test_links_that_do_not_fit_the_cluster_are_found_as_well(world: Any) -> None:
    await world.create(world.alpha)
    world.beta.addresses["10.1.0.2"] = "10.1.0.2/24"
    assert "uses the links 0" in (await foretold_join(world, links={0: "10.0.0.2", 1: "10.1.0.2"})).obstacle


async def test_leaving_without_quorum_says_what_force_would_do(world: Any) -> None:
    await world.three_nodes()
    before = everything(world)
    told = await preview_leave(world.gamma, False, "root@pam", world.clock)
    assert told.obstacle == "" and told.steps[0].startswith("Check that the cluster can continue")
    assert everything(world) == before
    for host in (world.alpha, world.beta):
        await host.stop_engine()
    alone = await preview_leave(world.gamma, False, "root@pam", world.clock)
    forced = await preview_leave(world.gamma, True, "root@pam", world.clock)
    assert "Use force to leave without updating" in alone.obstacle
    assert forced.obstacle == "" and "The cluster is not updated" in forced.warnings[0]
