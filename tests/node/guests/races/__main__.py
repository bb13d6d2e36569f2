"""Runs more seeds than the test suite does."""

import sys
import tempfile
from pathlib import Path

from tests import preloaded
from tests.node.guests.races.nodes import two_nodes
from tests.node.guests.races.rounds import Rounds
from tests.node.guests.races.state import Violation


def main(first, count, length=60):
    failures = 0
    for seed in range(first, first + count):
        with tempfile.TemporaryDirectory() as name, two_nodes(Path(name)) as nodes:
            rounds = Rounds(nodes, Path(name), seed)
            try:
                rounds.run(length)
            except Violation as error:
                failures += 1
                print(error)
            print(seed, dict(rounds.counts), flush=True)
    preloaded.end()
    return bool(failures)


if __name__ == "__main__":
    sys.exit(main(*map(int, sys.argv[1:])))
