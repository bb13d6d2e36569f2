"""Runs the campaign, as root. Results are appended to a file in --results, and a later run resumes from it."""

import argparse
import contextlib
import json
import os
import shutil
import sys
import time
import traceback
import zlib
from collections import Counter
from pathlib import Path

from demo import visitor
from demo.nodes import CHEAP_HASH, end_on_signals
from demo.places import OWN_STATE
from tests import preloaded
from tests.campaign import runs
from tests.campaign.ceph import lives as ceph_lives
from tests.campaign.conditions import CONDITIONS
from tests.campaign.operations import OPERATIONS
from tests.campaign.steps import OK, REFUSED, SKIPPED, life_of
from tests.campaign.world import Violation
from tests.places import leave_the_machines_network
from tests.releases import before

FAILED = "failed"
MARKS = {OK: ".", REFUSED: "r", SKIPPED: "?", FAILED: "X", None: " "}
LEGEND = ". succeeded   r refused   X violation   ? not applicable   - excluded   blank: not run"


def arguments():
    parser = argparse.ArgumentParser(prog="python -m tests.campaign", description=__doc__)
    parser.add_argument("--release", help="test this recorded release instead of the checkout")
    parser.add_argument("--ceph", action="store_true", help="run the steps of ceph/ on real Ceph; it has no grid")
    parser.add_argument("--results", type=Path, default=Path("test-results/campaign"))
    parser.add_argument("--shard", default="1/1", metavar="K/N", help="run every Nth cell or life")
    commands = parser.add_subparsers(dest="command", required=True)
    grid = commands.add_parser("grid", help="run every operation under every condition")
    grid.add_argument("--operations", nargs="+", default=OPERATIONS, choices=OPERATIONS, metavar="NAME")
    grid.add_argument("--conditions", nargs="+", default=CONDITIONS, choices=CONDITIONS, metavar="NAME")
    lives = commands.add_parser("lives", help="run seeded sequences")
    lives.add_argument("first", type=int)
    lives.add_argument("count", type=int)
    for name, text in (("run", "run these steps"), ("reduce", "find the shortest part of these steps that fails")):
        commands.add_parser(name, help=text).add_argument("steps", help="separated by spaces")
    commands.add_parser("report", help="print the grid and the lives")
    options = parser.parse_args()
    if options.ceph and options.command == "grid":
        parser.error("--ceph has no grid")
    return options


