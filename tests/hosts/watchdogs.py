"""Arms a node's watchdog as HA does. `SEND` takes the seconds until the reset, and without them disarms it."""

ORDER = """
import asyncio, pathlib, sys
from cluster.availability.effects import SetWatchdog
from cluster.node.availability.watchdog import HostWatchdog, clock_s
order = SetWatchdog(clock_s() + float(sys.argv[1]), reset=True) if sys.argv[1:] else SetWatchdog()
print(asyncio.run(HostWatchdog(pathlib.Path("/run/lab-watchdog.sock"), "/dev/watchdog", str).configure(order)))
"""
SEND = "/usr/lib/quire/bin/python -B /run/order.py"


def armed_drivers(node):
    script = "for each in /sys/class/watchdog/*; do if grep -qx active $each/state; then cat $each/identity; fi; done"
    return set(node.shell(script).splitlines())
