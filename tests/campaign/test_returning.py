"""Ways to return that need a particular choice of nodes, which the grid leaves to chance."""

import pytest

from demo.visitor import Refused
from tests.campaign import advice, invariants
from tests.campaign.hosts import INTERFACES
from tests.campaign.operations import membership
from tests.campaign.steps import life_of

pytestmark = [pytest.mark.corosync, pytest.mark.slow, pytest.mark.timeout(600)]


@pytest.fixture(scope="module")
def life():
    with life_of() as life:
        life.run_all(["join", "join"])
        yield life


def test_a_repair_with_a_typo_is_refused_or_can_be_repeated(life):
    world = life.world
    first, second, _ = world.members
    repair = ("pvecm", "links", "repair")
    with pytest.raises(Refused, match="has quorum"):
        first.run_tool(*repair, f"--link0={first}=10.77.0.99")
    world.power_off(*world.members)
    for host in world.members:
        host.renumber(INTERFACES[:2])
    world.boot(*world.members)
    advice.await_banner(world, first, ("address-changed",))
    options = [f"--{link}={','.join(f'{each}={each.links[link]}' for each in world.members)}" for link in first.links]
    with pytest.raises(Refused, match="lacks an address"):
        first.run_tool(*repair, options[0])
    first.run_tool(*repair, *(each.replace(second.address(each[2:7]), "10.77.9." + each[6]) for each in options))
    with world.promising({("links", host.name): tuple(host.links.values()) for host in world.members}):
        for host in (first, second):
            host.run_tool(*repair, *options)
    invariants.settle(world)  # the third node receives the committed addresses over HTTPS
    assert not world.followed


def test_a_node_returns_although_every_member_that_it_knows_is_gone(life):
    world = life.world
    absent, *former = world.members
    world.power_off(absent)
    world.impaired[absent] += 1
    invariants.check_now(world)
    for _ in former:
        assert len(list(membership.join(world))) == 1
        invariants.check_now(world)
    actor = next(host for host in world.members if host not in (absent, *former))
    for host in former:
        with membership.departure(world, host):
            world.task(actor, f"/cluster/config/nodes/{host}/removal")
        world.retire(host)
        invariants.check_now(world)
    world.boot(absent)
    world.impaired[absent] -= 1
    invariants.settle(world)
    assert absent in world.members and not world.followed