class Campaign:
    def __init__(self, options, checkout):
        self.options, self.checkout = options, checkout
        options.results.mkdir(parents=True, exist_ok=True)
        self.file, self.life, self.current = options.results / "results.jsonl", None, ""

    def results(self):
        """The latest result of each cell and life."""
        lines = self.file.read_text().splitlines() if self.file.exists() else ()
        return {row["name"]: row for row in map(json.loads, lines)}

    def remaining(self, names):
        shard, shards = map(int, self.options.shard.split("/"))
        passed = {name for name, row in self.results().items() if row["outcome"] in (OK, REFUSED)}
        return [name for name in names[shard - 1 :: shards] if name not in passed]

    def record(self, outcome, error=""):
        row = {"name": self.current, "outcome": outcome, "error": error, "time": round(time.time())}
        row |= {"steps": " ".join(self.life.steps), "advice": self.life.world.followed} if self.life else {}
        with self.file.open("a") as file:
            print(json.dumps(row), file=file)
        print(f"== {self.current}: {outcome} {error}", *([row.get("steps")] if error else []), sep="\n", flush=True)

    @contextlib.contextmanager
    def cluster(self):
        """Any error fails the current cell or life, including an error in the test."""
        self.life = None
        try:
            with self.new_life() as self.life:
                yield self.life
        except Exception as error:
            self.record(FAILED, str(error) if isinstance(error, Violation) else traceback.format_exc())

    def new_life(self):
        return life_of(self.print_step, self.checkout, self.keep_logs)

    def life_steps(self, seed):
        return runs.life_steps(seed)

    def print_step(self, line):
        print(time.strftime("%T"), line, flush=True)

    def keep_logs(self, site):
        folder = self.options.results / self.current.replace(" ", "-")
        folder.mkdir(exist_ok=True)
        for host in site.hosts:
            with contextlib.suppress(OSError):
                shutil.copyfile(host.log, folder / f"{host}.log")
                shutil.copyfile(host.path("/var/lib/quire/corosync.log"), folder / f"{host}.corosync.log")
                shutil.copytree(host.path(f"{OWN_STATE}/tasks"), folder / f"{host}.tasks", dirs_exist_ok=True)

    def grid(self):
        pairs = runs.cells(self.options.operations, self.options.conditions)
        names = self.remaining([f"{operation}+{condition}" for operation, condition in pairs])
        while names:
            self.current = names.pop(0)
            with self.cluster() as life:
                for is_fresh in (True, *[False] * len(names)):
                    self.current = self.current if is_fresh else names.pop(0)
                    outcome = runs.run_cell(life, self.current)
                    if outcome == SKIPPED and not is_fresh:  # a new cluster may have what this one lacks
                        names.insert(0, self.current)
                        break
                    self.record(outcome)

    def lives(self):
        seeds = range(self.options.first, self.options.first + self.options.count)
        for name in self.remaining([f"life {seed}" for seed in seeds]):
            self.fails(self.life_steps(int(name.split()[1])), name)

    def fails(self, steps, name):
        self.current = name
        with self.cluster() as life:
            life.run_all(steps)
            self.record(OK)
            return False
        return True

    def run(self):
        return self.fails(self.options.steps.split(), f"steps {zlib.crc32(self.options.steps.encode())}")

    def reduce(self):
        print(" ".join(runs.reduced(self.options.steps.split(), lambda steps: self.fails(steps, "reduction"))))

    def report(self):
        results, width = self.results(), max(map(len, OPERATIONS))
        for number, name in enumerate(CONDITIONS):
            print(" " * width, "| " * number + name)
        for operation in OPERATIONS:
            outcomes = {name: results.get(f"{operation}+{name}", {}).get("outcome") for name in CONDITIONS}
            marks = ("-" if runs.exclusion(operation, name) else MARKS[each] for name, each in outcomes.items())
            print(operation.ljust(width), *marks)
        reasons = {runs.exclusion(operation, name) for operation in OPERATIONS for name in CONDITIONS} - {""}
        print(LEGEND, *(f"Excluded: {reason}." for reason in sorted(reasons)), sep="\n")
        cells = Counter(row["outcome"] for name, row in results.items() if "+" in name)
        lives = Counter(row["outcome"] for name, row in results.items() if name.startswith("life "))
        print(f"Cells: {dict(cells)} of {len(runs.cells())}. Lives: {dict(lives)}.")
        print("Advice carried out:", *sorted({each for row in results.values() for each in row.get("advice", ())}))
        failures = [row for row in results.values() if row["outcome"] == FAILED]
        for row in failures:
            print(f"{row['name']}: {row['error'].strip().splitlines()[-1]}")
        return bool(failures)


class CephCampaign(Campaign):
    def __init__(self, options, checkout):
        options.results /= "ceph"
        super().__init__(options, checkout)

    def new_life(self):
        return ceph_lives.life_of(self.print_step, self.checkout, self.options.results / self.current.replace(" ", "-"))

    def life_steps(self, seed):
        return ceph_lives.life_steps(seed)

    def report(self):
        results = self.results()
        for name, row in results.items():
            print(f"{name}: {row['outcome']}", *row["error"].strip().splitlines()[-1:])
        return any(row["outcome"] == FAILED for row in results.values())


def main():
    options = arguments()
    os.environ[CHEAP_HASH], visitor.lateness = "1", 0.1
    leave_the_machines_network()
    end_on_signals()
    release = before.release_before(options.release) if options.release else contextlib.nullcontext(visitor.ROOT)
    with release as checkout, contextlib.ExitStack() as stack:
        stack.callback(preloaded.end)
        campaign = (CephCampaign if options.ceph else Campaign)(options, checkout)
        has_failed = getattr(campaign, options.command)()
        return campaign.report() if options.command in ("grid", "lives") else has_failed


if __name__ == "__main__":
    sys.exit(bool(main()))
