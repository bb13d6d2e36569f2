"""What the agent, the master role and a migration do with the HA files in one tree."""

from dataclasses import replace

from cluster.availability import decisions, resources, rules, status
from cluster.availability.agent import STORAGE_OUTAGE, Agent, shutdown_mode
from cluster.availability.effects import Completed, GuestAction, Observation, PowerOff
from cluster.availability.files import Files
from cluster.availability.inputs import Guest, Host
from cluster.availability.master_role import MasterRole
from cluster.availability.reservations import Purpose, Reservations
from cluster.availability.status import ACTIVE, NO_REPORT, AgentStatus, Fence, Service, Status
from cluster.availability.timing import Timing
from cluster.guests import config, unfinished
from cluster.node.store.operations import writes
from cluster.replica.tree import Tree
from tests.availability.rounds import VM, situation
from tests.replica.trees import do

THREE = (VM, "vm:101", "vm:102")
# Pinned guests need no lease.
OBSERVED = Observation(0, 0, Timing(4), True, frozenset("ab"), dict, pinned=frozenset(THREE))
STARTED = Service("started", "a", "uid")


def stored(services, options="", more=None, **fields):
    contents = {resources.config_path(each.node, sid): b"" for sid, each in services.items()}
    contents[resources.PATH] = "".join(f"vm: {sid[3:]}\n{options * (sid == VM)}\n" for sid in services).encode()
    contents[status.PATH] = status.render(Status(service_status=services, **fields))
    do(tree := Tree(), *writes(contents | (more or {})))
    return Files(lambda: tree)


def actions(agent, **observed):
    return [each for each in agent.step(replace(OBSERVED, **observed)) if isinstance(each, GuestAction)]


def test_the_shutdown_policy_decides_between_waiting_failover_and_migration():
    for policy, modes in {
        "conditional": ["restart", "shutdown"],
        "freeze": ["restart", "restart"],
        "failover": ["shutdown", "shutdown"],
        "migrate": ["maintenance", "maintenance"],
    }.items():
        found = [shutdown_mode(policy, host) for host in ("reboot", "poweroff", "stays")]
        assert [each.mode for each in found] == [*modes, "restart"]
        assert [each.stops_guests for each in found] == [policy != "migrate"] * 2 + [False]


def test_guests_start_in_their_order_and_stop_in_reverse_within_the_worker_limit():
    files = stored(dict.fromkeys(THREE, STARTED), more={"datacenter.cfg": b"max_workers: 2\n"})
    order, starting, stopping = {"vm:102": 1, "vm:101": 2}, Agent("a", files), Agent("a", files)
    assert [each.sid for each in actions(starting, start_order=order)] == ["vm:102", "vm:101"]
    assert actions(starting) == []
    stopping.shutdown = shutdown_mode("freeze", "reboot")
    assert [each.sid for each in actions(stopping, start_order=order, running=frozenset(THREE))] == [VM, "vm:101"]
    for service, action in [
        (Service("request_stop", "a", "uid", timeout=45), GuestAction(VM, "uid", "stop", timeout_s=45)),
        (Service("stopped", "a", "uid"), GuestAction(VM, "", "stop")),
        *((Service(how, "a", "uid", "b"), GuestAction(VM, "uid", how, "b")) for how in ("migrate", "relocate")),
    ]:
        assert actions(Agent("a", stored({VM: service})), running=frozenset({VM})) == [action]


def test_a_failed_start_is_repeated_max_restart_times_unless_the_storage_is_down():
    for error, expected in {"Failed.": [0, 5, 10], STORAGE_OUTAGE: [0, 5, 10, 15, 20]}.items():
        agent, times = Agent("a", stored({VM: STARTED}, "\tmax_restart 2\n")), []
        for clock_s in range(21):
            for action in actions(agent, clock_s=clock_s):
                agent.on_completed(Completed(action, error), replace(OBSERVED, clock_s=clock_s))
                times.append(clock_s)
        assert times == expected


def test_a_guest_waits_five_minutes_for_all_of_its_dependencies():
    for answer, expected in {"101:80": [1, 0, 0], "101:0": [0, 0, 1]}.items():
        report = {status.agent_path("b"): status.render(AgentStatus(ACTIVE, "active", answers=(answer,)))}
        agent = Agent("a", stored({VM: STARTED, "vm:101": Service("started", "b")}, "\tafter 101:80,999\n", report))
        assert [len(actions(agent, clock_s=each)) for each in (0, 299, 300)] == expected


def fenced(content=b"", watchdog_s=4):
    report = AgentStatus(ACTIVE, "active", guards=(VM,), lease_s=12, watchdog_s=watchdog_s)
    more = {status.agent_path("a"): status.render(report), status.agent_path("b"): status.render(NO_REPORT)}
    more[resources.config_path("a", VM)] = content
    files = stored({VM: Service("fence", "a")}, more=more, fences={"a": Fence(1, 0)}, node_status={"a": "fence"})
    inventory = {"a": Host(online=False), "b": Host()}, {VM: Guest("a")}
    return files, MasterRole("b", files), replace(OBSERVED, online=frozenset("b"), inventory=lambda: inventory)


