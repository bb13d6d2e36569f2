"""The two ways to run the campaign, the grid and lives, and the reduction of a failing sequence."""

import itertools
import random
import zlib

from tests.campaign.conditions import CONDITIONS
from tests.campaign.operations import OPERATIONS
from tests.campaign.operations.guests import GUESTS_MAX

GRID_NODES, LIFE_STEPS, OVERLAP_MAX = 3, 30, 2
# Rare in lives, because each takes as long as ten others.
SLOW = {"rolling-update", "half-lost", "majority-lost", "corosync-hung", "corosync-hung-and-edited"}
OUTSIDE = ("create", "export-and-import", "rescue")
# These operations take a node out before their condition begins, and these conditions need three running members.
LARGER, NEED_THREE = {"replace": 5, "remove-and-undo": 4}, ("not-listed", "repaired-by-mistake", "partial-partition")


def exclusion(operation, condition):
    """Why this cell of the grid is not run, or ""."""
    if operation in OUTSIDE and not CONDITIONS[condition].on_actor:
        return "the operation involves only a server outside the cluster"
    return ""


def cells(operations=OPERATIONS, conditions=CONDITIONS):
    """Shuffled, so that any part of a run is a fair sample."""
    pairs = [pair for pair in itertools.product(OPERATIONS, CONDITIONS) if not exclusion(*pair)]
    random.Random(0).shuffle(pairs)
    return [pair for pair in pairs if pair[0] in operations and pair[1] in conditions]


def run_cell(life, name):
    """`name` is `OPERATION+CONDITION`. Returns the outcome of the operation."""
    seed = zlib.crc32(name.encode()) % 1000
    operation, _, condition = name.partition("+")
    prepare_cell(life, seed, LARGER.get(operation, GRID_NODES) if condition in NEED_THREE else GRID_NODES)
    outcome = life.run(f"{name}@{seed}")
    life.run(f"-{condition}@{seed}")
    return outcome


def prepare_cell(life, seed, nodes):
    """Cells share a cluster, which earlier cells may have grown, shrunk or filled."""
    world = life.world
    if len(world.guests()) > GUESTS_MAX:
        life.run(f"purge-guests@{seed}")
    for _ in range(nodes - len(world.members)):
        life.run(f"join@{seed}")
    for _ in range(len(world.members) - nodes):
        life.run(f"purge-guests@{seed}")
        life.run(f"remove@{seed}")


def life_steps(seed, count=LIFE_STEPS):
    chance = random.Random(seed)
    steps = ["join"] * chance.randint(1, 4)
    if chance.random() < 0.25:
        steps[-1] = "join-as-witness"
    elif chance.random() < 0.25:
        steps.append("change-qdevice")

    def choose(names):
        return chance.choices(names, [1 if name in SLOW else 4 for name in names])[0]

    active = []
    while len(steps) < count or active:
        is_closed = len(active) == OVERLAP_MAX or any(CONDITIONS[name].exclusive for name in active)
        if active and (len(steps) >= count or chance.random() < (0.6 if is_closed else 0.35)):
            steps.append(f"-{active.pop(chance.randrange(len(active)))}")
        elif is_closed or chance.random() < 0.55:
            steps.append(choose(list(OPERATIONS)))
        else:
            names = [
                name for name, each in CONDITIONS.items() if name not in active and not (active and each.exclusive)
            ]
            active.append(choose(names))
            steps.append(f"{choose(list(OPERATIONS))}+{active[-1]}")
    return [f"{step}@{chance.randrange(1000)}" for step in steps]


def reduced(steps, fails):
    """Delta debugging: a sequence that still fails, and from which no single step can be dropped."""
    size = max(len(steps) // 2, 1)
    while size:
        start, has_shrunk = 0, False
        while start < len(steps):
            shorter = steps[:start] + steps[start + size :]
            if shorter and fails(shorter):
                steps, has_shrunk = shorter, True
            else:
                start += size
        size = size // 2 if size > 1 or not has_shrunk else 1
    return steps
