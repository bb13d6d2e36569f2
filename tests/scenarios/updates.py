"""Steps of the rolling update and upgrade scenarios."""

import signal
from pathlib import Path

from demo.visitor import Visited, eventually
from lab import processes

ROLLING, SOON_S = "/cluster/updates/rolling", 90


def reaches(node, condition):
    return eventually("the update", lambda: condition(run := node.get(ROLLING)) and run, SOON_S, 0.05)


def ends(node):
    return reaches(node, lambda run: run["state"] not in ("running", "pausing"))


STOPS_S, WRITES_S = 30.0, 60.0


def exchange(node: Visited, program: Path, other: Path) -> None:
    """As a package does it: the service stops, the program is another, the service starts."""
    processes.send(node.pid, signal.SIGTERM)
    assert not processes.wait_gone([node.pid], STOPS_S), f"{node.name} does not stop"
    starts = Path(node.run[0])
    starts.write_text(starts.read_text().replace(str(program), str(other)))
    node.start_again()
