"""Every kind of migration obeys the HA rules, also while other migrations are in progress."""

import asyncio
from types import SimpleNamespace

import pytest

from cluster.availability.agent import Agent
from cluster.availability.effects import GuestAction, Observation
from cluster.availability.files import COMMANDS, Files
from cluster.availability.inputs import Host
from cluster.availability.master_role import MasterRole
from cluster.availability.status import Disarm
from cluster.availability.timing import Timing
from cluster.control.migration_requests import MigrateGuest
from cluster.errors import Conflict, Forbidden, StoreRefusal
from cluster.node.availability.actions import Actions
from cluster.node.availability.editor import Editor
from cluster.node.availability.interceptor import Interceptor
from cluster.node.availability.inventory import inventory
from cluster.node.migration.maintenance import Selection
from cluster.replica.operations import Write
from tests.node.migration.hall import ROOT, Hall, Node
from tests.node.migration.steps import TOGETHER, protect, write

APART = "resource-affinity: web-apart\n\taffinity negative\n\tresources vm:100,vm:101\n"
HOME = "node-affinity: home\n\tnodes alpha\n\tresources vm:100\n"


def view(hall: Hall) -> tuple[Files, Observation]:
    files, online = Files(lambda: hall.store.tree), frozenset(hall.nodes)
    surveyed = dict.fromkeys(online, Host()), inventory(files, (), online)[1]
    return files, Observation(0.0, 1000, Timing(4), True, online, lambda: surveyed, running=frozenset(files.resources))


def master_round(hall: Hall) -> list:
    files, sight = view(hall)
    return [operation for each in MasterRole("alpha", files).step(sight) for operation in each.operations]


def around_next_commit(hall: Hall, around) -> None:
    """`around` receives the commit as a coroutine, after the proposer has made its checks."""

    async def propose(operations, user):
        del hall.store.propose
        await around(hall.store.propose(operations, user))

    hall.store.propose = propose


def logs(node: Node) -> str:
    return "\n".join(line for task in node.runner.list() for _, line in node.runner.log(task.upid, limit=0)[1])


async def single(node: Node, guest_id: int) -> str:
    return await node.migrate("beta", guest_id)


async def bulk(node: Node, guest_id: int) -> str:
    return await node.outcome(node.migration.maintenance.migrate_all([guest_id], "beta", ROOT, None))


async def maintenance(node: Node, guest_id: int) -> str:
    return await node.outcome(node.migration.maintenance.begin(ROOT, Selection()))


async def evacuation(node: Node, guest_id: int) -> str:
    return await node.outcome(node.migration.maintenance.begin(ROOT, Selection(True, True, for_removal=True)))


@pytest.mark.parametrize("route", [single, bulk, maintenance, evacuation])
async def test_only_one_of_two_simultaneous_migrations_gets_the_target(hall: Hall, route) -> None:
    await protect(hall, APART, hall.alpha, hall.gamma)
    commit, checked, sources = hall.store.propose, asyncio.Event(), set()

    async def propose(operations, user):
        """Neither lock commits before both nodes have passed their checks."""
        if locks := [each.path for each in operations if isinstance(each, Write) and b"lock: migrate" in each.data]:
            sources.update(locks)
            if len(sources) == 2:
                checked.set()
            await asyncio.wait_for(checked.wait(), 30)
        await commit(operations, user)

    hall.store.propose = propose
    outcomes = await asyncio.gather(route(hall.alpha, 100), route(hall.gamma, 101))
    assert list(hall.owners().values()).count("beta") == 1 == outcomes.count("OK")
    assert "HA rule web-apart separates" in logs(hall.alpha) + logs(hall.gamma)
    assert not any("lock" in hall.alpha.files.settings(each) for each in (100, 101))


async def test_the_master_cannot_assign_a_target_that_a_migration_has_just_reserved(hall: Hall) -> None:
    await protect(hall, APART, hall.alpha, hall.gamma)
    await write(hall, COMMANDS, b"migrate vm:101 beta\n")
    stale = master_round(hall)

    async def around(lock):
        await lock
        with pytest.raises(StoreRefusal):
            await hall.store.propose(stale, ROOT)
        await hall.store.propose(master_round(hall), ROOT)

    around_next_commit(hall, around)
    assert await hall.alpha.migrate("beta") == "OK"
    assert view(hall)[0].status.service_status["vm:101"].state == "started"


async def test_a_migration_cannot_reserve_a_target_that_the_master_has_just_assigned(hall: Hall) -> None:
    await protect(hall, APART, hall.alpha, hall.gamma)
    await write(hall, COMMANDS, b"migrate vm:101 beta\n")

    async def around(lock):
        await hall.store.propose(master_round(hall), ROOT)
        await lock

    around_next_commit(hall, around)
    assert (
        await single(hall.alpha, 100) == "HA rule web-apart separates vm:100 from vm:101, which is migrating to beta."
    )


