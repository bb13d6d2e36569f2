"""The master's round and the failure simulation: placements, their reasons, and proofs of fencing."""

import pytest
from msgspec.structs import replace

from cluster.availability.failure_simulation import predict
from cluster.availability.fencing import RELEASED, WATCHDOG, is_fenced
from cluster.availability.inputs import Guest, Host, Inputs
from cluster.availability.master import decide
from cluster.availability.resources import Resource
from cluster.availability.rules import Rule
from cluster.availability.status import ACTIVE, AgentStatus, Fence, Service, Status

GIB = 1 << 30


def running(guests: dict[str, Guest], watchdog_s: float = 4, hosts: dict[str, Host] | None = None, **more) -> Inputs:
    hosts = dict.fromkeys(("alpha", "beta", "gamma"), Host()) | (hosts or {})
    agents = {
        name: AgentStatus(ACTIVE, "active", guards=tuple(guests), lease_s=12, watchdog_s=watchdog_s) for name in hosts
    }
    services = {sid: Service("started", guest.node, sid, running=1) for sid, guest in guests.items()}
    inputs = Inputs(
        "beta", 1000, Status(service_status=services), hosts, guests, dict.fromkeys(guests, Resource()), agents, **more
    )
    return replace(inputs, status=decide(inputs).status)


def failovers(inputs: Inputs, fenceable=frozenset()) -> list[tuple[str, str, str]]:
    return [(each.sid, each.target, each.reason) for each in predict(inputs, {"alpha"}, fenceable, has_majority=True)]


def with_alpha_offline(inputs: Inputs) -> Inputs:
    later = replace(inputs, hosts=inputs.hosts | {"alpha": Host(online=False)})
    return replace(later, status=decide(later).status)


def test_a_round_that_finds_nothing_to_do_changes_nothing() -> None:
    inputs = running({"vm:100": Guest("alpha")})
    assert decide(replace(inputs, now_s=2000)).status == inputs.status


def test_guests_are_placed_in_their_start_order_until_memory_is_gone() -> None:
    guests = {f"vm:{100 + n}": Guest("alpha", order=3 - n, memory=3 * GIB) for n in range(3)}
    inputs = running(guests, hosts=dict.fromkeys(("beta", "gamma"), Host(memory_free=4 * GIB)))
    assert failovers(inputs) == [
        ("vm:102", "beta", "This node has the fewest HA guests."),
        ("vm:101", "gamma", "This is the only eligible node."),
        ("vm:100", "", "No node has enough free memory."),
    ]


def test_a_guest_fails_over_only_to_its_disks_and_prefers_the_newest_replica() -> None:
    copied = Guest("alpha", places=("beta", "gamma"), copies={"beta": 10, "gamma": 20})
    inputs = running({"vm:100": Guest("alpha", places=(), tie="Its disk is here."), "vm:101": copied})
    assert failovers(inputs) == [
        ("vm:100", "", "Its disk is here."),
        ("vm:101", "gamma", "This node has the newest replica."),
    ]


def test_opponents_are_not_put_together() -> None:
    rule = Rule("far", "resource-affinity", ("vm:100", "vm:101"), affinity="negative")
    guests = {"vm:100": Guest("alpha"), "vm:101": Guest("beta"), "vm:102": Guest("gamma"), "vm:103": Guest("gamma")}
    assert failovers(running(guests, rules=(rule,)))[0][:2] == ("vm:100", "gamma")


def test_without_a_watchdog_failover_needs_a_fence_device_or_a_confirmation() -> None:
    inputs = running({"vm:100": Guest("alpha")}, watchdog_s=0)
    assert "requires manual confirmation" in failovers(inputs)[0][2] and failovers(inputs, {"alpha"})[0][1] == "beta"
    later = replace(with_alpha_offline(inputs), lapsed=("alpha",))
    assert decide(later).moves == []
    serial = later.status.fences["alpha"].serial
    assert decide(replace(later, commands=(f"node-is-off alpha {serial - 1}",))).moves == []
    assert decide(replace(later, commands=(f"node-is-off alpha {serial}",))).moves[0].target == "beta"


def test_a_node_that_returns_before_its_lease_ends_keeps_its_guests() -> None:
    inputs = running({"vm:100": Guest("alpha")})
    outcome = decide(replace(inputs, status=with_alpha_offline(inputs).status))
    assert (outcome.moves, outcome.status.fences, outcome.status.service_status["vm:100"].state) == ([], {}, "started")


