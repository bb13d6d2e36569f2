"""Deliberate bugs in the HA core, each of which the simulation must detect."""

import contextlib
import inspect
import sys
import textwrap
from unittest.mock import patch

from cluster.availability import fencing, lease, master
from cluster.availability.agent import Agent
from cluster.availability.lease import Lease
from cluster.availability.master_role import MasterRole
from cluster.guests import without_quorum
from cluster.membership.partitions.withdrawal import Withdrawal

# name: (class or module, function, original code, mutated code)
MUTANTS = {
    "a revoked lease is renewed": (Lease, "on_completed", "elif not self.is_revoked:", "else:"),
    "the lease is released while guests run": (
        Lease, "step", "is_needed or is_in_use or (linger", "bool(starting - observed.running) or (False",
    ),
    "the master is never replaced": (
        MasterRole, "master", " if previous in candidates else", " or",
    ),
    "containers are only killed": (lease, "_must_reset", 'sid.startswith("ct:")', "False"),
    "a start needs no lease": (Agent, "may_start", "return self.lease.covers(sid, observed.clock_s)", "return True"),
    "the master does not wait": (MasterRole, "_has_expired", " and left_s <= 0", ""),
    "the watchdog's timeout is ignored": (MasterRole, "fence_remaining_s", "agent.watchdog_s", "0"),
    "an earlier fence counts": (
        MasterRole, "_progress", "(serial, clock_s)", "(serial, vars(self).setdefault(node, clock_s))",
    ),
    "a fence device error is ignored": (MasterRole, "on_completed", "if not completed.error:", "if True:"),
    "no watchdog is needed": (fencing, "_proof", "WATCHDOG if agent.watchdog_s else", "WATCHDOG if True else"),
    "a lease covers every guest": (fencing, "is_fenced", "sid in agent.guards or", "True or"),
    "a node that is back stays fenced": (fencing, "current_fences", "if not inputs.is_online(node)", "if True"),
    "a frozen guest never thaws": (master._Round, "_freeze", "self._resume(sid, service)", "pass"),
}  # fmt: skip
PARTITION_MUTANTS = {
    "a withdrawn node keeps its lease": (
        Lease, "_renew",
        "if observed.quorum_critical and", "if len(observed.in_ring) == 1 or observed.quorum_critical and",
    ),
    "a withdrawn node counts as fenced": MUTANTS["the master does not wait"],
    "shared disks start without quorum": (without_quorum, "shared_disk", "in local_storages", "or True"),
    "a migrating guest starts without quorum": (without_quorum, "refusal", '== "migrate"', '== ""'),
    "an uncommitted lock is ignored": (without_quorum, "refusal", "guest.is_in_doubt or", ""),
    "no node withdraws": (Withdrawal, "step", "self._rounds >= delay_ticks", "False"),
}  # fmt: skip
KILLED_BY = {
    "a revoked lease is renewed": 86, "a start needs no lease": 51, "a fence device error is ignored": 15,
    "a lease covers every guest": 145, "the lease is released while guests run": 6,
    "an uncommitted lock is ignored": 1_000_293,
}  # fmt: skip


@contextlib.contextmanager
def mutated(name: str):
    owner, attribute, original, mutation = (MUTANTS | PARTITION_MUTANTS)[name]
    function = getattr(owner, attribute)
    source = textwrap.dedent(inspect.getsource(function))
    assert source.count(original) == 1, f"{name}: the code no longer contains {original!r}"
    namespace: dict = {}
    exec(
        "from __future__ import annotations\n" + source.replace(original, mutation),
        vars(sys.modules[function.__module__]),
        namespace,
    )
    with patch.object(owner, attribute, namespace[attribute]):
        yield
