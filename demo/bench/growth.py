"""What a larger tree costs: writing it, catching up with it, starting with it, listing it, holding it.

The tree is guests on all nodes with a file of firewall rules each. At every size the last node is away while all files
are written, so ten times the files is ten times the changes, too. The last of each kind has the ratio to the first.
"""

from __future__ import annotations

import sys
import time
import urllib.request
from collections.abc import Sequence
from concurrent.futures import ThreadPoolExecutor
from statistics import median

from demo.bench.goals import Line, at_most
from demo.bench.nodes import NAMES, Nodes, await_same, revision_of, up_at_s
from demo.bench.turns import TICK_MS, take_turn
from demo.noise import pss_mib
from demo.visitor import TRUSTING, Visited, eventually

FILE_BYTES = 1678  # 10,000 files are 16 MiB
WRITERS = 16
GOAL_FILES, START_S_MAX, MEMORY_MIB_MAX = 10_000, 2.0, 112.0
START, MEMORY = "start until pages answer", "memory of the largest node, pages included"
CPU, CPU_GROWTH_MAX = "processor for that", 1.1  # per file, from the smallest size to the largest
IDLE, IDLE_PERCENT_MAX = "a daemon at rest", 2.0
REST_S = 30.0  # long enough to include the periodic loops

Figures = dict[str, tuple[float, str]]


def grow(on: Nodes, sizes: Sequence[int], starts: int) -> list[Line]:
    lines: dict[str, list[Line]] = {}
    for files in sizes:
        print(f"bench: {files} files", file=sys.stderr)
        with on.stretch() as during:
            figures = at_size(on, files, starts)
        for name, (value, unit) in figures.items():
            line = Line(f"{files} files, {name}", value=value, unit=unit, foreign_share=during.foreign_share)
            lines.setdefault(name, []).append(line)
            if files == GOAL_FILES and (limit := {START: START_S_MAX, MEMORY: MEMORY_MIB_MAX}.get(name)):
                line.verdicts.append(at_most(f"{limit:g} {unit}", value, limit, 1))
    for name, (first, *_, last) in lines.items():
        if name == IDLE:
            last.verdicts.append(at_most(f"{IDLE_PERCENT_MAX:g} %", last.value or 0.0, IDLE_PERCENT_MAX, 1))
        elif first.value and last.value:
            times = sizes[-1] / sizes[0] * (CPU_GROWTH_MAX if name == CPU else 1)
            last.verdicts.append(at_most(f"that of {sizes[0]}", last.value, first.value, times))
    return [line for of_one_kind in lines.values() for line in of_one_kind]


def at_size(on: Nodes, files: int, starts: int) -> Figures:
    first, last = on.first, on.last
    last.kill()
    options = ("--nodes", ",".join(NAMES), "--writers", WRITERS, "--count", files // WRITERS, "--size", FILE_BYTES)
    written = take_turn(on, ("daemon", "corosync"), "guests", "--place", first.socket, *options, "--seconds", 800)
    if written.told["errors"]:
        raise RuntimeError(f"not all files were written: {written.told['errors']}")
    caught_up_s = catch_up_s(last, revision_of(first))
    await_same(on, 60)
    started = [start_s(last) for _ in range(starts)]
    await_same(on, 60)
    listing = ("listing", "--place", f"{last.mount}/firewall", "--files", files // 2, "--count", 1)
    listed_ms = on.generate(last, *listing)["p50_ms"]
    before = on.ticks()
    time.sleep(REST_S)
    at_rest = (on.ticks() - before)["daemon"] * TICK_MS / 1000 / REST_S / len(NAMES)
    return {
        "all written, two nodes up": (written.told["wall_s"], "s"),
        CPU: (written.total_ms * written.told["n"] / 1000, "s"),
        "caught up with that": (caught_up_s, "s"),
        START: (median(answered for answered, _ in started), "s"),
        "start until signed in": (median(signed_in for _, signed_in in started), "s"),
        "first listing of half of them": (listed_ms, "ms"),
        IDLE: (100 * at_rest, "% of a core"),
        MEMORY: (max(pss_mib(node.pid) for node in on.visit.nodes.values()), "MiB"),
        "memory of the node that has just started": (pss_mib(last.pid), "MiB"),
    }


def catch_up_s(node: Visited, revision: list[int]) -> float:
    """Start a node; from its daemon's first answer until it writes with the others and has all they have."""
    with ThreadPoolExecutor(1) as beside:
        starting = beside.submit(node.start_again)
        up_s = up_at_s(node)
        eventually(f"{node.name} holds what it missed", lambda: revision_of(node) >= revision, 300)
        took_s = time.monotonic() - up_s
        starting.result()
    return took_s


def start_s(node: Visited) -> tuple[float, float]:
    """Kill a node and start it: seconds until its first page has come, and until a password has been accepted."""

    def page() -> float:
        with urllib.request.urlopen(node.url, context=TRUSTING, timeout=60) as answer:
            answer.read()
        return time.monotonic()

    node.kill()
    with ThreadPoolExecutor(1) as beside:
        began_s = time.monotonic()
        answered = beside.submit(eventually, f"{node.name}'s pages answer", page, 60, 0.02)
        node.start_again()
        signed_in_s = time.monotonic()
    eventually(f"{node.name} writes again", lambda: revision_of(node), 60)
    return answered.result() - began_s, signed_in_s - began_s
