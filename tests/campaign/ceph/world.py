"""Four nodes with real corosync, libvirt and Ceph, and what Ceph's own interfaces report about them."""

import contextlib
import json
import random
import re
import subprocess
import time
from dataclasses import dataclass
from pathlib import Path

from cluster.node.ceph.host.loop_osds import VOLUMES
from demo import ceph
from demo.machines import Machine, lab_of
from demo.visitor import Refused, eventually
from lab.ceph_tools import CephTools
from tests.campaign.ceph.twin import Twin
from tests.campaign.world import NotApplicable
from tests.scenarios.ceph.writer import VMID, Writer

POOL, SOON_S = ceph.POOL, 240.0
UNREPORTED_POLLS = 8
STEADY = "alpha"  # it runs the test's client, so it never dies
_MOVING = re.compile("peering|activating|recovering|backfilling|_wait|creating|laggy|premerge")


class CephError(Exception):
    pass


@dataclass(frozen=True)
class Osd:
    id: int
    uuid: str
    node: str
    is_up: bool
    is_in: bool
    weight: float
    device_class: str
    rack: str
    reweight: float


@dataclass(frozen=True)
class Facts:
    """`rules` has the failure domain and the device class by name. `groups` are those of the pool."""

    osds: list[Osd]
    monitors: dict[str, bool]
    managers: list[str]
    rules: dict[str, tuple[str, str]]
    rule: str
    size: int
    min_size: int
    groups: set[tuple[str, frozenset[int]]]
    pg_states: set[str]

    def places(self, rule, without=()):
        """The failure domains in which the rule finds a running OSD."""
        domain, device_class = self.rules[rule]
        usable = (each for each in self.osds if each.is_up and each.is_in and each.weight and each.id not in without)
        keys = {
            "osd": lambda osd: f"osd.{osd.id}",
            "host": lambda osd: osd.node,
            "rack": lambda osd: osd.rack,
            "": lambda _: "",
        }
        return len({keys[domain](each) for each in usable if device_class in ("", each.device_class)} - {""})

    def is_irregular(self, rule):
        """Whether CRUSH may give up before it has found all of those."""
        lacks_racks = self.rules[rule][0] == "rack" and not all(each.rack for each in self.osds)
        return lacks_racks or any(0 < each.reweight < 1 for each in self.osds)

    def copies(self, without=()):
        running = {each.id for each in self.osds if each.is_up}.difference(without)
        return min(len(acting & running) for _state, acting in self.groups)

    @property
    def is_clean(self):
        return all("clean" in each and "stale" not in each for each in self.pg_states)


