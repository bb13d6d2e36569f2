"""Watchdog devices in a temporary root directory. Their device files have no driver, so opening one would fail."""

import os
import stat

from tests.node.checks.facts import write

TCO = {"identity": "iTCO_wdt", "options": "0x8180", "timeleft": "30"}
AMT = {"identity": "iamt_wdt", "options": "0x8480"}
SOFTDOG = {"identity": "Software Watchdog", "options": "0x8180"}


def add_watchdog(root, attributes):
    """As the kernel does: the first one also gets /dev/watchdog. An old driver has no `attributes`. Needs root."""
    (root / "dev").mkdir(exist_ok=True)
    number = len([*root.glob("dev/watchdog?")]) + ((root / "dev/watchdog").exists() > (root / "dev/watchdog0").exists())
    for name in [*(["watchdog"] if number == 0 else []), *([f"watchdog{number}"] if attributes else [])]:
        os.mknod(root / "dev" / name, stat.S_IFCHR, os.makedev(0, 1))
    for name, value in ({"state": "inactive"} | attributes).items() if attributes else ():
        write(root, f"sys/class/watchdog/watchdog{number}/{name}", f"{value}\n")
