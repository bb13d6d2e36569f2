"""The crashes, usage figures and subjects that alerts about guests start from."""

from cluster.alerts.condition import Condition
from cluster.alerts.routing import Subject
from cluster.hypervisor.base import Run, RunEvent
from cluster.model import MachineState, NodeState, Sample
from cluster.node.alerts import usage
from cluster.node.alerts.crashes import Crashes
from cluster.node.alerts.subjects import Subjects
from tests.node.stored import guest_files

CONFIGS = {
    "alpha/qemu-server/100": "name: web\ncores: 2\nsockets: 2\nmemory: 1024\ntags: Prod;db\n",
    "alpha/qemu-server/101": "cores: 4\ncpulimit: 2\n",
    "alpha/lxc/102": "hostname: proxy\n",
    "alpha/lxc/103": "cores: 2\ncpulimit: 16\n",
    "beta/qemu-server/104": "cores: 1\n",
}


def test_only_a_crash_of_a_started_guest_is_listed_until_it_runs_or_for_a_day():
    now_s, running = 0, {100, 104}
    crashes = Crashes(guest_files(CONFIGS), lambda: frozenset(running), lambda: now_s)

    def listed():
        return [int(each.key.split("/")[1]) for each in crashes.conditions()]

    assert listed() == []
    for guest_id in (101, 102):
        crashes.on_event(RunEvent(guest_id, Run.RUNNING))
    running.clear()
    for event in (
        (100, "crashed"),
        (101, "failed"),
        (102, "shutdown"),
        (102, "failed"),
        (103, "failed"),
        (104, "crashed"),
    ):
        crashes.on_event(RunEvent(event[0], Run.STOPPED, event[1]))
    running.add(100)
    seen = {}
    for now_s in (119, 120, 86_399, 86_400):
        seen[now_s] = listed()
    assert seen == {119: [100, 101], 120: [101], 86_399: [101], 86_400: []}


def test_cpu_usage_is_a_share_of_what_the_guest_may_use():
    machines = [MachineState(each, "running", 0, 1.0, 256 << 20 if each == 100 else 0) for each in range(100, 105)]
    node = NodeState("alpha", 1, 1, sample=Sample(0, {"maxcpu": 8}), machines=tuple(machines))
    found = {(each.kind, each.guest_id): each.fraction for each in usage.readings(node, guest_files(CONFIGS))}
    cpu = {100: 1 / 4, 101: 1 / 2, 102: 1 / 8, 103: 1 / 2}
    assert found == {("guest-cpu", each): share for each, share in cpu.items()} | {("guest-memory", 100): 1 / 4}


def test_an_alert_is_routed_by_its_guests_pool_and_tags():
    subjects = Subjects(guest_files(CONFIGS, {"user.cfg": "pool:lab::100::\n"}))
    found = [subjects.of(Condition(f"guest-cpu/{each}", "guest-cpu", "alpha", "")) for each in (100, 102, 999)]
    assert found == [Subject("web", "lab", frozenset({"prod", "db"})), Subject("proxy"), Subject()]