class World:
    def __init__(self, hosts, stack):
        self.hosts, self.lab, self.api = hosts, lab_of(hosts), hosts[STEADY]
        self.tools, self.twin = CephTools(self.lab, STEADY), Twin()
        self.random, self.followed = random.Random(0), []
        self.dead_nodes, self.dead_disks, self.guest_node = set(), set(), STEADY
        self.network, self.writer, self._stack = ceph.NETWORK, Writer(hosts, self.tools), stack

    def deploy(self):
        """On three of the nodes, with a guest that writes."""
        hosts = self.hosts
        disks = ",".join(each[0]["id"] for each in list(ceph.empty_disks(self.api).values())[:3])
        self.api.post("/cluster/ceph/deploy", network=self.network, disks=disks, pool=POOL)
        ceph.finish_operation(self.api)
        ceph.await_storage(hosts)
        command = [*self.lab.enter(STEADY), "/usr/bin/python3", "-I", str(Path(__file__).with_name("client.py"))]
        self._client = subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True)
        self._stack.callback(self._close)
        self.ask("osd pool set", pool=POOL, var="pg_autoscale_mode", val="off")
        # A life must not depend on whether it is slow enough for Ceph to mark an OSD out.
        self.ask("config set", who="mon", name="mon_osd_down_out_interval", value="86400")
        ceph.counter_on_ceph(hosts, VMID)

    @property
    def guest(self):
        return Machine(self.hosts[self.guest_node], VMID)

    @property
    def living(self):
        return [each for each in self.hosts.nodes if each not in self.dead_nodes]

    def pick(self, choices):
        if not (choices := list(choices)):
            raise NotApplicable
        if isinstance(choices[0], Osd):  # the first nodes get their IDs in any order
            choices.sort(key=lambda each: (each.node, each.id))
        return self.random.choice(choices)

    # --- Ceph ---------------------------------------------------------------------------------------------------------

    def ask(self, prefix, **arguments):
        response = self._send({"prefix": prefix, **arguments})
        if response["status"]:
            raise CephError(f"{prefix}: {response['status']} {response['text']}")
        return json.loads(re.sub(r'(?<=":)\s*-?(inf|nan)\b', "0", response["output"].strip() or "null"))

    def native(self, prefix, **arguments):
        """A change by the administrator, which the simulated Ceph gets too."""
        self.ask(prefix, **arguments)
        self.twin.apply(prefix, arguments)

    def may_stop(self, osds):
        with contextlib.suppress(CephError):
            return not osds or self.ask("osd ok-to-stop", ids=[str(each.id) for each in osds]) or True
        return False

    def attempt(self, condition):
        """False while Ceph elects a quorum or a manager."""
        with contextlib.suppress(CephError):
            return condition()
        return False

    def volumes(self, node):
        """The OSDs that the node's disks hold."""
        return [json.loads(each.read_text()) for each in sorted(self.lab.path(node, str(VOLUMES)).glob("*.json"))]

    def probe(self, timeout_s):
        return self._send({"probe": POOL, "timeout_s": timeout_s})

    def facts(self):
        osd_map, monitors, managers = self.ask("osd dump"), self.ask("mon dump"), self.ask("mgr dump")
        tree = {each["id"]: each for each in self.ask("osd tree")["nodes"]}
        parents = {child: each for each in tree.values() for child in each.get("children", ())}

        def osd(row):
            leaf, host = tree.get(row["osd"], {}), parents.get(row["osd"], {})
            above = parents.get(host.get("id"), {})
            rack = above["name"] if above.get("type") == "rack" else ""
            state = bool(row["up"]), bool(row["in"]), leaf.get("crush_weight", 0), leaf.get("device_class", "")
            return Osd(row["osd"], row["uuid"], host.get("name", ""), *state, rack, row["weight"])

        rules = {each["rule_id"]: each for each in self.ask("osd crush rule dump")}
        pool = next(each for each in osd_map["pools"] if each["pool_name"] == POOL)
        groups = self.ask("pg dump", dumpcontents=["pgs_brief"])["pg_stats"]
        own = [each for each in groups if each["pgid"].startswith(f"{pool['pool']}.")]
        return Facts(
            osds=[osd(each) for each in osd_map["osds"]],
            monitors={each["name"]: each["rank"] in monitors["quorum"] for each in monitors["mons"]},
            managers=[managers["active_name"], *(each["name"] for each in managers["standbys"])],
            rules={each["rule_name"]: _placement(each["steps"]) for each in rules.values()},
            rule=rules[pool["crush_rule"]]["rule_name"],
            size=pool["size"],
            min_size=pool["min_size"],
            groups={(each["state"], frozenset(each["acting"])) for each in own},
            pg_states={re.sub(r"\+(scrubbing|deep|snaptrim\w*)", "", each["state"]) for each in groups},
        )

    def settled(self):
        """The facts, once no data moves and the placement groups have reported on the latest map."""
        last, still_polls, end_s = None, 0, time.monotonic() + SOON_S
        while time.monotonic() < end_s:
            with contextlib.suppress(CephError, KeyError):  # the manager or the quorum may be changing
                facts = self.facts()
                up = {each.id for each in facts.osds if each.is_up}
                is_reported = all(up.issuperset(acting) and state != "unknown" for state, acting in facts.groups)
                is_still = not any(map(_MOVING.search, facts.pg_states)) and facts == last
                still_polls = still_polls + 1 if is_still else 0
                # A group that no OSD serves never reports again.
                may_be_unmapped = facts.places(facts.rule) < facts.size or facts.is_irregular(facts.rule)
                if is_still and (is_reported or (may_be_unmapped and still_polls >= UNREPORTED_POLLS)):
                    return facts
                last = facts
            time.sleep(2.5)
        raise AssertionError(f"Ceph does not settle: {last}")

    # --- Quire --------------------------------------------------------------------------------------------------------

    def task(self, upid):
        """Raises Refused with the reason for a failure."""
        node = self.hosts[upid.split(":")[1]]
        status = node.task_end(upid, 4 * SOON_S)
        if status != "OK" and not status.startswith("WARNINGS"):
            raise Refused(500, status, {})

    def operate(self, name, /, **parameters):
        """Once its review has accepted an operation, nothing excuses its failure."""
        upid = self.api.post(f"/cluster/ceph/{name}", **parameters)
        try:
            self.task(upid)
        except Refused as failure:
            raise AssertionError(f"{name} was accepted, and has failed: {failure}") from None

    def empty_disk(self, node):
        found = eventually("the disks are listed", lambda: ceph.empty_disks(self.api), SOON_S)
        return self.pick(found.get(node, ())[:1])["id"]

    def _send(self, request):
        print(json.dumps(request), file=self._client.stdin, flush=True)
        return json.loads(self._client.stdout.readline())

    def _close(self):
        self._client.kill()
        self._client.stdin.close()
        self._client.stdout.close()
        self._client.wait()


def _placement(steps):
    """Below a host there is no other host to choose, so a rule with such a root has no failure domain."""
    root, _, device_class = steps[0]["item_name"].partition("~")
    return steps[1]["type"] if root == "default" else "", device_class
