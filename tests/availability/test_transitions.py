"""The states and targets that one round of the master gives a guest."""

from msgspec.structs import replace

from cluster.availability import outlook
from cluster.availability.failure_simulation import predict
from cluster.availability.inputs import Guest, Host
from cluster.availability.master import decide
from cluster.availability.rules import Rule
from cluster.availability.settings import Settings
from cluster.availability.status import FAILED, Fence, Result, Service
from tests.availability.rounds import RUNNING, VM, decided, situation

FAILS = {"results": {"uid": Result(VM, "started", FAILED)}}
OFFLINE, LEAVING = {"a": Host(online=False)}, {"commands": ("enable-node-maintenance a",)}
PREFERS_C = (Rule("r", "node-affinity", (VM,), {"a": 1, "b": 2, "c": 3}),)


def test_the_requested_state_and_failures_decide_the_next_state():
    tried = Service("started", "a", "uid", failed_nodes=("b",))
    for options, expected in [
        ({"agent": FAILS}, "migrate b"),
        ({"agent": FAILS, "resource": {"max_relocate": 0}}, "error a"),
        ({"agent": FAILS, "service": tried}, "error a"),
        ({"agent": FAILS, "service": tried, "resource": {"max_relocate": 2}}, "migrate c"),
        ({"agent": FAILS, "service": Service("request_stop", "a", "uid")}, "error a"),
        ({"service": Service("error", "a"), "resource": {"state": "stopped"}}, "error a"),
        ({"service": Service("error", "a"), "resource": {"state": "disabled"}}, "stopped a"),
        ({"service": Service("stopped", "a"), "resource": {"state": "stopped"}, "hosts": OFFLINE}, "fence a"),
        ({"service": Service("stopped", "a"), "resource": {"state": "disabled"}, "hosts": OFFLINE}, "stopped a"),
        ({"agent": {"mode": "restart"}, "hosts": OFFLINE}, "freeze a"),
        ({"commands": ("disarm-ha freeze",)}, "freeze a"),
        ({"commands": ("disarm-ha ignore", f"migrate {VM} b"), "hosts": OFFLINE}, "started a"),
        ({"commands": (f"relocate {VM} c",)}, "relocate c"),
    ]:
        assert decided(**options) == expected, options
    assert decide(situation(commands=(f"stop {VM} 45",))).status.service_status[VM].timeout == 45
    failed = situation(Service("migrate", "a", "uid", "c"), agent=FAILS, rules=PREFERS_C)
    assert decide(failed).status.service_status[VM].moves_s == failed.now_s + 60


def test_a_guest_moves_to_the_best_node_that_can_run_it():
    large, starting = {"guest": {"memory": 8}, **LEAVING}, Service("request_start", "a")
    for options, expected in [
        (LEAVING, "migrate b"),
        *(({"hosts": {"b": Host(**{key: True})}, **LEAVING}, "migrate c") for key in ("witness", "closed", "emulates")),
        ({"hosts": {"b": Host(emulates=True, memory_free=7)}, "sid": "ct:100", **large}, "relocate b"),
        ({"hosts": {"b": Host(memory_free=8)}, **large}, "migrate b"),
        ({"hosts": {"b": Host(memory_free=7)}, **large}, "migrate c"),
        ({"guest": {"unfit": {"b": "No bridge."}}, **LEAVING}, "migrate c"),
        ({"guest": {"locked": True}, **LEAVING}, "started a"),
        ({"service": replace(RUNNING, maintenance_node="c")}, "migrate c"),
        ({"rules": PREFERS_C}, "migrate c"),
        ({"rules": PREFERS_C, "service": replace(RUNNING, moves_s=1001)}, "started a"),
        ({"rules": PREFERS_C, "resource": {"failback": False}}, "started a"),
        ({"rules": PREFERS_C, "resource": {"failback": False}, "commands": (f"migrate {VM} b",)}, "migrate b"),
        ({"rules": PREFERS_C, "commands": (f"migrate {VM} b",)}, "migrate c"),
        ({"service": starting, "others": {"vm:101": Guest("a")}}, "started a"),
        (
            {"service": starting, "others": {"vm:101": Guest("a")}, "settings": Settings(rebalance_on_start=True)},
            "request_start_balance b",
        ),
    ]:
        assert decided(**options) == expected, options


