"""A daemon for the pages' tests: the real control server, a cluster made up here, and a script to make things happen.

It numbers and tells its changes as the daemon does. `create` and `join` run as tasks whose steps wait for `go_on`, so
that a test can look at a page between them. After a join its tickets are others, as on a real node.
"""

from __future__ import annotations

import asyncio
import base64
import itertools
import json
import time
from collections.abc import AsyncIterator, Callable
from dataclasses import replace
from pathlib import Path
from typing import Any

from cluster.access.privileges import PRIVILEGES
from cluster.control import access_requests as access_ask
from cluster.control import alert_requests as alert_ask
from cluster.control import availability_requests as ha_ask
from cluster.control import check_requests as looking
from cluster.control import event_requests as event_ask
from cluster.control import guest_requests as guest_ask
from cluster.control import (
    host_requests,
    membership_requests,
    network_requests,
    realm_requests,
    session_requests,
    status_requests,
    store_requests,
    task_requests,
)
from cluster.control import job_requests as job_ask
from cluster.control import link_requests as paths_ask
from cluster.control import migration_requests as moving
from cluster.control import node_requests as node_ask
from cluster.control import snapshot_requests as snapshot_ask
from cluster.control import storage_requests as storage_ask
from cluster.control import token_requests as joining
from cluster.control import what_if_requests as ahead
from cluster.control import witness_requests as witnessing
from cluster.control.request import Request, as_plain
from cluster.control.server import ControlServer
from cluster.control.update_requests import ClusterUpdates, UpdateStatus
from cluster.control.vnet_requests import ZoneStatuses
from cluster.errors import Conflict, InvalidInput, NotFound, NotInCluster, QuireError, Unauthenticated
from cluster.formats.networks import in_their_networks
from cluster.health.hosts.checks import check_simulated
from cluster.model import (
    Change,
    ClusterState,
    Link,
    MachineState,
    Node,
    NodeState,
    Quorum,
    Revision,
    RingId,
    Sample,
    StorageState,
    StoreState,
    TaskState,
    Trends,
    WitnessSeen,
    WitnessState,
)
from cluster.node.status.guest_states import with_state_of
from cluster.node.tasks.task_runner import state_of
from cluster.node.tasks.upid import parse_upid
from tests.control.sockets import admit_all
from tests.datacenter.fake_timeline import FakeTimeline
from tests.supposed import supposed

ROOT, PASSWORD = "root@pam", "correct horse"


def mark_of(life: int) -> str:
    """What a browser's cookie is named after; another one after a join."""
    return f"{life:016x}"


FINGERPRINT = ":".join(f"{byte:02X}" for byte in range(160, 192))
REALMS = [{"realm": "pam", "type": "pam", "comment": "Linux (PAM)"}, {"realm": "pve", "type": "pve"}]
NAMES = ("alpha", "beta", "gamma", "delta", "epsilon", "zeta", "eta", "theta")
TOTEM = {"cluster_name": "office", "config_version": "1", "version": "2", "interface": {"0": {"linknumber": "0"}}}
LONG_NAME = "a-node-whose-name-is-as-long-as-a-name-of-a-node-may-ever-be-63"
SERVICE = {
    "name": "corosync", "service": "corosync", "desc": "Corosync Cluster Engine", "state": "running",
    "active-state": "active", "unit-state": "enabled",
}  # fmt: skip
BUSY = "eth0 also carries the default route: other traffic can delay the cluster's. A network of its own is calmer."
ETH = {"type": "eth", "active": 1, "comments": "", "advice": ""}
DRILL = {"id": "drill", "values": {}, "next_s": None, "guests": [], "runs": []}
INTERFACES = [
    ETH | {"iface": "eth0", "address": "10.0.0.1", "cidr": "10.0.0.1/24", "advice": BUSY},
    ETH | {"iface": "eth1", "address": "10.1.0.1", "cidr": "10.1.0.1/24"},
    ETH | {"iface": "eth2", "address6": "fd00::1", "cidr6": "fd00::1/64"},
]


def node_state(name: str, number: int, now_s: float, links: int = 2) -> NodeState:
    addresses = tuple(Link(link, f"10.{link}.0.{number}") for link in range(links))
    return NodeState(
        name, number, 1, addresses, f"10.0.0.{number}", number == 1, True, now_s - 7500, FINGERPRINT,
        Sample(now_s, figures(number)), version="1.0", certificate_ends_s=now_s + 700 * 86400.0, trends=past(number),
    )  # fmt: skip


