"""Retiring a dead node for its replacement."""

import pytest

from cluster.ceph import placement
from cluster.corosync import conf
from cluster.errors import Conflict, NoQuorum, NotFound
from cluster.membership import ceph
from cluster.membership.removal import retired
from cluster.membership.removal.retire import retire_node
from cluster.node.store.operations import writes
from cluster.replica.tree import Tree
from tests.store_files.examples import commit

OWN = {"nodes/beta/qemu-server/100.conf": b"name: web\n", "storage.cfg": b"dir: x\n\tpath /x\n\tnodes beta\n"}


def retire(world, name="beta", **options):
    options = {"links": {0: "10.0.0.2"}, "address": "10.0.0.2", "dry_run": False, "may_declare_lost": True} | options
    return retire_node(world.alpha, world.additions["alpha"], world.clock, name, "root@pam", **options)


def members(world):
    return {each.name: (each.node_id, each.votes) for each in conf.parse(world.alpha.disk.conf).nodes()}


async def test_the_successor_keeps_the_guests_and_votes_but_gets_another_node_id(world):
    await world.create(world.alpha, votes=3)
    await world.join(world.beta, world.alpha, votes=2)
    await world.alpha.store_write_all(OWN)
    with pytest.raises(Conflict, match="online"):
        await retire(world)
    world.beta.engine_runs = False
    await retire(world), await retire(world)
    assert OWN.items() <= world.alpha.disk.store.files.items() and await retired.retired_ids(world.alpha) == {2}
    for options in {}, {"force": True, "nodeid": 2}:
        with pytest.raises(Conflict):
            await world.additions["alpha"].add("beta", {0: "10.0.0.2"}, **options)
    await world.additions["alpha"].add("beta", {0: "10.0.0.2"}, force=True)
    assert members(world) == {"alpha": (1, 3), "beta": (3, 2)}


async def test_half_of_the_votes_retire_only_a_silent_node_that_may_be_declared_lost(world):
    await world.create(world.alpha)
    await world.join(world.beta, world.alpha)
    world.beta.engine_runs, world.alpha.answering = False, {"beta": ("10.0.0.2",)}
    elsewhere = {"links": {0: "10.0.0.9"}, "address": "10.0.0.9", "dry_run": True}
    for error, options in (NotFound, {"name": "x"}), (NoQuorum, {"may_declare_lost": False}), (Conflict, elsewhere):
        with pytest.raises(error):
            await retire(world, **options)
    await retire(world, dry_run=True)
    assert "declare_gone" not in world.alpha.calls and "beta" in members(world)
    await retire(world)
    assert list(members(world)) == ["alpha"]


def test_a_monitor_is_erased_only_while_more_than_half_of_the_monitors_are_online():
    daemons = {name: placement.Entry("mon", name) for name in "abcd"} | {"e": placement.Entry("osd", "0")}
    tree = commit(Tree(), writes({placement.path_of(name): placement.render([it]) for name, it in daemons.items()}))
    ceph.check_erasable(tree, "d", frozenset("abc"))
    ceph.check_erasable(tree, "e", frozenset())
    with pytest.raises(Conflict):
        ceph.check_erasable(tree, "d", frozenset("abe"))
