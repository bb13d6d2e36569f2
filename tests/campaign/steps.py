"""Runs a sequence of steps on one cluster, and checks the invariants after each.

    join        an operation
    +off        a condition begins
    -off        it ends
    join+off    the operation is prepared, the condition begins, and the operation runs

A step may end in `@SEED`, which decides its choices of nodes and guests.
"""

import contextlib
import random
import re
import threading
import time

from demo.visitor import ROOT
from tests.campaign import invariants
from tests.campaign.conditions import CONDITIONS
from tests.campaign.hosts import FAILURES, site_of
from tests.campaign.operations import OPERATIONS
from tests.campaign.operations.membership import found_cluster
from tests.campaign.world import NotApplicable, Unfinished, Violation, World

STEP = re.compile(r"(?P<operation>\w[\w-]*)?(?:\+(?P<begins>[\w-]+)|-(?P<ends>[\w-]+))?(?:@(?P<seed>\d+))?")
INTERNAL_ERROR = re.compile("internal error|The daemon failed at")  # no condition excuses these
STRIKES_WITHIN_S = (0.05, 0.3, 1.5, 4.0)
OK, REFUSED, SKIPPED = "ok", "refused", "skipped"


class Life:
    def __init__(self, world, report):
        self.world, self.steps, self._report = world, [], report

    def run(self, step):
        """Returns the outcome of the step's operation. Raises Violation."""
        world, parts, began_s = self.world, STEP.fullmatch(step), time.monotonic()
        world.random = random.Random(int(parts["seed"] or 0))
        self.steps.append(step)
        outcome, reason = OK, ""
        try:
            if parts["ends"]:
                self._end(parts["ends"])
            elif parts["operation"]:
                self._operate(OPERATIONS[parts["operation"]](world), parts["begins"])
            else:
                world.actor = world.pick(world.healthy)
                self._begin(parts["begins"], self._victim(parts["begins"]))
        except NotApplicable:
            outcome = SKIPPED
        except (*FAILURES, Unfinished) as error:
            if parts["ends"] or world.is_calm or INTERNAL_ERROR.search(str(error)):
                raise Violation(3 if parts["ends"] else 8, f"{step} has failed: {error}") from error
            outcome, reason, world.is_unsettled = REFUSED, f" ({error})", True
            if isinstance(error, Unfinished) or world.unfinished:
                self.end_conditions()
        self._report(f"{step}: {outcome}{reason} after {time.monotonic() - began_s:.1f} s")
        (invariants.check_now if world.conditions else invariants.settle)(world)
        return outcome

    def run_all(self, steps):
        for step in steps:
            self.run(step)
        for name in reversed(list(self.world.conditions)):
            self.run(f"-{name}")

    def end_conditions(self):
        for name in reversed(list(self.world.conditions)):
            self._end(name)

    def _operate(self, operation, name):
        world = self.world
        if name:
            self._check_compatible(name)
        world.contact = None
        world.actor = next(operation)
        if not name:
            next(operation, None)
            return
        victim = self._victim(name)
        if not CONDITIONS[name].strikes:
            self._begin(name, victim)
            next(operation, None)
            return
        has_ended, errors = threading.Event(), []
        delay_s = world.random.uniform(0, world.random.choice(STRIKES_WITHIN_S))

        def strike():
            has_ended.wait(delay_s)
            try:
                with world.switching:
                    next(world.conditions[name])
            except Exception as error:  # raised below, in the test's thread
                errors.append(error)

        self._register(name, victim)
        thread = threading.Thread(target=strike)
        thread.start()
        try:
            next(operation, None)
        finally:
            has_ended.set()
            thread.join()
            if errors:
                raise errors[0]

    def _check_compatible(self, name):
        if any(each == name or CONDITIONS[each].clashes_with(CONDITIONS[name]) for each in self.world.conditions):
            raise NotApplicable

    def _victim(self, name):
        world = self.world
        self._check_compatible(name)
        candidates = [world.actor] if CONDITIONS[name].on_actor else set(world.healthy) - {world.actor, world.contact}
        return world.pick(host for host in candidates if not world.is_afflicted(host))

    def _register(self, name, victim):
        self.world.excuses[name] = not CONDITIONS[name].harmless
        self._report(f"{name} begins on {victim}; {self.world.actor} acts")
        self.world.conditions[name] = CONDITIONS[name].run(self.world, victim)
        self.world.victims[name] = self.world.site.hosts if CONDITIONS[name].everywhere else [victim]

    def _begin(self, name, victim):
        self._register(name, victim)
        try:
            next(self.world.conditions[name])
        except NotApplicable:
            self._forget(name)
            raise

    def _forget(self, name):
        del self.world.conditions[name], self.world.victims[name]
        if not self.world.conditions:  # until then, `settle` does not wait for the recovery
            self.world.excuses.clear()

    def _end(self, name):
        if name not in self.world.conditions:
            raise NotApplicable
        next(self.world.conditions[name], None)
        self._forget(name)


@contextlib.contextmanager
def life_of(report=print, checkout=ROOT, keep_logs=None):
    """A cluster of one node with a shared storage. After a failure, `keep_logs` receives the site."""
    with site_of(checkout) as site:
        world = World(site)
        try:
            first = site.hosts[0]
            world.boot(first)
            storage = {"type": "dir", "path": site.folder / "nas", "content": "images,backup", "shared": 1}
            first.post("/storage", storage="nas", **storage)
            found_cluster(world, first)
            yield Life(world, report)
        except BaseException:
            if keep_logs:
                keep_logs(site)
            raise
