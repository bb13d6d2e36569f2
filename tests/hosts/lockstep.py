"""Keeps the clocks of several hosts at the same rate, as leases require.

An emulated host's clock slows down tenfold while it computes. Each host therefore prints its uptime to its serial
console, and a host that gets ahead of the slowest one is paused.
"""

import re
import threading
import uuid
from concurrent.futures import ThreadPoolExecutor

from tests.hosts.lab import in_parallel
from tests.hosts.node import wait_for

LEAD_S, POLL_S = 0.6, 0.05  # a pause stays well below the timeouts of corosync and of the storage monitor
LAST_TICK = re.compile(r".*uptime ([\d.]+);", re.DOTALL)
TICKER = """
echo -n lab-ticker >/proc/self/comm
lab-clock &  # its own service stops when the shutdown begins, and nodes refuse each other's requests at 60 s of skew
exec >/dev/ttyS0 {never}<> <(:)
until read -r -t 0.25 -u $never; do
  read -r uptime _ </proc/uptime
  echo "uptime $uptime;"
done
"""


def run_in_background(host, script):
    """The script keeps running while the host shuts down."""
    path = f"/run/lab-{uuid.uuid4().hex}"
    host.write(path, script)
    host.run("systemd-run", "--property=DefaultDependencies=no", "bash", path)


def start_ticker(host):
    if not host.run("pgrep", "--exact", "lab-ticker", check=False):
        run_in_background(host, TICKER)


class Lockstep:
    """Applies within the `with` block. A host that is reset drops out."""

    def __init__(self, hosts):
        self._hosts, self._done, self._thread = list(hosts), threading.Event(), ThreadPoolExecutor(1)
        self.reset = []
        self._resets = {host: host.qemu.events().count("RESET") for host in hosts}
        self._offsets = {host: len(host.console()) for host in hosts}
        in_parallel(start_ticker, hosts)
        wait_for("the hosts report their clocks", lambda: all(map(self.uptime_s, hosts)))

    def __enter__(self):
        self._pacing = self._thread.submit(self._pace)
        return self

    def __exit__(self, *_):
        self._done.set()
        self._thread.shutdown()
        self._pacing.result()

    def uptime_s(self, host):
        found = LAST_TICK.match(host.console(), self._offsets[host])
        return float(found[1]) if found else None

    def _pace(self):
        began_s, paused = {host: self.uptime_s(host) for host in self._hosts}, set()
        try:
            while not self._done.wait(POLL_S):
                self.reset = [host for host in self._hosts if host.qemu.events().count("RESET") > self._resets[host]]
                ticking = (host for host in self._hosts if host not in self.reset)
                elapsed_s = {host: self.uptime_s(host) - began_s[host] for host in ticking}
                ahead = {host for host in elapsed_s if elapsed_s[host] > min(elapsed_s.values()) + LEAD_S}
                for host in ahead - paused:
                    host.pause()
                for host in paused - ahead:
                    host.resume()
                paused = ahead
        finally:
            for host in paused:
                host.resume()
