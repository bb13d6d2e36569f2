"""The ends, fencing order and paths of Proxmox VE's simulator, beside ours. The cases are not part of the project.

Ours runs with its own times, on the real store's core. Where the simulator's watchdog resets a host, ours stops the
guests, and the harness then switches the host off. `MEANT` has every difference, with its reason.
"""

import json
from collections import defaultdict

import pytest

from cluster.availability import decisions, resources, rules, status
from cluster.availability.affinities import affinities
from cluster.availability.files import COMMANDS
from cluster.availability.inputs import Guest, Host
from cluster.node.power.shutdown import TOTAL_S
from cluster.replica.operations import Mkdir, Rename, Write
from tests.availability.world import Cluster, conf_path
from tests.peers import peer_cases
from tests.simulation.network import Timings

SCENARIOS = {each["name"]: each for each in peer_cases("ha/scenarios.json", "scenarios")}
RULES = {each["name"]: each for each in peer_cases("ha/rules.json", "cases")}
BETWEEN_S, GIB = 35.0, 1 << 30

STILL_THERE = "The simulator's move by hand leaves the guest running on both nodes; the harness really moves it."
ONE_SIDE = "Only one of two groups that share a node leaves it, so the rules are met with fewer migrations."
# By scenario: what differs, and why.
MEANT = {
    **{f"resource-affinity-strict-mixed{number}": ("final moves path", ONE_SIDE) for number in (2, 3, 4)},
    "stale-maintenance-node": (
        "watchdog moves path",
        "Quicker: all three shut down at once, and the guest has left the first before the majority goes.",
    ),
    "basic3": ("watchdog", "All three are cut off at once; each lease ends by its own last renewal, not by name."),
    "recovery3": ("path", "Quicker: a node that is back starts its own guest, without a recovery onto itself."),
    "service-command9": ("fenced", "Quicker: a node that is back has its lease again, and is not fenced first."),
    "shutdown-policy4": ("path", "Quicker: a node that gave its lease back is known to be off, so no move is tried."),
    "node-affinity-strict2": ("moves path", "Quicker: a move that a strict rule would undo is refused."),
    "service-command7": ("final moves path", "The guest's file says that it has arrived, and the master believes it."),
    "service-ignore2": (
        "final fenced watchdog moves path",
        "The guest is protected only after its node was cut off. That node never guarded it, so it runs on there, and"
        " is not taken over until somebody confirms that the node is off.",
    ),
    "disarm-ignored2": ("final", STILL_THERE),
    "manual-migrate-ignored1": ("final", STILL_THERE),
    "disarm-maintenance3": ("final", STILL_THERE),
    "basic2": ("final fenced moves path", "A node that returns before it is fenced keeps its guest."),
    "service-command8": ("fenced", "A node that returns has its lease again, and is not fenced first."),
    "service-stopped2": ("watchdog", "A node with only stopped guests holds no lease, so it is not reset."),
    "resource-affinity-strict-negative3": ("watchdog", "Two nodes are cut off at once; each lease ends on its own."),
    "node-affinity-strict1": ("moves path", "A migration that the rule would undo at once is refused."),
    "node-affinity-nonstrict1": ("moves path", "A migration that failback would undo at once is refused."),
    "shutdown-policy1": (
        "final fenced moves path",
        "With the failover policy, a node that returned its lease is known to be off, so failover beats the reboot.",
    ),
    "shutdown-policy-migrate-fail1": (
        "final moves path",
        "A failed move back after the reboot is retried until it works; the simulator tries once.",
    ),
    "crm-maintenance-request2": (
        "moves path",
        "Maintenance mode that is requested for an offline node applies when the node returns, so it gets no guest.",
    ),
    "crs-dynamic-constrained-auto-rebalance3": (
        "final moves path",
        "The same three groups of guests end up on three identical nodes, in another order and with one move less.",
    ),
}


def ours(sid):
    """`fa:` is the simulator's guest that fails by its number; it moves as a container does."""
    return sid.replace("fa:", "ct:")


def sections(rows):
    def text(value):
        return (
            ",".join(map(ours, value))
            if isinstance(value, list)
            else str(int(value) if value in (True, False) else value)
        )

    return "".join(
        f"{row['type']}: {row['id']}\n"
        + "".join(f"\t{k} {text(v)}\n" for k, v in row.items() if k not in ("id", "type"))
        for row in rows
    ).encode()


def files_of(given):
    services = [
        {"type": ours(sid)[:2], "id": sid[3:], "state": "disabled"} | {k: v for k, v in each.items() if k != "node"}
        for sid, each in given["services"].items()
    ]
    options = (
        f"{key}: {','.join(f'{k}={v}' for k, v in values.items())}\n"
        for key, values in given.get("datacenter", {}).items()
    )
    found = {conf_path(each["node"], ours(sid)): b"" for sid, each in given["services"].items()}
    found |= {resources.PATH: sections(services), rules.PATH: sections(given.get("rules", ()))}
    found |= {rules.GROUPS_PATH: sections(given["groups"])} if "groups" in given else {}
    found |= {status.PATH: ours(json.dumps(given["manager_status"])).encode()} if "manager_status" in given else {}
    return found | {"datacenter.cfg": "".join(options).encode()}


