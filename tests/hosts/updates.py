"""Steps of the tests that reboot or update hosts."""

import contextlib
import itertools
import threading
from concurrent.futures import ThreadPoolExecutor

from tests.hosts.node import PAUSE_S, wait_for


def notes(node, directory, vmid):
    """How often a `button.s` has started, and how often it has shut down cleanly."""
    disk = f"{directory}/images/{vmid}/vm-{vmid}-disk-0.raw"
    return tuple(map(int, node.run("od", "-An", "-tu1", "-j512", "-N2", disk).split()))


ROLLING, UPDATE_S = "/cluster/updates/rolling", 7200


def on_any(nodes, call):
    """As a client that knows all addresses. A node that is rebooting must not hold it up."""
    for node in nodes:
        with contextlib.suppress(AssertionError):
            return wait_for("a response", lambda node=node: [call(node.api)], 0)[0]
    return None


@contextlib.contextmanager
def writing(nodes):
    """Yields whether each write was acknowledged, by path."""
    outcomes, stop = {}, threading.Event()

    def write():
        for path in map("written-{}".format, itertools.count()):
            outcomes[path] = on_any(nodes, lambda api, path=path: api.put("/quire/store/file", path=path, content=path))
            if stop.wait(2 * PAUSE_S):
                return

    with ThreadPoolExecutor(1) as thread:
        running = thread.submit(write)
        try:
            yield outcomes
        finally:
            stop.set()
            running.result()
