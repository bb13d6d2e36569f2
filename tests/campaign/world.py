"""One cluster under test: its hosts, the conditions that hold, and what the operations so far have promised."""

import contextlib
import itertools
import random
import threading
import time
from collections import Counter

from demo.visitor import Refused
from tests.campaign import facts
from tests.campaign.hosts import FAILURES, UNANSWERED

TASK_S, DISTURBED_TASK_S, BOOT_S = 120.0, 25.0, 60.0
ANY = "anything"


class Violation(AssertionError):
    def __init__(self, invariant, text):
        super().__init__(f"invariant {invariant}: {text}")
        self.invariant = invariant


class NotApplicable(Exception):
    """The cluster has nothing that this step could act on."""


class Unfinished(Exception):
    """A task still waits for a condition to end."""


class World:
    def __init__(self, site):
        self.site, self.lab = site, site.lab
        self.random, self._numbers = random.Random(0), itertools.count(100)
        self.facts = {}  # as last observed
        self.allowed = {}  # the values that each fact may have; None stands for absence
        self.conditions = {}  # the active ones, by name
        self.excuses = {}  # whether each condition since the last calm may make an operation fail
        self.victims = {}  # the hosts of each active condition
        self.impaired = Counter()  # hosts that need not accept writes
        self.doubtful = Counter()  # hosts of which some need not
        self.expendable = Counter()  # those on which a majority must not depend
        self.held_off = set()
        self.was_disturbed = False  # so HA may have moved its guests
        self.actor = self.contact = None
        self.revoked_keys, self.revoked_credentials, self.revoked_join_tokens = set(), {}, set()
        self.backups, self.storages, self.entries, self.witnesses = {}, {}, {}, set()
        self.separate = set()  # hosts with a cluster of their own
        self.unfinished = {}  # how to complete each operation that was interrupted
        self.restarting = set()  # VMs that the recovery of a live migration may start after it has unlocked them
        self.is_unsettled = False  # an operation has failed or is still running, so the facts may be outdated
        self.followed = Counter()  # advice IDs
        self.switching = threading.RLock()  # a condition strikes from another thread, and not during a reboot

    def number(self):
        return next(self._numbers)

    def pick(self, candidates):
        if not (candidates := sorted(candidates, key=str)):
            raise NotApplicable
        return self.random.choice(candidates)

    # --- hosts --------------------------------------------------------------------------------------------------------

    @property
    def members(self):
        return [self.site[name] for name in sorted(facts.of_kind(self.facts, "member"))]

    @property
    def healthy(self):
        return [host for host in self.members if not self.impaired[host] and not self.doubtful[host]]

    def name_of(self, host):
        return self.facts.get(("member", host.name), host.name)

    def is_majority(self, hosts):
        votes = facts.of_kind(self.facts, "votes")
        return 2 * sum(votes.get(host.name, 0) for host in hosts) > sum(votes.values())

    def is_surely_majority(self, hosts):
        """Whatever has become of the membership changes whose outcome is unknown."""
        votes = {host: self.allowed.get(("votes", host.name), {None}) for host in self.site.hosts}
        present = sum(min(each or 0 for each in votes[host]) for host in hosts)
        return present > sum(max(each or 0 for each in votes[host]) for host in votes if host not in hosts)

    @property
    def is_calm(self):
        is_joining = self.contact is not None  # a join refuses clocks that differ
        return not any(self.excuses.values()) and not (is_joining and any(h.clock_offset_s for h in self.site.hosts))

    def is_afflicted(self, host):
        return any(host in hosts for hosts in self.victims.values())

    def spare(self):
        """A new standalone node."""
        used = {*self.members, *self.held_off}
        host = self.pick(each for each in self.site.hosts if not each.is_on and each not in used)
        self.boot(host)
        return host

    def power_off(self, *hosts):
        self.held_off.update(hosts)
        for host in hosts:
            host.cut_power()

    def boot(self, *hosts):
        self.held_off.difference_update(hosts)
        for host in hosts:
            host.power_on()
        self.await_daemons(*hosts)

    def await_daemons(self, *hosts):
        for host in hosts:
            self.require(2, f"{host} starts", lambda host=host: host in self.held_off or host.sign_in(), BOOT_S)

    def retire(self, host):
        host.erase()
        for hosts in (self.held_off, self.separate, self.witnesses):
            hosts.discard(host)

    # --- waiting ------------------------------------------------------------------------------------------------------

    def until(self, true, timeout_s):
        """The first true result, or the last error or false result. Meanwhile, hosts complete their reboots."""
        began_s = time.monotonic()
        while True:
            with self.switching:
                for host in self.site.finish_reboots():
                    self.was_disturbed = True
                    if host not in self.held_off:
                        host.power_on()
            try:
                if result := true():
                    return result
            except FAILURES as error:
                result = Missing(error)
            waited_s = time.monotonic() - began_s
            if waited_s > timeout_s:
                return result
            time.sleep(min(0.15 + waited_s / 10, 1.0))

    def require(self, invariant, what, true, timeout_s):
        if not (result := self.until(true, timeout_s)):
            detail = f": {result}" if isinstance(result, Missing) else ""
            raise Violation(invariant, f"not within {timeout_s:g} s: {what}{detail}")
        return result

    def finish(self, host, upid):
        """Raises Refused unless the task succeeds."""
        if not upid:
            return
        result = self.until(lambda: host.task_result(upid), TASK_S if self.is_calm else DISTURBED_TASK_S)
        if not result:
            raise Unfinished(f"{upid} has not ended: {result}")
        if result != "OK" and not result.startswith("WARNINGS"):
            raise Refused(0, result, {})

    def task(self, host, path, /, **parameters):
        self.finish(host, host.post(path, **parameters))

    # --- promises -----------------------------------------------------------------------------------------------------

    def allow(self, key, *values):
        self.allowed[key] = self.allowed.get(key, {None}) | set(values)

    @contextlib.contextmanager
    def promising(self, changes):
        """After a success, the facts must have these values. After a failure they may also have their earlier ones."""
        for key, value in changes.items():
            self.allow(key, value)
        yield
        self.allowed |= {key: {value} for key, value in changes.items()}
        self.facts = {key: value for key, value in (self.facts | changes).items() if value is not None}

    @contextlib.contextmanager
    def completed_by(self, what, complete):
        self.unfinished[what] = complete
        yield
        del self.unfinished[what]

    def guests(self, *hosts):
        """The guests of these hosts, by default of all members."""
        names = {host.name for host in hosts or self.members}
        return sorted(vmid for vmid, owner in facts.of_kind(self.facts, "guest").items() if owner in names)

    def owner(self, vmid):
        return self.site[self.facts["guest", vmid]]

    def may_move(self, vmids):
        for vmid in vmids:
            self.allow(("guest", vmid), *(host.name for host in self.site.hosts))

    def may_lose(self, host):
        """The host's guests and trash entries leave the cluster with it."""
        for (kind, name), values in list(self.allowed.items()):
            if kind == "guest" and values & {host.name, facts.TRASH}:
                snapshots = [key for key in self.allowed if key[0] == "snapshot" and key[1][0] == name]
                for key in (("guest", name), ("ha", name), ("replication", name), *snapshots):
                    self.allow(key, ANY)
            elif kind == "replication":
                self.allow((kind, name), None)

    def observe(self, host):
        """Updates the facts from a host that has just accepted a write."""
        with contextlib.suppress(*UNANSWERED):
            self.facts = facts.facts_in(self.site, facts.files_of(host))


class Missing:
    """A false result that says why."""

    def __init__(self, reason):
        self.reason = reason

    def __bool__(self):
        return False

    def __str__(self):
        return str(self.reason)