class Scenario(Cluster):
    dirty_containers = False

    def __init__(self, given):
        super().__init__(1, sorted(given["nodes"]), files_of(given))
        self.timings = self.network.timings = Timings(0.0005, 0.0005, 0.3, False)
        self.given, self.paths, self.moves, self.fenced, self.tries, self.last_s = given, {}, [], [], {}, 0.0
        self.commands = []
        self.failing_guests = {ours(sid) for sid in given["services"] if sid.startswith("fa:")}
        self.stats = defaultdict(lambda: {"maxcpu": 4, "maxmem": 4 * GIB, "cpu": 2, "mem": 2 * GIB})
        for kind in ("static_stats", "dynamic_stats"):
            for sid, values in given.get(kind, {}).items():
                self.stats[ours(sid)].update(values)
        before = given.get("manager_status", {}).get("service_status", {})
        self.at, self.states = ({ours(sid): each[key] for sid, each in before.items()} for key in ("node", "state"))

    def play(self):
        for name, node in self.given["nodes"].items():
            if node.get("power") == "on":
                self.power_on(name)
        for commands in self.given["commands"]:
            for command in commands:
                self.obey(*ours(command).split())
                self.run(0.05 if command.startswith("service") else 0)
            if lines := self.commands:
                self.commands = []
                self.change(
                    lambda files, lines=lines: files.replace(COMMANDS, "\n".join((*files.commands, *lines)).encode())
                )
            self.run(BETWEEN_S)
        options = str(self.given.get("datacenter"))
        retries = "auto-rebalance" in options or ("migrate" in options and self.failing_guests)
        while self.clock.now_s < self.last_s + (70 if retries else 25):
            self.run(5)
        return self

    def obey(self, *words):
        match words:
            case ["power", node, "on"]:
                self.network.side[self.machines[node].node_id] = 0
                self.power_on(node)
            case ["power", node, "off"]:
                self.power_off(node)
            case ["network", node, how]:
                number = self.machines[node].node_id
                self.network.split({number: 0 if how == "on" else 100 + number})
            case ["shutdown", node]:
                self.leave(node, "poweroff", lambda: self.power_off(node))
            case ["reboot", node]:
                self.leave(
                    node, "reboot", lambda: (self.power_off(node), self.clock.after(5, self.power_on, node)), TOTAL_S
                )
            case ["restart-lrm", node]:
                number = self.machines[node].node_id
                self.leave(node, "stays", lambda: (self.kill(number), self.clock.after(3, self.start, number)))
            case ["crm", node, "enable-node-maintenance" | "disable-node-maintenance" as command]:
                self.command(command, node)
            case ["crm", _, "disarm-ha" | "arm-ha" as command, *mode]:
                self.command(command, *mode)
            case ["service", sid, *rest]:
                self.of_service(sid, *rest)
            case _:  # our managers are one process with the store, and have no rounds to skip
                assert words[0] in ("delay", "skip-round", "cfs", "pve-manager-version", "crm"), words

    def of_service(self, sid, *words):
        def wanted(values, *more):
            self.change(
                lambda files: [
                    *more,
                    *files.replace(resources.PATH, resources.changed(files.tree.read(resources.PATH), sid, values)),
                ]
            )

        match words:
            case ["started" | "stopped" | "disabled" | "ignored" as state]:
                wanted({"state": state})
            case ["migrate" | "relocate" | "stop" as command, argument]:
                self.command(command, sid, argument)
            case ["delete"]:
                wanted(None)
                self.change(lambda files: [Rename(conf_path(files.owner(sid), sid), "deleted")])
            case ["add", node, *more]:
                path = conf_path(node, sid)
                self.machines[node].running |= {sid} if more[1:] == ["1"] else set()
                wanted(
                    {"state": (more or ["started"])[0]}, Mkdir(path.rpartition("/")[0], parents=True), Write(path, b"")
                )
            case ["lock" | "unlock" as what, *name]:
                text = f"lock: {(name or ['backup'])[0]}\n" if what == "lock" else ""
                self.change(lambda files: [Write(conf_path(files.owner(sid), sid), text.encode())])
            case ["manual-migrate", node]:
                for machine in self.machines.values():
                    machine.running.discard(sid)
                path = conf_path(node, sid)
                self.change(
                    lambda files: [
                        Mkdir(path.rpartition("/")[0], parents=True),
                        Rename(conf_path(files.owner(sid), sid), path),
                    ]
                )
            case [_, *pairs]:
                for key, value in zip(pairs[::2], pairs[1::2], strict=True):
                    self.stats[sid][key] = float(value) if "cpu" in key else int(value) << 20

    def command(self, *words):
        self.commands.append(" ".join(words))

    def survey(self, files, online):
        hosts, guests = {}, {}
        for name, node in self.given["nodes"].items():
            used = [self.stats[sid] for sid in self.machines[name].running]
            hosts[name] = Host(
                name in online, False, node.get("maxcpu", 24), node.get("maxmem", 128 * GIB),
                sum(each["cpu"] for each in used), sum(each["mem"] for each in used),
            )  # fmt: skip
        for sid in files.resources:
            if node := files.owner(sid):
                its, locked = self.stats[sid], bool(files.tree.read(conf_path(node, sid)))
                guests[sid] = Guest(node, locked, 0, its["maxcpu"], its["maxmem"], its["cpu"], its["mem"])
        return hosts, guests

    def refusal(self, node, action):
        if self.newest().tree.read(conf_path(node, action.sid)):
            return "locked"
        if action.sid not in self.failing_guests:
            return ""
        starts, moves, stops, _, only = map(int, (action.sid[4:] + "00100"[len(action.sid[4:]) :]))
        if only and node != f"node{only}":
            return ""
        if action.kind == "stop":
            return "does not stop" if stops and action.sid in self.machines[node].running else ""
        key = action.sid, action.kind == "start"
        self.tries[key] = self.tries.get(key, 0) + 1
        if self.tries[key] <= (starts if key[1] else moves):
            return "fails"
        self.tries[key] = 0
        return ""

    def _expire(self, machine, number):
        super()._expire(machine, number)
        if number == machine.watchdog_serial:
            self.power_off(machine.name)

    def proposed(self, daemon, effect, then):
        if effect.by != "master":
            return super().proposed(daemon, effect, then)
        outcome, before = daemon.manager.master_role.outcome, daemon.files.status

        def done(error):
            if not error and outcome is not None:
                self.note(before, outcome)
            then(error)

        return super().proposed(daemon, effect, done)

    def note(self, before, outcome):
        self.last_s, after = self.clock.now_s, outcome.status
        for sid in before.service_status.keys() - after.service_status.keys():
            self.paths.setdefault(sid, []).append("removed")
        for sid in after.service_status.keys() - before.service_status.keys():
            first = next((each for name, each in outcome.transitions if name == sid), after.service_status[sid])
            self.paths.setdefault(sid, []).append(f"new@{first.node}")
            self.at[sid] = first.node
        for sid, each in outcome.transitions:
            if each.state == "recovery" and each.node not in self.fenced_now(after):
                self.fenced.append((each.node, after.fences[each.node].serial))
            was, self.states[sid] = self.states.get(sid), each.state
            if each.node != self.at[sid] and was != "started":
                how = {"recovery": "recover", "migrate": "migrate"}.get(was, "relocate")
                self.moves.append([sid, how, self.at[sid], each.node])
            if each.state == "freeze" and after.disarm:  # the simulator logs this otherwise, and the data lacks it
                continue
            place = f">{each.target}" if each.target else f"@{each.node}" if each.node != self.at[sid] else ""
            self.paths.setdefault(sid, []).append(each.state + place)
            self.at[sid] = each.node

    def fenced_now(self, after):
        return [node for node, serial in self.fenced if node in after.fences and after.fences[node].serial == serial]