def test_the_guests_of_a_removed_node_fail_over_when_its_lease_expires() -> None:
    later = with_alpha_offline(running({"vm:100": Guest("alpha")}, watchdog_s=0))
    later = replace(later, hosts={"beta": Host()})
    assert decide(later).moves == [] and decide(replace(later, lapsed=("alpha",))).moves[0].target == "beta"


@pytest.mark.parametrize(
    "command", ["", "migrate", "migrate vm:100 nowhere", "stop vm:100 soon", "stop vm:9 0", "\0 x"]
)
def test_an_invalid_command_changes_nothing(command: str) -> None:
    inputs = running({"vm:100": Guest("alpha")})
    assert decide(replace(inputs, commands=(command,))).status == inputs.status


def test_a_guest_with_as_many_companions_here_as_elsewhere_stays() -> None:
    guests = {"vm:100": Guest("beta"), "vm:101": Guest("beta"), "vm:102": Guest("beta")}
    inputs = running(guests, rules=(Rule("near", "resource-affinity", tuple(guests), affinity="positive"),))
    outcome = decide(replace(inputs, guests=guests | {"vm:100": Guest("alpha", locked=True)}, status=inputs.status))
    assert outcome.moves == []


APART = Rule("far", "resource-affinity", ("vm:100", "vm:101"), affinity="negative")


def test_failover_avoids_the_target_of_an_opponents_migration() -> None:
    guests = {"vm:100": Guest("alpha"), "vm:101": Guest("gamma", locked=True, migrating_to="beta")}
    assert failovers(running(guests, hosts={"delta": Host()}, rules=(APART,)))[0][:2] == ("vm:100", "delta")


def test_an_opponent_that_has_arrived_since_the_last_round_blocks_a_command() -> None:
    guests = {"vm:100": Guest("alpha"), "vm:101": Guest("gamma")}
    inputs = replace(running(guests, rules=(APART,)), guests=guests | {"vm:101": Guest("beta")})
    assert decide(replace(inputs, commands=("migrate vm:100 beta",))).moves == []


def test_a_guest_is_not_relocated_to_a_node_where_it_cannot_start() -> None:
    inputs = running({"vm:100": Guest("alpha", unfit={"beta": "Bridge vmbr7 does not exist."})})
    outcome = decide(replace(inputs, commands=("relocate vm:100 beta",)))
    assert (outcome.moves, outcome.refused) == ([], ["relocate vm:100 beta"])


def test_only_the_first_of_two_queued_commands_gets_the_target() -> None:
    inputs = running({"vm:100": Guest("alpha"), "vm:101": Guest("gamma")}, rules=(APART,))
    outcome = decide(replace(inputs, commands=("migrate vm:100 beta", "migrate vm:101 beta")))
    assert ([each.sid for each in outcome.moves], outcome.refused) == (["vm:100"], ["migrate vm:101 beta"])


@pytest.mark.parametrize("node", ["alpha", "beta"])
def test_a_guest_stays_while_a_user_migrates_its_companion(node: str) -> None:
    inputs = running({"vm:100": Guest(node), "vm:101": Guest("alpha", locked=True, migrating_to="beta")})
    assert decide(replace(inputs, rules=(replace(APART, affinity="positive"),))).moves == []


@pytest.mark.parametrize(
    "rule", [replace(APART, affinity="positive"), Rule("far", "node-affinity", ("vm:100",), {"beta": 0})]
)
def test_a_repair_names_its_rule(rule: Rule) -> None:
    inputs = running({"vm:100": Guest("alpha"), "vm:101": Guest("beta")})
    (move,) = decide(replace(inputs, rules=(rule,))).moves
    assert move.cause.startswith("Rule far ")


@pytest.mark.parametrize(
    ("proof", "resets", "is_covered"), [(WATCHDOG, True, True), (WATCHDOG, False, False), (RELEASED, True, False)]
)
def test_only_a_watchdog_that_reset_the_host_covers_an_unguarded_guest(proof, resets, is_covered):
    inputs = running({"vm:100": Guest("alpha")})
    inputs = replace(inputs, agents={"alpha": replace(inputs.agents["alpha"], guards=(), resets=resets)})
    assert is_fenced(inputs, Fence(1, 1000, proof), "vm:100", "alpha", set()) == is_covered