def test_a_failover_clears_only_the_locks_that_leave_the_guest_intact():
    for lock in ("backup", "migrate", "snapshot", "snapshot-delete", "rollback", "clone", "suspended", "create"):
        files, role, observed = fenced(f"lock: {lock}\n".encode())
        for clock_s in (0, 17):
            for effect in role.step(replace(observed, clock_s=clock_s)):
                do(files.tree, *effect.operations)
                role.on_completed(Completed(effect), observed)
        assert (files.owner(VM), b"lock" in files.read(resources.config_path("b", VM))) == ("b", lock == "create")


def test_a_node_that_lost_only_its_daemon_is_powered_off_late_and_only_without_a_watchdog():
    for ring, watchdog_s, expected in [("b", 4, [True, False]), ("ab", 4, [False, False]), ("ab", 0, [False, True])]:
        _, role, observed = fenced(watchdog_s=watchdog_s)
        observed = replace(observed, in_ring=frozenset(ring), fenceable=frozenset("a"))
        assert [PowerOff("a", 1) in role.step(replace(observed, clock_s=each)) for each in (0, 17)] == expected


def test_priorities_and_stopped_opponents_block_only_an_optional_migration():
    for rule, allowed in [
        (b"node-affinity: r\n\tresources vm:100\n\tnodes b:1,c:2\n", ["c", "bc", "bc"]),
        (b"node-affinity: r\n\tresources vm:100\n\tnodes a\n\tstrict 1\n", ["", "", "bc"]),
        (b"resource-affinity: r\n\tresources vm:100,vm:101\n\taffinity negative\n", ["c", "bc", "bc"]),
    ]:
        services, nodes = {VM: STARTED, "vm:101": Service("stopped", "b")}, dict.fromkeys("abc", "online")
        files = stored(services, more={rules.PATH: rule}, node_status=nodes)
        checks = [Reservations(files, "a", each) for each in (Purpose.OPTIONAL, Purpose.REQUIRED, Purpose.REMOVAL)]
        assert ["".join(node for node in "bc" if not each.obstacle(100, node)) for each in checks] == allowed


def test_the_newest_hundred_decisions_are_kept_and_can_be_replayed():
    tree, inputs = Tree(), situation(commands=(f"migrate {VM} c",))
    for serial in range(1, 103):
        do(tree, *decisions.record(tree, serial, inputs, []))
    assert [each.serial for each in decisions.history(tree)] == list(range(102, 2, -1))
    assert decisions.describe(*decisions.replay(tree, 102)[1]).startswith("vm:100 moves from a to c.")


def test_a_guest_is_not_migrated_with_an_opponent_or_away_from_a_migrating_companion():
    rule = b"resource-affinity: r\n\tresources vm:100,vm:101\n\taffinity "
    services, nodes = dict.fromkeys(THREE, STARTED), dict.fromkeys("abc", "online")
    files = stored(services, more={rules.PATH: rule + b"negative\n"}, node_status=nodes)
    check = Reservations(files, "a", Purpose.REQUIRED)
    assert check.separation(100, {101}) and not check.separation(100, {102})
    unfinished.begin(guest := config.parse(b"", resources.kind_of(VM)), "migrate")
    guest.special[unfinished.SECTION][unfinished.TARGET] = "c"
    more = {rules.PATH: rule + b"positive\n", resources.config_path("a", "vm:101"): config.render(guest)}
    check = Reservations(stored(services, more=more, node_status=nodes), "a", Purpose.REQUIRED)
    assert check.obstacle(100, "b") and not check.obstacle(100, "c")


def test_the_master_converts_the_groups_file_and_keeps_a_copy():
    files, role, observed = fenced()
    old = {rules.GROUPS_PATH: b"group: east\n\tnodes b\n\tnofailback 1\n", resources.PATH: b"vm: 100\n\tgroup east\n"}
    do(files.tree, *writes(old))
    do(files.tree, *role.step(observed)[0].operations)
    assert ([each.nodes for each in files.rules], files.resources[VM].failback) == ([{"b": 0}], False)
    assert (files.read("ha/groups.cfg"), files.read("ha/groups.cfg.old")) == (b"", old[rules.GROUPS_PATH])


def test_a_node_that_every_majority_needs_keeps_its_lease_unless_the_qdevice_votes_against_it():
    for vote, is_valid in {True: True, None: True, False: False}.items():
        report = status.render(AgentStatus(ACTIVE, "active", guards=(VM,), lease_s=12))
        lease = Agent("a", stored({VM: STARTED}, more={status.agent_path("a"): report})).lease
        observed = replace(OBSERVED, writable=False, running=frozenset({VM}), quorum_critical=True)
        lease.step(replace(observed, qdevice_quorate=vote), NO_REPORT, {VM}, set(), linger=True)
        assert lease.is_valid(1) == is_valid
