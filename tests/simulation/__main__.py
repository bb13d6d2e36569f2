"""`python -m tests.simulation SEED` explains one seed; `FIRST COUNT` runs many and prints the violations.

`--whole` prints the complete trace, `--mutant NAME` applies a mutant, and `--traces` prints a checksum for each seed,
by which two versions of the code can be compared.
"""

from __future__ import annotations

import argparse
import sys
import time

from tests.simulation import campaign, story


def main() -> int:
    parser = argparse.ArgumentParser(prog="python -m tests.simulation", description=__doc__)
    parser.add_argument("seed", type=int)
    parser.add_argument("count", type=int, nargs="?", default=0)
    parser.add_argument("--whole", action="store_true")
    parser.add_argument("--mutant", default="")
    parser.add_argument("--traces", action="store_true")
    options = parser.parse_args()
    seeds = range(options.seed, options.seed + max(options.count, 1))
    if options.traces:
        for seed in seeds:
            verdict = campaign.run_seed(seed, options.mutant)
            print(seed, f"{verdict.trace:08x}", verdict.events, verdict.answers, sorted(verdict.coverage.items()))
        return 0
    if not options.count:
        return story.explain(options.seed, options.mutant, whole=options.whole)
    began_s = time.monotonic()
    totals = campaign.run(seeds, options.mutant)
    for seed, finding in totals.findings.items():
        print(f"seed {seed}: {finding}")
    print(f"{totals} in {time.monotonic() - began_s:.0f} s")
    for name, times in sorted(totals.coverage.items()):
        print(f"  {times:8d}  {name}")
    return 1 if totals.findings else 0


if __name__ == "__main__":
    sys.exit(main())
