"""Runs a sequence of steps on one Ceph cluster. A step may end in `@SEED`, which decides its choices."""

import contextlib
import random
import shutil
import time

from demo.visitor import ROOT, Refused
from tests.campaign.ceph import invariants, reasons
from tests.campaign.ceph.actions import ACTIONS, change_pool
from tests.campaign.ceph.natives import NATIVES
from tests.campaign.ceph.world import World
from tests.campaign.world import NotApplicable, Violation
from tests.scenarios.ceph.cluster import prepare
from tests.scenarios.conftest import demo_of

NODES, DISKS, LIFE_STEPS = 4, 4, 20
OK, REFUSED, SKIPPED = "ok", "refused", "skipped"


class Life:
    def __init__(self, world, report):
        self.world, self.steps, self._report = world, [], report
        self._facts = None

    def run_all(self, steps):
        """An endless sequence ends after `LIFE_STEPS` steps that could be applied."""
        self.world.deploy()
        self._facts = self.world.settled()
        self._check("the deployment", is_expected=True)
        for step in steps:
            if self.run(step) != SKIPPED and not isinstance(steps, list) and len(self.steps) == LIFE_STEPS:
                break
        invariants.check_data(self.world)

    def run(self, step):
        world, began_s = self.world, time.monotonic()
        name, _, seed = step.partition("@")
        world.random, outcome = random.Random(int(seed or 0)), OK
        self.steps.append(step)
        try:
            if name in NATIVES:
                NATIVES[name][0](world, self._facts)
            else:
                outcome = self._act(step, ACTIONS[name][0](world, self._facts))
        except NotApplicable:
            self.steps.pop()
            return SKIPPED
        self._report(f"{step}: {outcome} after {time.monotonic() - began_s:.0f} s")
        self._facts = world.settled()
        if not self._check(step, is_expected=name in ACTIONS):
            self._repair()
        return outcome

    def _act(self, step, action):
        intent = next(action)
        try:
            next(action, None)
        except Refused as refusal:
            text = " ".join(dict.fromkeys(refusal.fields.values())) or refusal.message
            if wrong := reasons.falsehood(text, self._facts, intent):
                raise Violation(3, f"{step} was refused for a false reason: {wrong}\n{self._facts}") from None
            return f"{REFUSED} ({text})"
        return OK

    def _check(self, step, *, is_expected):
        """Returns whether a client can write."""
        world, facts = self.world, self._facts
        is_plausible = facts.copies() >= facts.min_size and facts.places(facts.rule)
        can_write = invariants.can_write(world, is_expected=is_expected or is_plausible)
        if is_expected and not can_write:
            raise Violation(1, f"Quire accepted {step}, and I/O has stopped.\n{facts}")
        invariants.check_page(world, facts, can_write=can_write)
        if can_write:
            invariants.check_guest(world)
        for each in world.twin.differences(facts, can_write):
            self._report(f"The simulated Ceph differs: {each}\n{facts}")
        return can_write

    def _repair(self):
        """After Ceph's own commands have stopped the pool, Quire must let the administrator undo that."""
        try:
            change_pool(self.world, crush_rule="replicated_rule", min_size=1)
        except Refused as refusal:
            raise Violation(3, f"the repair of the pool was refused: {refusal}\n{self._facts}") from None
        self.world.followed.append("repair-pool")
        self._facts = self.world.settled()
        self._check("the repair", is_expected=True)


def life_steps(seed):
    chance, table = random.Random(seed), ACTIONS | NATIVES
    while True:
        (name,) = chance.choices(list(table), [weight for _function, weight in table.values()])
        yield f"{name}@{chance.randrange(1000)}"


@contextlib.contextmanager
def life_of(report, checkout, logs):
    """After a failure, the folder `logs` has those of the nodes."""
    program = () if checkout == ROOT else (str(checkout / ".venv/bin/python"), str(checkout / "script/demo"))
    with demo_of("corosync", NODES, hypervisor="libvirt", program=program, ceph_disks=DISKS) as hosts:
        try:
            prepare(hosts)
            with contextlib.ExitStack() as stack:
                yield Life(World(hosts, stack), report)
        except BaseException:
            logs.mkdir(exist_ok=True)
            for each in hosts.state.glob("*/node.log"):
                shutil.copyfile(each, logs / f"{each.parent.name}.log")
            raise
