"""Kills Quire's daemons during a deployment. Each moment is a condition that stays true, so none can be missed."""

import contextlib
import json
import threading
from concurrent.futures import ThreadPoolExecutor

from cluster.control.blocking import BlockingClient
from cluster.control.ceph_operation_requests import ReadCephOperation
from cluster.node.ceph.host.loop_osds import UNREGISTERED, VOLUMES
from cluster.node.ceph.host.processes import ENABLED
from demo.ceph import SOON_S
from demo.machines import lab_of
from demo.visitor import eventually
from tests.cheap import EXHAUSTIVE


class Victim:
    def __init__(self, hosts, name):
        self.node, self._lab, self._earlier_osds = hosts[name], lab_of(hosts), set()

    def files(self, folder, pattern):
        return list(self._lab.path(self.node.name, str(folder)).glob(pattern))

    def volumes(self):
        """With their times, because a new attempt reuses the UUID."""
        return {(each, each.stat().st_mtime_ns) for each in self.files(VOLUMES, "*.json")}

    def new_osd_ids(self):
        """Of the attempts since the last kill."""
        return {json.loads(each.read_text())["id"] for each, _ in self.volumes() - self._earlier_osds}

    def steps(self):
        progress = BlockingClient(self.node.socket).call(ReadCephOperation(self.node.user))
        return next(each["steps"] for each in progress["nodes"] if each["node"] == self.node.name) if progress else []

    def kill_at(self, moments, aborted):
        for name, has_come in moments.items():
            eventually(name, lambda has_come=has_come: aborted.is_set() or has_come(self), SOON_S, pause_s=0.05)
            if aborted.is_set():
                return
            self.node.kill()
            print(f"Killed {self.node.name}: {name}; OSD IDs of this attempt: {sorted(self.new_osd_ids())}")
            self._earlier_osds = self.volumes()
            self.node.start_again()


def step(title):
    return lambda victim: any(each["title"].startswith(title) and each["state"] != "waiting" for each in victim.steps())


def started(kind):
    return lambda victim: victim.files(ENABLED, f"{kind}.*")


MOMENTS = {
    "installation": step("Install"),
    "configuration": lambda victim: victim.files("/etc/ceph", "ceph.conf"),
    "monitor data": lambda victim: victim.files("/var/lib/ceph/mon", "*"),
    "monitor start": started("mon"),
    "manager key": lambda victim: victim.files("/var/lib/ceph/mgr", "*"),
    "manager start": started("mgr"),
    "OSD volume": lambda victim: victim.new_osd_ids() or started("osd")(victim),
    "OSD ID": lambda victim: victim.new_osd_ids() - {UNREGISTERED} or started("osd")(victim),
    "OSD start": started("osd"),
    "pool": step("Create pool"),
    "storage": lambda victim: victim.files("/etc/pve/priv/ceph", "*.keyring"),
    "manager": step("Create mgr"),
    "verification": step("Check storage"),
}
# Only the first node creates the pool.
KILLS = {"alpha": ("pool",), "beta": ("monitor data", "OSD volume"), "gamma": ("manager key", "OSD ID")}
if EXHAUSTIVE:
    KILLS["alpha"] = tuple(MOMENTS)


@contextlib.contextmanager
def daemons_killed(hosts):
    """Each daemon is started again at once. Ends after the last kill."""
    aborted = threading.Event()
    with ThreadPoolExecutor(len(KILLS)) as pool:
        runs = [
            pool.submit(Victim(hosts, node).kill_at, {each: MOMENTS[each] for each in names}, aborted)
            for node, names in KILLS.items()
        ]
        try:
            yield
            for each in runs:
                each.result()
        finally:
            aborted.set()