async def test_ha_repairs_a_violation_with_one_migration_whose_task_names_the_rule(hall: Hall) -> None:
    await protect(hall, APART, hall.beta, hall.beta)
    await hall.store.propose(master_round(hall), ROOT)
    files, sight = view(hall)
    (work,) = (each for each in Agent("beta", files).step(sight) if isinstance(each, GuestAction))
    await Actions(SimpleNamespace(migration=hall.beta.migration), hall.beta.runner, None, None).perform(work)
    await hall.store.propose(master_round(hall), ROOT)
    assert hall.owners() == {100: "alpha", 101: "beta"}
    assert {each.state for each in files.status.service_status.values()} == {"started"}
    assert logs(hall.beta).startswith("Requested by HA. Rule web-apart separates the guest from vm:101.")


@pytest.mark.parametrize("rule", [APART, HOME, HOME + "\tstrict 1\n"])
async def test_bulk_migration_and_balancing_obey_the_rules(hall: Hall, rule: str) -> None:
    await protect(hall, rule, hall.alpha, hall.beta)
    await hall.alpha.make(102, memory=750)
    await hall.gamma.make(103, memory=700)
    assert await hall.alpha.migration.balance.advice() is None
    assert (await bulk(hall.alpha, 100)).startswith("Not migrated: 100")
    assert "VM 100: HA rule" in logs(hall.alpha)


async def test_maintenance_chooses_a_node_that_the_rules_allow(hall: Hall) -> None:
    await protect(hall, APART, hall.alpha, hall.beta)
    await hall.gamma.make(102, memory=500)
    assert await maintenance(hall.alpha, 100) == "OK"
    assert hall.owners()[100] == "gamma"


@pytest.mark.parametrize("route", [bulk, maintenance])
async def test_the_guests_of_an_affinity_rule_migrate_together(hall: Hall, route) -> None:
    await protect(hall, TOGETHER, hall.alpha, hall.alpha)
    assert await route(hall.alpha, 100) == "OK"
    assert hall.owners() == {100: "beta", 101: "beta"}


async def test_maintenance_leaves_a_guest_whose_companion_cannot_migrate(hall: Hall) -> None:
    await protect(hall, TOGETHER, hall.alpha, hall.alpha)
    await hall.alpha.files.change(101, lambda config: config.main.update(lock="backup"), ROOT)
    assert (await maintenance(hall.alpha, 100)).startswith("Not migrated: 100, 101")
    assert hall.owners() == {100: "alpha", 101: "alpha"}


async def test_a_rule_that_needs_every_node_blocks_maintenance_but_not_removal(hall: Hall) -> None:
    await protect(hall, APART.replace("vm:101", "vm:101,vm:102"), hall.alpha, hall.beta, hall.gamma)
    assert (await maintenance(hall.alpha, 100)).startswith("Not migrated: 100")
    with pytest.raises(Conflict, match="separates vm:100 from vm:101, which is on beta"):
        await single(hall.alpha, 100)
    assert await evacuation(hall.alpha, 100) == "OK"


async def test_no_rule_applies_while_ha_is_disarmed(hall: Hall) -> None:
    await protect(hall, APART, hall.alpha, hall.beta, disarm=Disarm("ignore"))
    assert await single(hall.alpha, 100) == "OK"


async def test_a_user_needs_the_permission_to_migrate_every_guest_of_an_affinity_rule(hall: Hall) -> None:
    await protect(hall, TOGETHER, hall.alpha, hall.alpha)
    alpha, (files, sight) = hall.alpha, view(hall)
    service = alpha.migration.maintenance
    service._may = lambda user, guest_id: guest_id == 100
    changes = Editor(files, hall.store, alpha.files, list, lambda: MasterRole("alpha", files).inputs(sight))
    protected = Interceptor(hall.store, alpha.runner, alpha.files, files, changes, frozenset, service.check_permission)
    with pytest.raises(Forbidden, match="another one that you may not migrate") as refusal:
        await protected.wrap(MigrateGuest, None)(MigrateGuest(100, "beta", online=True, user="bob@pve"))
    await alpha.outcome(service.migrate_all([100], "beta", "bob@pve", None))
    assert refusal.value.message in logs(alpha)
    assert hall.owners() == {100: "alpha", 101: "alpha"} and not files.commands


async def test_maintenance_does_not_choose_an_excluded_node(hall: Hall) -> None:
    await protect(hall, HOME.replace("alpha", "beta") + "\taffinity negative\n\tstrict 1\n", hall.alpha)
    await hall.gamma.make(102, memory=500)
    assert await maintenance(hall.alpha, 100) == "OK"
    assert hall.owners()[100] == "gamma"
