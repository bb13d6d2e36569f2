"""Keeps the clocks of several hosts at the same rate, as leases require.

An emulated host's clock slows down tenfold while it computes. Each host therefore prints its uptime to its serial
console, and a host that gets ahead of the slowest one is paused.
"""

import re
import threading
from concurrent.futures import ThreadPoolExecutor

from tests.hosts.lab import in_parallel
from tests.hosts.node import wait_for

LEAD_S, POLL_S = 0.6, 0.05  # a pause stays well below the timeouts of corosync and of the storage monitor
TICKER = """
exec >/dev/ttyS0 {never}<> <(:)
until read -r -t 0.25 -u $never; do
  read -r uptime _ </proc/uptime
  echo "uptime $uptime;"
done
"""


def run_in_background(host, script):
    host.run("sh", "-c", 'setsid --fork bash -c "$0" </dev/null >/dev/null 2>&1', script)


def uptime_s(host):
    found = re.findall(r"uptime ([\d.]+);", host.console()[-4000:])
    return float(found[-1]) if found else None


class Lockstep:
    """Within the `with` block, nothing else may use the hosts' QEMU monitors. A host that is reset drops out."""

    def __init__(self, hosts):
        self._hosts, self._done, self._thread = list(hosts), threading.Event(), ThreadPoolExecutor(1)
        self.reset = []
        in_parallel(lambda host: run_in_background(host, TICKER), hosts)
        wait_for("the hosts report their clocks", lambda: all(map(uptime_s, hosts)))

    def __enter__(self):
        self._pacing = self._thread.submit(self._pace)
        return self

    def __exit__(self, *_):
        self._done.set()
        self._thread.shutdown()
        self._pacing.result()

    def _pace(self):
        began_s, paused = {host: uptime_s(host) for host in self._hosts}, set()
        try:
            while not self._done.wait(POLL_S):
                self.reset = [host for host in self._hosts if "RESET" in host.qemu.events()]
                ticking = (host for host in self._hosts if host not in self.reset)
                elapsed_s = {host: uptime_s(host) - began_s[host] for host in ticking}
                ahead = {host for host in elapsed_s if elapsed_s[host] > min(elapsed_s.values()) + LEAD_S}
                for host in ahead - paused:
                    host.pause()
                for host in paused - ahead:
                    host.resume()
                paused = ahead
        finally:
            for host in paused:
                host.resume()
