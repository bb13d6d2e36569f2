"""Cores with one deliberate mistake each: the simulation has to find every one."""

import contextlib
import inspect
import sys
import textwrap
from unittest.mock import patch

from cluster.availability import fencing, lease, master
from cluster.availability.agent import Agent
from cluster.availability.lease import Lease
from cluster.availability.mastership import Mastership
from cluster.guests import without_quorum
from cluster.membership.partitions.withdrawal import Withdrawal

# name: (where, which function, what it says, what it says instead)
MUTANTS = {
    "a revoked lease is renewed": (Lease, "ended", " and not self.is_revoked", ""),
    "the lease is given back while guests run": (
        Lease, "step", "is_needed or is_bound or (linger", "bool(starting - sight.running) or (False",
    ),
    "the master is never replaced": (
        Mastership, "master", " if self._files.status.master_node in able else", " or",
    ),
    "containers are only killed": (lease, "_must_reset", 'sid.startswith("ct:")', "False"),
    "a start needs no lease": (Agent, "may_start", "return self.lease.covers(sid, sight.clock_s)", "return True"),
    "the master does not wait": (Mastership, "_has_lapsed", " and left_s <= 0", ""),
    "the watchdog's time is forgotten": (Mastership, "certain_in_s", "agent.watchdog_s", "0"),
    "an earlier fence counts": (
        Mastership, "step", "self._seen.get(key, sight.clock_s)", "vars(self).setdefault(key[0], sight.clock_s)",
    ),
    "a fence device that failed is believed": (Mastership, "ended", "if not ended.error:", "if True:"),
    "time proves without a watchdog": (fencing, "_proof", "WATCHDOG if agent.watchdog_s else", "WATCHDOG if True else"),
    "a lease speaks for every guest": (fencing, "has_ended", "sid in agent.guards or", "True or"),
    "a node that is back stays fenced": (fencing, "standing", "if not is_online(now, node)", "if True"),
    "a frozen guest never thaws": (master._Round, "_freeze", "self._go_on(sid, service)", "pass"),
}  # fmt: skip
PARTITION_MUTANTS = {
    "a withdrawn node keeps its lease": (
        Lease, "_renewing", "if sight.indispensable and", "if len(sight.in_ring) == 1 or sight.indispensable and",
    ),
    "a withdrawn node counts as fenced": MUTANTS["the master does not wait"],
    "shared disks start without quorum": (without_quorum, "refusal", "in shared_storages", "in ()"),
    "a migrating guest starts without quorum": (without_quorum, "refusal", '== "migrate"', '== ""'),
    "an uncommitted lock is ignored": (without_quorum, "refusal", "guest.is_in_doubt or", ""),
    "no node withdraws": (Withdrawal, "step", "self._switch()", "pass"),
}  # fmt: skip
FOUND_BY = {
    "a revoked lease is renewed": 86, "a start needs no lease": 51, "a fence device that failed is believed": 15,
    "a lease speaks for every guest": 145, "the lease is given back while guests run": 6,
    "an uncommitted lock is ignored": 1_000_293,
}  # fmt: skip


@contextlib.contextmanager
def broken(name: str):
    owner, attribute, right, wrong = (MUTANTS | PARTITION_MUTANTS)[name]
    function = getattr(owner, attribute)
    source = textwrap.dedent(inspect.getsource(function))
    assert source.count(right) == 1, f"{name}: the code no longer says {right!r}"
    made: dict = {}
    exec(
        "from __future__ import annotations\n" + source.replace(right, wrong),
        vars(sys.modules[function.__module__]),
        made,
    )
    with patch.object(owner, attribute, made[attribute]):
        yield