def test_each_scheduler_uses_its_own_measure():
    hosts = {name: Host(cores=8, memory=100, memory_used=used) for name, used in zip("abcd", (0, 9, 9, 1), strict=True)}
    sizes = [("b", 60), ("c", 5), ("c", 5), ("d", 20), ("d", 20)]
    others = {f"vm:20{n}": Guest(node, cores=1, memory=size) for n, (node, size) in enumerate(sizes)}
    for scheduler, target in {"basic": "b", "static": "c", "dynamic": "d"}.items():
        options = {"guest": {"cores": 1, "memory": 10}, "others": others, "settings": Settings(scheduler=scheduler)}
        assert decided(hosts=hosts, **options, **LEAVING) == f"migrate {target}"
        assert decided(hosts=hosts | {"c": Host()}, **options, **LEAVING) == "migrate b"


def test_rebalancing_needs_the_threshold_the_margin_and_the_hold_time():
    """Loads of 3/4 and 1/4 have an imbalance of 50 %. Only the first guest evens them out."""
    hosts = {**dict.fromkeys("ab", Host(cores=8, memory=8)), "c": Host(online=False)}
    others = {"vm:101": Guest("a", cores=4, memory=4), "vm:102": Guest("b", cores=2, memory=2)}
    base = {"guest": {"cores": 2, "memory": 2}, "hosts": hosts, "others": others, "uneven_s": 30}
    for settings, options, moves in [
        *(({"method": method}, {}, True) for method in ("bruteforce", "topsis")),
        ({"threshold": 0.49, "margin": 1}, {}, True),
        ({"threshold": 0.5}, {}, False),
        ({"margin": 1.01}, {}, False),
        ({"rebalance": False}, {}, False),
        ({}, {"uneven_s": 29}, False),
        ({}, {"resource": {"rebalance": False}}, False),
        ({}, {"guest": base["guest"] | {"locked": True}}, False),
        ({}, {"guest": base["guest"] | {"unfit": {"b": "No bridge."}}}, False),
        ({}, {"rules": (Rule("r", "resource-affinity", (VM, "vm:102"), affinity="negative"),)}, False),
        *(
            ({}, {"hosts": hosts | {"b": replace(hosts["b"], **{key: 1})}}, False)
            for key in ("emulates", "memory_free")
        ),
    ]:
        chosen = Settings(**{"scheduler": "static", "rebalance": True} | settings)
        assert decided(settings=chosen, **base | options) == ("migrate b" if moves else "started a"), (
            settings,
            options,
        )


def test_a_prediction_has_the_replica_or_the_obstacle():
    inputs = situation(guest={"copies": {"b": 5, "c": 7}}, resource={"state": "stopped"})
    (found,) = predict(inputs, {"a"}, set(), has_majority=True)
    assert (found.source, found.target, found.starts, found.copy_s) == ("a", "c", False, 7)
    for inputs, has_majority, reason in [
        (situation(), False, "If a fails"),
        (situation(hosts={"c": Host(online=False)}), False, "If a also fails"),
        (situation(Service("error", "a")), True, "error state"),
        (situation(agent={"guards": ()}), True, "does not cover"),
    ]:
        (found,) = predict(inputs, {"a"}, set(), has_majority=has_majority)
        assert not found.target and reason in found.reason


def test_a_preview_assumes_a_watchdog_only_without_a_lease_and_counts_new_memory():
    for state, target in {"wait_for_agent_lock": "b", "active": ""}.items():
        inputs = situation(resource={"state": "disabled"}, agent={"state": state, "watchdog_s": 0, "guards": ()})
        (found,) = predict(outlook.with_running(inputs, inputs.guests), {"a"}, set(), has_majority=True)
        assert (found.target, found.starts) == (target, True)
    inputs = situation(hosts=dict.fromkeys("ab", Host(memory_free=5, memory_used=3)))
    hosts = outlook.with_memory_taken(inputs, {"a": 6, "b": -2, "c": 1}).hosts
    assert [(each.memory_free, each.memory_used) for each in hosts.values()] == [(0, 9), (7, 1), (None, 0)]


def test_a_guest_stays_if_the_rules_or_its_failures_exclude_every_node():
    strict = Rule("r", "node-affinity", (VM,), {"a": 0}, True)
    apart = Rule("r", "resource-affinity", (VM, "vm:101"), affinity="negative")
    pair = {"hosts": {"c": Host(online=False)}, "others": {"vm:101": Guest("b")}}
    assert decided(rules=(strict,), **LEAVING) == decided(rules=(strict,), agent=FAILS) == "started a"
    assert decided(rules=(apart,), **pair, **LEAVING) == "started a" and decided(**pair, **LEAVING) == "migrate b"
    for state, expected in {"started": "recovery a", "disabled": "stopped a"}.items():
        inputs = situation(Service("fence", "a"), {"places": ()}, {"state": state}, OFFLINE, off=("a",))
        inputs.status.fences["a"] = Fence(1, 0)
        service = decide(inputs).status.service_status[VM]
        assert f"{service.state} {service.node}" == expected
