"""Ways to return that need a particular choice of nodes, which the grid leaves to chance."""

import contextlib
import re
import signal
from concurrent.futures import ThreadPoolExecutor

import pytest

from cluster.membership.join.add_node import PENDING_S
from demo.places import MOUNT
from demo.visitor import Refused, eventually
from lab import faults
from lab.kernel import nft
from tests.campaign import advice, conditions, invariants
from tests.campaign.hosts import INTERFACES
from tests.campaign.operations import membership
from tests.campaign.steps import OK, life_of

pytestmark = [pytest.mark.corosync, pytest.mark.slow, pytest.mark.timeout(600)]


@pytest.fixture(scope="module")
def life():
    with pytest.MonkeyPatch.context() as patch:
        patch.setenv("CAMPAIGN_PENDING_JOIN_S", str(PENDING_S))  # a delayed join can outlast the campaign's deadline
        with life_of() as life:
            life.run_all(["join", "join"])
            yield life


def test_the_repair_of_a_single_node_is_committed():
    with life_of() as life:
        conditions.renumber(life.world, (), INTERFACES)
        invariants.settle(life.world)
        assert life.world.facts["links", "alpha"] == tuple(life.world.members[0].links.values())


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


@contextlib.contextmanager
def delayed_join(world):
    """The body runs when the new node is listed, but its corosync receives nothing yet."""
    host = world.spare()
    network = world.lab.netns(host.name)
    nft(network, ["table ip late { chain in { type filter hook input priority 0; meta l4proto udp drop; }; }"])
    with ThreadPoolExecutor(1) as threads:
        joining = threads.submit(membership.join_with, world, host)
        eventually("the node has its corosync.conf", lambda: host.is_clustered, 60)
        yield host
        nft(network, ["delete table ip late"])
        joining.result()
    invariants.settle(world)


def test_a_join_survives_a_writable_member_that_has_missed_the_reload(life):
    world = life.world
    ids = {row["name"]: int(row["nodeid"]) for row in world.members[0].get("/cluster/config/nodes")}
    # The member with the highest ID must pass the token to the new node, so the ring stalls.
    world.contact, _, late = sorted(world.members, key=lambda host: ids[host.name])
    with contextlib.ExitStack() as partition:
        partition.enter_context(conditions.impairing(world, late))
        partition.enter_context(conditions.web_port_cut(world, late))  # or readmission would restart its corosync
        partition.callback(faults.heal, world.lab)
        faults.cut(world.lab, [late.name], conditions.others(world, late))
        invariants.check_now(world)
        with delayed_join(world) as host:
            partition.close()
            world.require(2, "it has the new file", lambda: host.name in late.path(advice.CONF).read_text(), 60)
    life.run("remove")
    world.followed.clear()


def test_a_join_survives_an_edit_of_corosync_conf(life):
    world = life.world
    world.contact = membership.contact(world)
    with delayed_join(world):
        advice.edit_configuration(world.contact, lambda text: text)
        world.contact.command("corosync-cfgtool", "-R")
    life.run("remove")  # the next test then joins a node under the name of a removed one
    world.followed.clear()


@pytest.mark.exhaustive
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


@pytest.mark.exhaustive
def test_a_repair_reaches_a_node_that_has_missed_an_edit(life):
    world = life.world
    absent, *others = world.members
    with conditions.impairing(world, absent):
        world.power_off(absent)
        invariants.check_now(world)
        assert len(list(membership.edit_by_hand(world))) == 1
        world.power_off(*others)
    for host in world.members:
        host.renumber(INTERFACES)
    world.boot(absent, others[0])
    options = [f"--{link}={','.join(f'{each}={each.links[link]}' for each in world.members)}" for link in absent.links]
    with world.promising({("links", host.name): tuple(host.links.values()) for host in world.members}):
        for host in (absent, others[0]):
            host.run_tool("pvecm", "links", "repair", *options)
    world.require(1, "the two nodes accept a write", lambda: invariants.write(world, absent), 60)
    world.boot(others[1])
    with contextlib.suppress(Refused):  # the majority may have reached it already
        others[1].run_tool("pvecm", "links", "repair", *options)
    invariants.settle(world)


@pytest.mark.exhaustive
def test_a_node_stays_withdrawn_while_another_one_is_removed(life):
    world = life.world
    life.run("join")
    one, other, actor, leaving = world.members
    with conditions.impairing(world, one, other, only_some=True):
        faults.cut(world.lab, [one.name], [other.name])
        (withdrawn,) = world.require(
            1, "a node withdraws", lambda: [x for x in (one, other) if advice.has_banner(x, "withdrawn")], 60
        )
        invariants.check_now(world)
        with membership.departure(world, leaving):
            actor.run_tool("pvecm", "delnode", leaving.name)
        world.require(2, "it gets the change", lambda: leaving.name not in withdrawn.path(advice.CONF).read_text(), 60)
        invariants.check_now(world)
        assert advice.has_banner(withdrawn, "withdrawn") and withdrawn.loaded_version() is None
        faults.heal(world.lab)
    invariants.settle(world)


