"""A cluster of two loses power while it moves to another link, and one node stays off beyond the timeout."""

import pytest

from demo.visitor import eventually
from tests.campaign import conditions, facts, invariants
from tests.campaign.steps import life_of

pytestmark = [pytest.mark.corosync, pytest.mark.slow, pytest.mark.exhaustive, pytest.mark.timeout(600)]

TRIAL, CONFIRM_S = "/cluster/config/links/trial", 30


@pytest.mark.parametrize("is_confirmed", [True, False])
def test_both_nodes_meet_on_the_links_that_apply(is_confirmed):
    with life_of() as life:
        life.run_all(["join", "change-links"])
        world = life.world
        first, second = world.members
        addresses = ",".join(f"{host}={host.links['link1']}" for host in world.members)
        link = "link1" if is_confirmed else "link0"
        with world.promising({("links", host.name): (host.links[link],) for host in world.members}):
            first.put("/cluster/config/links", link0="remove", link1=addresses, **{"confirm-s": CONFIRM_S})
            eventually("link 0 is removed", lambda: "ring0_addr" not in committed(second), 60)
            world.until(lambda: False, 2)  # the store saves what it has applied once a second
            invariants.write(world, first)  # and flushes that with the next write
            if is_confirmed:
                first.post(TRIAL)
        with conditions.impairing(world, first, second):
            world.power_off(first, second)
            world.boot(first)
            world.until(lambda: "reverting locally" in first.log.read_text(), CONFIRM_S)
            world.boot(second)
        invariants.settle(world)
        assert not world.followed


def committed(host):
    return facts.files_of(host)["corosync.conf"].decode()
