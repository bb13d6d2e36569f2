"""A member that came back at another address: what its machine says, and how one node's address is changed."""

from __future__ import annotations

from typing import Any

import pytest

from cluster.corosync import conf
from cluster.errors import Conflict, NoQuorum, Unavailable
from cluster.membership.links.move_node import Move, move_node, plan_move
from cluster.membership.links.plan import LinkSpec, plan_links
from cluster.membership.preflight.own_addresses import lost_addresses
from cluster.membership.removal import tombstone
from cluster.membership.removal.undo import removed_nodes, undo_removal
from cluster.model import Link, Node

ELSEWHERE = LinkSpec(0, {"gamma": "10.0.0.33"})


def cluster(*names: str, links: int = 1) -> conf.Document:
    nodes = [
        Node(name, place, 1, tuple(Link(link, f"10.{link}.0.{place}") for link in range(links)))
        for place, name in enumerate(names, 1)
    ]
    document = conf.new("office", nodes[0])
    for node in nodes[1:]:
        document = conf.add_node(document, node)
    return document


THREE = cluster("alpha", "beta", "gamma")


# --- what the machine says --------------------------------------------------------------------------------------------


def test_a_machine_that_has_another_address_says_so_and_how_to_change_it() -> None:
    own = {"127.0.0.1": "127.0.0.1/8", "192.168.1.9": "192.168.1.9/24", "10.0.0.33": "10.0.0.33/24"}
    assert lost_addresses(THREE, "gamma", own) == (
        "This host no longer has 10.0.0.3, its address on link 0; it has 10.0.0.33. Restore the address, or "
        "change the link. If no node has quorum, use Repair links or pvecm links repair. Otherwise run this on a node "
        "with quorum: pvecm links set --link0 gamma=10.0.0.33"
    )


def test_a_machine_with_no_address_in_the_cluster_s_network_names_none() -> None:
    said = lost_addresses(THREE, "gamma", {"192.168.1.9": "192.168.1.9/24"})
    assert "no longer has 10.0.0.3" in said and "it has" not in said and "gamma=ADDRESS" in said


def test_a_machine_that_has_its_addresses_says_nothing() -> None:
    assert lost_addresses(THREE, "gamma", {"10.0.0.3": "10.0.0.3/24"}) == ""
    assert lost_addresses(None, "gamma", {}) == lost_addresses(THREE, "delta", {}) == ""


# --- the plan ---------------------------------------------------------------------------------------------------------


def test_the_address_of_an_absent_node_alone_is_a_move() -> None:
    move = plan_move(THREE, [ELSEWHERE], {"alpha", "beta"})
    assert move == Move(Node("gamma", 3, 1, (Link(0, "10.0.0.33"),)))
    assert move.steps == ("Remove the entry of the offline node gamma", "Add it again at 10.0.0.33")


@pytest.mark.parametrize(
    ("wish", "online"),
    [
        (ELSEWHERE, {"alpha", "beta", "gamma"}),
        (LinkSpec(0, {"gamma": "10.0.0.33", "beta": "10.0.0.22"}), {"alpha"}),
        (LinkSpec(0, {"gamma": "10.0.0.33"}, priority=9), {"alpha", "beta"}),
        (LinkSpec(1, {"gamma": "10.1.0.33"}), {"alpha", "beta"}),
        (LinkSpec(0, {"gamma": "10.0.0.3"}), {"alpha", "beta"}),
    ],
)
def test_anything_else_is_a_change_of_links(wish: LinkSpec, online: set[str]) -> None:
    assert plan_move(THREE, [wish], online) is None


def test_an_address_that_another_node_has_is_refused() -> None:
    with pytest.raises(Conflict, match=r"10\.0\.0\.2 is already the address of beta"):
        plan_move(THREE, [LinkSpec(0, {"gamma": "10.0.0.2"})], {"alpha", "beta"})


def test_a_node_that_is_here_is_told_to_be_away_first_where_it_has_one_link() -> None:
    with pytest.raises(Conflict, match="gamma can be moved on its own while it is offline"):
        plan_links(THREE, [ELSEWHERE])
    assert plan_links(cluster("alpha", "beta", "gamma", links=2), [ELSEWHERE]).steps


# --- the move ---------------------------------------------------------------------------------------------------------


@pytest.fixture
async def three(world: Any) -> Any:
    await world.three_nodes()
    world.gamma.engine_runs = False
    return world


async def moved(world: Any, told: list[str]) -> None:
    document = conf.parse(world.alpha.disk.store.files["corosync.conf"])
    move = plan_move(document, [ELSEWHERE], await world.alpha.online_nodes())
    assert move is not None
    await move_node(world.alpha, world.additions["alpha"], world.clock, move, "root@pam", told.append)


def address(world: Any) -> str:
    return conf.parse(world.beta.disk.store.files["corosync.conf"]).node("gamma").links[0].address


async def test_it_is_listed_at_its_new_address_and_let_in_again(three: Any) -> None:
    told: list[str] = []
    before = conf.parse(three.alpha.disk.conf)
    await moved(three, told)
    after = conf.parse(three.alpha.disk.conf)
    assert address(three) == "10.0.0.33" and len(told) == 3
    assert after.config_version == before.config_version + 2, "corosync changes no address of a node that it lists"
    assert [(node.name, node.node_id) for node in after.nodes()] == [
        (node.name, node.node_id) for node in before.nodes()
    ]
    assert tombstone.read(three.alpha.disk.store.files[tombstone.stone_path("gamma")]).reinstated
    assert await removed_nodes(three.alpha) == []


async def test_one_that_is_interrupted_is_taken_back_as_a_removal_is(three: Any) -> None:
    three.alpha.fail_after["activate_configuration"] = Unavailable("the daemon is stopped")
    with pytest.raises(Unavailable):
        await moved(three, [])
    three.alpha.fail_after.clear()
    assert [stone.name for stone in await removed_nodes(three.alpha)] == ["gamma"]
    await undo_removal(three.alpha, three.additions["alpha"], three.clock, "gamma", "root@pam")
    assert address(three) == "10.0.0.3"


async def test_without_quorum_the_machine_needs_its_former_address(three: Any) -> None:
    three.beta.engine_runs = False
    with pytest.raises(NoQuorum, match="Restore its previous address"):
        await moved(three, [])