def differences(name):
    scenario = Scenario(SCENARIOS[name]["input"]).play()
    theirs = json.loads(ours(json.dumps(SCENARIOS[name]["expect"])))
    files = scenario.newest()
    services = files.status.service_status
    final = {
        sid: (files.owner(sid), services[sid].state if sid in services else None, scenario.where(sid))
        for sid in files.resources
    }
    requested = {sid: each["requested"] for sid, each in theirs["final"].items() if "requested" in each}
    pairs = {
        "final": (
            final,
            {sid: (each["node"], each["state"], each["running"]) for sid, each in theirs["final"].items()},
        ),
        "requested": (
            {sid: files.resources[sid].state for sid in requested if sid in files.resources},
            {sid: state.replace("enabled", "started") for sid, state in requested.items()},
        ),
        "fenced": ([node for node, _ in scenario.fenced], [node for node, _ in theirs["fenced"]]),
        "watchdog": (scenario.fenced_itself, [node for node, _ in theirs["watchdog"]]),
        "moves": (sorted(scenario.moves), sorted(each[1:] for each in theirs["moves"] if each[3] != each[4])),
        "path": (scenario.paths, theirs["path"]),
    }
    for each in decisions.history(files.tree):
        assert decisions.replay(files.tree, each.serial)[1] == each.moves
    return {part: pair for part, pair in pairs.items() if pair[0] != pair[1]}


@pytest.mark.slow
@pytest.mark.parametrize("name", SCENARIOS)
def test_a_scenario_ends_as_in_proxmox_ve(name):
    found = differences(name)
    assert set(found) == set(MEANT.get(name, ("", ""))[0].split()), found


@pytest.mark.parametrize("name", RULES)
def test_rules_mean_the_same(name):
    case = RULES[name]
    found = affinities(rules.parse(case["text"].encode())[0], case["nodes"])
    assert {
        "dropped": sorted(found.dropped),
        "node_priority": {sid: found.priorities(sid, case["nodes"]) for sid in found.node_rules},
        "together": {sid: sorted(others) for sid, others in found.together.items()},
        "apart": {sid: sorted(others) for sid, others in found.apart.items()},
    } == case["expect"]