def past(number: int) -> Trends:
    """An hour of load, with a gap in it."""
    cpu = tuple(None if minute in (20, 21) else (number * 37 + minute * minute) % 60 + 5 for minute in range(59))
    return Trends(cpu, tuple(30 + (number + minute // 9) % 40 for minute in range(59)))


def link_past(now_s: float) -> dict[str, Any]:
    """An hour of a link: steady there, slow for a while on the way back, once down."""
    times = range(int(now_s) // 30 * 30 - 119 * 30, int(now_s) + 1, 30)

    def row(time_s: int, latency_us: int | None, down: bool = False) -> dict[str, Any]:
        return {"time": time_s, "latency_us": latency_us, "latency_max_us": latency_us, "down": down}

    there = [row(each, 310 + place % 7 * 20) for place, each in enumerate(times)]
    back = [
        row(each, None, True) if place in (60, 61) else row(each, 5200 if 70 < place < 90 else 320)
        for place, each in enumerate(times)
    ]
    return {"step_s": 30, "there": there, "back": back}


def figures(number: int, turn: int = 0) -> dict[str, float]:
    cpu = (number * 37 + turn * 13) % 97 / 100
    return {
        "cpu": cpu, "wait": 0.01, "maxcpu": 16, "memtotal": 64 << 30, "memused": (8 + number * 7 % 55) << 30,
        "swaptotal": 0, "swapused": 0, "roottotal": 480 << 30, "rootused": (60 + number) << 30,
        "uptime": 86400.0 * number,
        "loadavg1": cpu * 16, "loadavg5": 2.5, "loadavg15": 1.25, "netin_rate": 1.5e6, "netout_rate": 3.25e5,
    }  # fmt: skip


JOURNAL = {"lines": ["<b>first</b>", "second"], "total": 2, "first": "i=1", "last": "i=2"}


class FakeDaemon:
    """Serve with `start`, end with `stop`. `listener` hears every change."""

    def __init__(self, socket: Path, listener: Callable[[Change], None] | None = None) -> None:
        self.listener = listener or (lambda change: None)
        self.source, self.number = "first life", 0
        self.host_nodes: list[Node] = []  # of a corosync.conf that is newer than the committed one
        self.cluster = ClusterState("alpha", engine="loopback", nodes=(node_state("alpha", 1, time.time(), 0),))
        self.tasks: dict[str, TaskState] = {}
        self.timeline = FakeTimeline()
        self.logs: dict[str, list[str]] = {}
        self.logged: list[dict[str, Any]] = []
        self.asked: list[Request] = []
        self.refusals: dict[type[Request], QuireError] = {}
        self.nonsense: set[str] = set()
        self.removed: list[dict[str, Any]] = []
        self.former: dict[str, Any] = {"joined": None, "copies": []}
        self.content: list[dict[str, str]] = []  # what this node would bring into a cluster
        self.guests: list[dict[str, Any]] = []  # rows of the guest inventory
        self.fates: list[dict[str, Any]] = []  # what HA would do in a simulated failure
        self.backup_jobs: list[dict[str, Any]] = []
        self.bridges: list[dict[str, Any]] = []
        self.alert_settings: list[dict[str, Any]] = []
        self.shared_storages: set[str] = set()
        self.options = b""  # datacenter.cfg
        self.obstacle = ""
        self.declarable = False
        self.tokens: list[dict[str, Any]] = []
        self.check: dict[str, Any] = {}
        self.held = dict.fromkeys(PRIVILEGES, 1)  # by root@pam; nobody else has any
        self.life = 1  # tickets are signed by it
        self.former_life = 0  # whose tickets may be renewed
        self.renews_former_tickets = True
        self._steps = asyncio.Semaphore(0)
        self._serial = itertools.count(1)
        self._jobs: set[asyncio.Task[None]] = set()
        answers: dict[type[Request], Callable[[Any], Any]] = {
            status_requests.Status: lambda request: self.status(request.states_of),
            event_ask.ClusterEvents: self.timeline.answer,
            job_ask.BackupCoverage: lambda request: [],
            job_ask.BackupJobs: lambda request: {"jobs": self.backup_jobs, "drill": DRILL, "notes": [], "digest": ""},
            ha_ask.SimulateFailure: lambda request: self.fates,
            alert_ask.Alerts: lambda request: {
                "leads": True,
                "current": [],
                "settings": self.alert_settings,
                "rules": [],
                "unrouted": [],
            },
            snapshot_ask.ClusterSnapshots: lambda request: {"rows": [], "total": 0, "old": 0},
            snapshot_ask.SnapshotSchedules: lambda request: [],
            storage_ask.Storages: lambda request: [],
            storage_ask.Pools: lambda request: [],
            ZoneStatuses: lambda request: [],
            ClusterUpdates: lambda request: [],
            UpdateStatus: lambda request: None,
            storage_ask.StorageStates: self._storage_states,
            network_requests.BridgeList: lambda request: self.bridges,
            store_requests.StoreRead: self._read_options,
            store_requests.StoreWrite: self._write_options,
            node_ask.NodeHistory: self._history,
            status_requests.Interfaces: lambda request: INTERFACES,
            network_requests.InterfaceList: self._interface_list,
            membership_requests.JoinInfo: self._join_info,
            membership_requests.CreateCluster: self._create,
            membership_requests.DecodeInvitation: self._decode,
            membership_requests.JoinCluster: self._join,
            membership_requests.RemovalPlan: self._removal_plan,
            joining.TokenRows: lambda request: self.tokens,
            looking.CheckCreate: lambda request: self._begin_check("create"),
            looking.CheckJoin: lambda request: self._begin_check("join"),
            looking.CheckMembers: lambda request: self._begin_check("verify"),
            looking.CheckState: lambda request: self.check,
            looking.RemoveLeftovers: lambda request: {"backup": "leftovers-1", "files": ["/etc/corosync/authkey"]},
            joining.TokenCreate: self._make_token,
            joining.TokenRevoke: lambda request: self.tokens.clear(),
            membership_requests.RemoveNode: lambda request: {
                "upid": self.begin("clusterremove", ("Take it out",), lambda: None)
            },
            membership_requests.LeaveCluster: lambda request: {
                "upid": self.begin("clusterleave", ("Leave",), lambda: None)
            },
            membership_requests.RemovedNodes: lambda request: self.removed,
            membership_requests.Plan: self._plan,
            membership_requests.PlanImport: lambda request: self.content,
            membership_requests.Rename: lambda request: {
                "upid": self.begin("clusterrename", ("Commit",), lambda: None)
            },
            membership_requests.FormerStores: lambda request: self.former,
            membership_requests.UndoJoin: lambda request: {
                "upid": self.begin("clusterundojoin", ("Leave",), lambda: None)
            },
            ahead.WhatIf: lambda request: supposed(self.cluster.nodes, request),
            membership_requests.UndoRemoval: lambda request: {"warnings": ["jobs.cfg was changed since."]},
            task_requests.TaskStatus: lambda request: as_plain(self._task(request.upid)),
            task_requests.TaskList: lambda request: as_plain([*self.tasks.values()]),
            task_requests.GuestNames: lambda request: [name for _vmid, name in request.guests],
            task_requests.TaskLog: self._task_log,
            task_requests.TaskStop: self._task_stop,
            session_requests.Login: self._login,
            session_requests.CheckTicket: lambda request: {
                "username": self._user_of(request.ticket.reveal()),
                "issued_s": 1,
            },
            session_requests.CheckCsrf: self._check_csrf,
            session_requests.ClusterMark: lambda request: {"mark": mark_of(self.life)},
            session_requests.RenewAfterJoin: self._renew,
            session_requests.SignOut: lambda request: None,
            paths_ask.LinkHistory: lambda request: link_past(time.time()),
            paths_ask.HostNodeList: lambda request: (
                self.host_nodes
                or [Node(each.name, each.node_id, each.votes, each.links) for each in self.cluster.nodes]
            ),
            paths_ask.RepairLinks: lambda request: {"steps": [], "warnings": []},
            paths_ask.ChangeLinks: lambda request: {"upid": self.begin("clusterlinks", ("Add link 2",), lambda: None)},
            witnessing.SetUpWitness: lambda request: {"upid": self.begin("clusterwitness", ("Enrol",), lambda: None)},
            witnessing.RemoveWitness: lambda request: {"upid": self.begin("witnessremove", ("Commit",), lambda: None)},
            paths_ask.ConfirmLinks: lambda request: None,
            paths_ask.RevertLinks: lambda request: None,
            paths_ask.PlanExpected: lambda request: self._expected(request.expected),
            paths_ask.SetExpected: lambda request: self._expected(request.expected),
            access_ask.HeldRights: lambda request: self.held if request.user == ROOT else {},
            access_ask.Permissions: lambda request: [{"paths": ["/"], "privs": self.held}] * (request.user == ROOT),
            realm_requests.RealmList: lambda request: REALMS,
            guest_ask.Guests: lambda request: [],
            guest_ask.StartableGuests: lambda request: [],
            guest_ask.GuestInventory: lambda request: self.guests,
            node_ask.LocateNode: lambda request: {"name": request.node, "local": request.node == "alpha"},
            looking.CheckHost: lambda request: as_plain(check_simulated(request.node)),
            guest_ask.StartGuests: lambda request: {"upid": self.begin("startall", ("Start",), lambda: None)},
            guest_ask.EndGuests: lambda request: {"upid": self.begin("stopall", ("Shut down",), lambda: None)},
            **dict.fromkeys(
                (moving.MigrateGuests, moving.BeginMaintenance, moving.EndMaintenance),
                lambda request: {"upid": self.begin("migrateall", ("Migrate",), lambda: None)},
            ),
            host_requests.HostServices: lambda request: [SERVICE],
            host_requests.HostJournal: lambda request: JOURNAL,
            status_requests.ClusterLog: lambda request: self.logged[: request.max],
        }
        handlers = {kind: self._recording(answer) for kind, answer in answers.items()}
        self.server = ControlServer(socket, handlers, {status_requests.Subscribe: self._changes}, admit=admit_all)

    async def start(self) -> None:
        await self.server.start()

    async def stop(self) -> None:
        for job in self._jobs:
            job.cancel()
        if self._jobs:
            await asyncio.wait(self._jobs)
        await self.server.stop()

    def last(self, kind: type[Request]) -> Any:
        return next(request for request in reversed(self.asked) if isinstance(request, kind))

    def _recording(self, answer: Callable[[Any], Any]) -> Any:
        async def handler(request: Request) -> Any:
            self.asked.append(request)
            if type(request) in self.refusals:
                raise self.refusals[type(request)]
            return 5 if type(request).__name__ in self.nonsense else answer(request)

        return handler

    def _interface_list(self, request: network_requests.InterfaceList) -> Any:
        return {"rows": [row for row in INTERFACES if request.type in ("", row["type"])], "changes": ""}

    def _storage_states(self, request: storage_ask.StorageStates) -> list[dict[str, Any]]:
        return [
            {"node": node.name, "storage": one.name, "type": "dir", "content": "images", "enabled": True, "here": True}
            | {"shared": one.name in self.shared_storages, "active": one.active, "reason": one.reason}
            | {"since_s": one.since_s, "total": one.total, "used": one.used, "avail": one.available}
            for node in self.cluster.nodes
            for one in node.storages
        ]

    def _read_options(self, request: store_requests.StoreRead) -> dict[str, Any]:
        if request.path != "datacenter.cfg":
            raise NotFound(f"{request.path} does not exist.")
        return {"data": self.options, "digest": ""}

    def _write_options(self, request: store_requests.StoreWrite) -> None:
        assert request.path == "datacenter.cfg"
        self.options = request.data

    def _history(self, request: node_ask.NodeHistory) -> list[dict[str, Any]]:
        """A node that has just started: only its last sample."""
        sample = self.cluster.node(request.node).sample
        return [{"time": int(sample.time_s) // 60 * 60, **sample.values}] if sample else []

    # --- making things happen -----------------------------------------------------------------------------------------

    def log_event(self, message: str, node: str = "beta", priority: int = 5) -> None:
        row = {"uid": len(self.logged), "time": int(time.time()), "pri": priority, "tag": "cluster", "pid": 1}
        self.logged.insert(0, {**row, "node": node, "user": ROOT, "msg": message})
        self.publish("log", {})

    def publish(self, topic: str, value: Any) -> Change:
        self.number += 1
        change = Change(self.number, topic, as_plain(value), time.time())
        self.listener(change)
        return change

    def show(self, cluster: ClusterState) -> None:
        """As the daemon does: the cluster without its figures, then each node that is another."""
        before, self.cluster = self.cluster, cluster
        bare = replace(cluster, store=None, nodes=tuple(replace(node, sample=None) for node in cluster.nodes))
        self.publish("cluster", bare)
        if before.store != cluster.store:
            self.publish("store", cluster.store)
        for node in cluster.nodes:
            if before.node(node.name) != node:
                self.publish("node", node)

    def form(self, count: int = 3, name: str = "office", links: int = 2, long_names: bool = False) -> None:
        """A cluster of so many nodes, all online."""
        names = [*NAMES, *(f"node{number:02}" for number in range(len(NAMES) + 1, 65))]
        if long_names:
            names = [names[0], *(f"{LONG_NAME[:-2]}{number:02}" for number in range(2, count + 1))]
        now_s = time.time()
        nodes = tuple(node_state(names[number - 1], number, now_s, links) for number in range(1, count + 1))
        store = StoreState(True, "", Revision(4, 12), "0" * 40)
        self.show(
            replace(self.cluster, name=name, config_version=count, nodes=nodes, quorum=votes(count, count),
                    ring=RingId(8 * count, 1), settled=True, store=store)
        )  # fmt: skip

    def record(self, node: str, code: str, **more: Any) -> None:
        """A node records an event, and says so."""
        self.timeline.record(node, code, **more)
        self.publish("event", {"node": node, "number": len(self.timeline.events)})

    def hold_nothing(self) -> None:
        """root@pam has no rights from now on."""
        self.held = {}

    def hold_everything(self) -> None:
        self.held = dict.fromkeys(PRIVILEGES, 1)

    def tell_of_a_split(self) -> None:
        self.timeline.tell_of_a_split(time.time())
        self.publish("event", {"node": "alpha", "number": 0})

    def set_online(self, name: str, online: bool | None) -> None:
        nodes = tuple(
            replace(node, online=online, since_s=time.time()) if node.name == name else node
            for node in self.cluster.nodes
        )
        present = sum(node.online is True for node in nodes)
        quorum = votes(len(nodes), present) if self.cluster.in_cluster else None
        writable = quorum is None or quorum.quorate
        store = replace(
            self.cluster.store or StoreState(True, "", Revision(0, 0), ""),
            writable=writable,
            reason="" if writable else "Too few votes are present to change it.",
        )
        self.show(replace(self.cluster, nodes=nodes, quorum=quorum, store=store))

    def sample(self, turn: int = 1) -> None:
        """New figures from every node that is online."""
        now_s = time.time()
        nodes = tuple(
            replace(node, sample=Sample(now_s, figures(node.node_id, turn))) if node.online else node
            for node in self.cluster.nodes
        )
        self.show(replace(self.cluster, nodes=nodes))

    def run_guests(self, count: int, storage_percent: int = 40, cpu_percent: int = 5) -> None:
        """Running VMs from ID 100 on, in turn on each node, with backups and a shared storage."""
        nodes = self.cluster.nodes
        self.guests = [
            {"vmid": 100 + each, "type": "qemu", "node": nodes[each % len(nodes)].name, "name": f"guest-{100 + each}"}
            | {"cpus": 1, "maxmem": 2 << 30, "backup_s": 1, "backup_status": "proven"}
            for each in range(count)
        ]
        self.shared_storages = {"shared"}
        storage = StorageState("shared", True, 0.0, 100 << 30, storage_percent << 30, (100 - storage_percent) << 30)
        for node in nodes:
            ids = (guest["vmid"] for guest in self.guests if guest["node"] == node.name)
            machines = tuple(MachineState(vmid, "running", 0.0, cpu_percent / 100, 1 << 30) for vmid in ids)
            changed = replace(node, machines=machines, running_guests=len(machines), storages=(storage,))
            others = self.cluster.nodes
            self.cluster = replace(self.cluster, nodes=tuple(changed if one is node else one for one in others))
            self.publish("node", changed)
        if self.cluster.store is not None:
            self.cluster = replace(self.cluster, store=replace(self.cluster.store, revision=Revision(4, self.number)))
            self.publish("store", self.cluster.store)

    def add_guests(self, count: int) -> None:
        """Running VMs and containers in turn on the first node, from ID 100 on, with an address each."""
        common = {"node": self.cluster.nodes[0].name, "cpus": 2, "maxmem": 2 << 30, "tags": ["prod"]}
        self.guests = [
            {"vmid": 100 + each, "type": "lxc" if each % 2 else "qemu", "name": f"guest-{each + 1}", **common}
            | {"addresses": [f"10.0.{each // 100}.{each % 100}"]}
            for each in range(count)
        ]
        self.measure_guests(cores=0.1, stopped=[])

    def measure_guests(self, cores: float, stopped: list[int]) -> None:
        """The first node reports that all guests except `stopped` are running and use so many `cores`."""
        ids = (guest["vmid"] for guest in self.guests if guest["vmid"] not in stopped)
        first, *others = self.cluster.nodes
        machines = tuple(MachineState(vmid, "running", 1.0, cores, 1 << 30) for vmid in ids)
        first = replace(first, machines=machines, running_guests=len(machines))
        self.cluster = replace(self.cluster, nodes=(first, *others))
        self.publish("node", first)

    def _begin_check(self, kind: str) -> dict[str, str]:
        self.check = {"id": f"c{next(self._serial)}", "kind": kind, "done": False, "findings": []}
        return {"id": self.check["id"]}

    def find(self, findings: list[list[str]], done: bool = False) -> None:
        """The check under way finds these: code, severity, sentence, and what mends it."""
        keys = ("code", "severity", "sentence", "fix")
        blank = {"firm": False, "node": "", "why": "This is why.", "advice": "Do that."}
        found = [{**blank, **dict(zip(keys, one, strict=True))} for one in findings]
        self.check = {**self.check, "findings": [*self.check["findings"], *found], "done": done}
        self.publish("check", self.check)

    def go_on(self, steps: int = 1) -> None:
        """Let a running task take its next steps."""
        for _ in range(steps):
            self._steps.release()

    def forget_former_life(self) -> None:
        """After the next join no former ticket is renewed."""
        self.renews_former_tickets = False

    def run_task(self, steps: list[str], problem: str = "") -> None:
        self.begin("clustercreate", tuple(steps), lambda: None, problem)

    def run_corosync(self, witness: str = "") -> None:
        """As on real hosts: a witness can be set up, or there is one."""
        seen = (("alpha", WitnessSeen(True, "Connected", True, 1e9, True, tls=True)),) if witness else ()
        state = WitnessState(
            witness, "ffsplit", 1, int(bool(witness)), managed=True, connected=bool(witness), seen=seen
        )
        self.show(replace(self.cluster, engine="corosync", witness=state))

    def remember_join(self) -> None:
        """This node joined a while ago, and kept what it had been."""
        self.former = {
            "joined": {"cluster": "office", "time_s": 5, "backup": "store-5.db", "undo_until_s": 4070908800},
            "copies": [{"name": "store-5.db", "time_s": 5, "size": 4096}],
        }

    def refuse(self, request: str, field: str, sentence: str) -> None:
        """What is asked by that name is not valid, until it is `allow`ed."""
        kind = next(one for one in Request.__subclasses__() if one.__name__ == request)
        self.refusals[kind] = InvalidInput(sentence, fields={field: sentence})

    def talk_nonsense(self, request: str) -> None:
        """What is asked by that name is answered with what nobody understands."""
        self.nonsense.add(request)

    def allow(self, request: str) -> None:
        self.refusals = {kind: why for kind, why in self.refusals.items() if kind.__name__ != request}

    def hear_of_task(self, upid: str, **fields: Any) -> None:
        """Another node says that a task of its own runs, or has ended."""
        self.tasks[upid] = replace(state_of(parse_upid(upid)), **fields)
        self.publish("task", self.tasks[upid])

    # --- tasks --------------------------------------------------------------------------------------------------------

    def begin(self, type_: str, steps: tuple[str, ...], done: Callable[[], None], problem: str = "") -> str:
        upid = f"UPID:alpha:00001267:{next(self._serial):08X}:{int(time.time()):08X}:{type_}::{ROOT}:"
        self.tasks[upid] = TaskState(upid, "alpha", 0x1267, 1, int(time.time()), type_, "", ROOT)
        self.logs[upid] = []
        self.publish("task", self.tasks[upid])
        job = asyncio.create_task(self._work(upid, steps, done, problem))
        self._jobs.add(job)
        job.add_done_callback(self._jobs.discard)
        return upid

    def log(self, upid: str, line: str) -> None:
        self.logs[upid].append(line)
        self.publish("tasklog", {"upid": upid, "first": len(self.logs[upid]), "lines": [line]})

    async def _work(self, upid: str, steps: tuple[str, ...], done: Callable[[], None], problem: str) -> None:
        for place, step in enumerate(steps):
            self._now(upid, step=step, progress=place / len(steps))
            self.log(upid, step)
            await self._steps.acquire()
        if not problem:
            done()
        self.log(upid, f"TASK ERROR: {problem}" if problem else "TASK OK")
        self._now(upid, end_time_s=int(time.time()), status=problem or "OK", progress=1.0)

    def _now(self, upid: str, **fields: Any) -> None:
        self.tasks[upid] = replace(self.tasks[upid], **fields)
        self.publish("task", self.tasks[upid])

    # --- answers ------------------------------------------------------------------------------------------------------

    def status(self, states_of: int | None = status_requests.EVERY_GUEST) -> dict[str, Any]:
        cluster = self.cluster if states_of == status_requests.EVERY_GUEST else with_state_of(self.cluster, states_of)
        tasks = as_plain(list(self.tasks.values()))
        return {"number": self.number, "source": self.source, "cluster": as_plain(cluster), "tasks": tasks}

    async def _changes(self, request: status_requests.Subscribe) -> AsyncIterator[Any]:
        yield self.status()

    def _join_info(self, request: membership_requests.JoinInfo) -> Any:
        if not self.cluster.in_cluster:
            raise NotInCluster("This node stands alone.")
        nodes = [
            {"name": "alpha", "nodeid": "1", "quorum_votes": "1", "ring0_addr": "10.0.0.1", "ring1_addr": "10.1.0.1",
             "pve_addr": "10.0.0.1", "pve_fp": FINGERPRINT}
        ]  # fmt: skip
        return {"preferred_node": "alpha", "config_digest": "d" * 40, "totem": TOTEM, "nodelist": nodes}

    def _expected(self, votes: int) -> Any:
        return {
            "votes": votes, "configured_votes": 3, "present_votes": 1, "needed_now": 2, "needed_votes": 1,
            "quorate": True, "absent": [{"node": "gamma", "votes": 1, "answers_at": ["10.0.0.3"]}],
            "sentences": ["The configuration stays read-only all the same."], "obstacle": "gamma answers at 10.0.0.3.",
        }  # fmt: skip

    def _create(self, request: membership_requests.CreateCluster) -> Any:
        if self.cluster.in_cluster:
            raise Conflict("This node is in a cluster already.")
        if "_" in request.clustername:
            sentence = "A cluster's name has letters, digits and hyphens."
            raise InvalidInput("not a name", fields={"clustername": sentence})
        steps = ("Checking names and links", "Making the corosync key", "Starting corosync", "Waiting for quorum")
        return {"upid": self.begin("clustercreate", steps, lambda: self.form(1, request.clustername))}

    def _make_token(self, request: joining.TokenCreate) -> Any:
        self.tokens.append(
            {"name": request.name, "state": "good", "uses": request.uses, "used_by": [], "made_s": 1,
             "expires_s": 9, "user": request.user}
        )  # fmt: skip
        return {
            "name": request.name, "uses": request.uses, "expires_s": 9, "invitation": "QUJD" * 200,
            "command": "pvecm join " + "QUJD" * 200, "address": "10.0.0.1", "fingerprint": FINGERPRINT,
        }  # fmt: skip

    def _plan(self, request: membership_requests.Plan) -> Any:
        """What is asked of its workflows is foreseen to go well, but for what stands against it."""
        return {
            "steps": ["Check", f"Do {request.asked.__struct_config__.tag}"],
            "warnings": [],
            "obstacle": self.obstacle,
        }

    def _removal_plan(self, request: membership_requests.RemovalPlan) -> Any:
        standing = {
            "nodes": 3,
            "online": 3,
            "expected_votes": 3,
            "present_votes": 3,
            "needed_votes": 2,
            "quorate": True,
        }
        storage = {"path": "storage.cfg", "kind": "storage", "what": "dir: local", "becomes": "The others stay."}
        return {
            "node": request.node, "node_id": 2, "online": True, "before": standing, "after": standing | {"nodes": 2},
            "obstacle": self.obstacle, "warnings": [], "references": [storage], "order": ["Remove it."],
            "declarable": self.declarable,
        }  # fmt: skip

    def _decode(self, request: membership_requests.DecodeInvitation) -> Any:
        try:
            content = json.loads(base64.b64decode(request.text, validate=True))
            peers = {int(number): content["peerLinks"].get(number, "") for number in content["totem"]["interface"]}
        except (ValueError, KeyError, TypeError) as error:
            sentence = "This is not join information, or a part of it is missing. Copy it again."
            raise InvalidInput(str(error), fields={"invitation": sentence}) from None
        networks = {one["address"]: one["cidr"] for one in INTERFACES if "address" in one}
        own = in_their_networks({number: (address,) for number, address in peers.items()}, networks, "10.0.0.1")
        links = [
            {"number": number, "peer_address": address, "address": own.get(number, "")}
            for number, address in peers.items()
        ]
        return {
            "address": content["ipAddress"], "fingerprint": content["fingerprint"], "links": links, "warnings": [],
            "cluster_name": content["totem"]["cluster_name"],
            "token": content.get("quireToken", ""), "cluster_uuid": content.get("quireCluster", ""),
        }  # fmt: skip

    def _join(self, request: membership_requests.JoinCluster) -> Any:
        if not request.token and request.password.reveal() != PASSWORD:
            raise InvalidInput("wrong password", fields={"password": "The peer does not accept this password."})
        steps = ("Looking at this node", "Asking the peer", "Starting corosync", "Waiting for quorum", "Synchronising")
        return {"upid": self.begin("clusterjoin", steps, self._joined)}

    def _joined(self) -> None:
        self.former_life = self.life if self.renews_former_tickets else 0
        self.life += 1
        self.form(3)

    def _task(self, upid: str) -> TaskState:
        if upid not in self.tasks:
            raise NotFound("There is no such task on this node.")
        return self.tasks[upid]

    def _task_log(self, request: task_requests.TaskLog) -> Any:
        self._task(request.upid)
        lines = self.logs[request.upid] or ["no content"]
        return {"total": len(lines), "lines": [{"n": n, "t": text} for n, text in enumerate(lines, 1)][request.start :]}

    def _task_stop(self, request: task_requests.TaskStop) -> None:
        self._now(request.upid, end_time_s=int(time.time()), status="stopped", progress=1.0)
        for job in self._jobs:
            job.cancel()

    # --- access -------------------------------------------------------------------------------------------------------

    def _ticket(self, user: str) -> dict[str, Any]:
        ticket = f"PVE:{user}:{self.life:08X}::c2ln+/="
        return {"username": user, "ticket": ticket, "CSRFPreventionToken": self._csrf(user)}

    def _csrf(self, user: str) -> str:
        return f"{self.life:08X}:{user}"

    def _user_of(self, ticket: str, life: int | None = None) -> str:
        parts = ticket.split(":")
        if len(parts) != 5 or parts[2] != f"{life or self.life:08X}":
            raise Unauthenticated("The ticket is not valid here or has expired. Sign in again.")
        return parts[1]

    def _login(self, request: session_requests.Login) -> Any:
        password = request.password.reveal()
        renews = password.startswith("PVE:") and self._user_of(password) == request.username
        if not renews and (request.username, password) != (ROOT, PASSWORD):
            raise Unauthenticated("Incorrect user name or password.")
        return self._ticket(request.username)

    def _check_csrf(self, request: session_requests.CheckCsrf) -> None:
        if request.token.reveal() != self._csrf(request.username):
            raise Unauthenticated("The anti-forgery token is missing, expired or belongs to somebody else.")

    def _renew(self, request: session_requests.RenewAfterJoin) -> Any:
        if not self.former_life:
            raise Unauthenticated("Sign in again.")
        return self._ticket(self._user_of(request.ticket.reveal(), self.former_life))


def votes(expected: int, present: int) -> Quorum:
    needed = expected // 2 + 1
    return Quorum(present >= needed, expected, present, needed, expected, ("Quorate",) if present >= needed else ())