@pytest.mark.exhaustive
def test_half_of_the_votes_stay_while_the_rest_cannot_write(life):
    world = life.world
    life.run("change-votes")
    heavy, failing, actor = sorted(world.members, key=lambda host: -world.facts["votes", host.name])
    with conditions.impairing(world, failing), conditions.faulty_disk(world, failing) as disk:
        eventually("all nodes accept a write", lambda: not invariants.writers(world, world.members)[1], 60)
        disk.fail()
        with pytest.raises(Refused, match=r"remaining nodes|would have no quorum"):
            actor.run_tool("pvecm", "delnode", heavy.name)
    invariants.settle(world)


@pytest.mark.exhaustive
def test_a_node_that_loses_power_before_its_vote_is_dropped_can_still_give_it(life):
    world = life.world
    actor, absent, leaver = sorted(world.members, key=lambda host: -world.facts["votes", host.name])
    pattern = rf"  node {{\n    name: {leaver}\n[^}}]*}}\n"
    world.entries[leaver] = re.search(pattern, leaver.path(advice.CONF).read_text())[0]
    with conditions.impairing(world, absent, leaver):
        with conditions.faulty_disk(world, leaver) as disk, ThreadPoolExecutor(1) as threads:
            world.power_off(absent)
            world.require(1, "the two nodes accept a write", lambda: invariants.write(world, leaver), 60)
            disk.slow_down(2000)
            edit = threads.submit(advice.edit_configuration, actor, lambda text: re.sub(pattern, "", text))
            stored = actor.path(f"{MOUNT}/corosync.conf")
            eventually("the edit is committed", lambda: not re.search(pattern, stored.read_text()), 60)
            world.power_off(leaver)
            edit.result()
        advice.await_banner(world, actor, ("no-quorum",))
        actor.command("corosync-cfgtool", "-R")
        world.boot(leaver)
        world.require(1, "the vote is dropped", lambda: invariants.write(world, actor), 60)
        world.boot(absent)
    advice.ACTIONS["not-listed"](world, leaver)
    invariants.settle(world)


@pytest.mark.parametrize("is_lost", [False, True])
@pytest.mark.exhaustive
def test_an_unlisted_node_stays_until_the_rest_can_drop_its_vote(life, is_lost):
    world = life.world
    heavy, absent, actor = sorted(world.members, key=lambda host: -world.facts["votes", host.name])
    pattern = rf"  node {{\n    name: {heavy}\n[^}}]*}}\n"
    world.entries[heavy] = re.search(pattern, heavy.path(advice.CONF).read_text())[0]
    with conditions.impairing(world, absent, heavy):
        world.power_off(absent)
        invariants.check_now(world)
        advice.edit_configuration(actor, lambda text: re.sub(pattern, "", text))
        for host in (heavy, actor):
            host.stop_daemon(signal.SIGTERM)  # so that it has saved the commit
        world.power_off(heavy, actor)
        if is_lost:
            world.boot(actor, absent)
            advice.await_banner(world, actor, ("no-quorum",))
            words = ("pvecm", "delnode", heavy.name, "--gone-for-good")
            with membership.departure(world, heavy):
                world.require(3, "the vote is dropped", lambda: [actor.run_tool(*words)], 60)
            world.boot(heavy)
        else:
            world.boot(heavy, actor)
            world.require(1, "the two nodes accept a write", lambda: invariants.write(world, actor), 60)
            world.boot(absent)
            world.require(2, "the unlisted node stops corosync", lambda: heavy.loaded_version() is None, 60)
    world.require(1, "the rest accepts a write", lambda: invariants.write(world, absent), 60)
    if not is_lost:
        advice.ACTIONS["not-listed"](world, heavy)
    invariants.settle(world)


@pytest.mark.exhaustive
def test_a_qdevice_can_be_set_up_after_the_cluster_was_renamed(life):
    assert [life.run(step) for step in ("rename-cluster", "change-qdevice")] == [OK, OK]


@pytest.mark.exhaustive
def test_a_node_with_a_full_disk_takes_its_new_name(life):
    world = life.world
    actor, host = world.members[:2]
    conditions.fill_disk(host)
    with world.promising({("member", host.name): "renamed"}):
        actor.run_tool("pvecm", "rename", "node", world.name_of(host), "renamed")
    world.require(2, "the node has its new name", lambda: host.node == "renamed", 60)
    advice.free_space(world, host)
    invariants.settle(world)
    host.shut_down()
    world.boot(host)
    assert host.node == "renamed" and host.log.read_text().count("was renamed to") == 1
    invariants.settle(world)


@pytest.mark.exhaustive
def test_a_node_passes_on_its_higher_version_although_no_store_has_saved_its_rename():
    with life_of() as life:
        steps = ("join@962", "rename-node+invalid-edit@599", "-invalid-edit@134")
        assert [life.run(step) for step in steps] == [OK] * len(steps)
