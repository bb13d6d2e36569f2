"""Run in new network and mount namespaces: two guests on a bridge, and a drop policy like Docker's.

Prints, as JSON, what the check reports and whether the guests reach each other after each step.
"""

import asyncio
import json
import subprocess
import sys
from pathlib import Path

from cluster.health.hosts.facts import GuestSupport
from cluster.health.hosts.guest_support import check_guest_support
from cluster.node.checks.host_facts import HostFiles, read_filter_tables

GUEST = """
ip netns add guest{n}
ip link add port{n} up master vmbr0 type veth peer name eth0 netns guest{n}
ip -n guest{n} address add 192.0.2.{n}/24 dev eth0
ip -n guest{n} link set eth0 up
"""
# The other guest's refusal proves that packets pass in both directions.
CONNECT = """
import errno, socket, sys
with socket.socket() as client:
    client.settimeout(float(sys.argv[1]))
    sys.exit(client.connect_ex(("192.0.2.2", 9)) != errno.ECONNREFUSED)
"""
SWITCH = Path("/proc/sys/net/bridge/bridge-nf-call-iptables")


def shell(script):
    subprocess.run(["sh", "-ec", script], check=True, timeout=60)


def observe():
    """Returns the fix, which is empty without a warning, and whether the guests reach each other."""
    tables = asyncio.run(read_filter_tables(HostFiles()))
    (found,) = (
        each for each in check_guest_support("alpha", GuestSupport(filter_tables=tables)) if each.code == "forward"
    )
    connect = ["ip", "netns", "exec", "guest1", sys.executable, "-IS", "-c", CONNECT, "0.2" if found.command else "20"]
    return found.command, subprocess.run(connect, timeout=60).returncode == 0


def main():
    shell("mount -t sysfs sysfs /sys; mount --mkdir -t tmpfs tmpfs /run/netns")
    shell("ip link add name docker0 type bridge; ip link add name vmbr0 up type bridge")
    shell(GUEST.format(n=1) + GUEST.format(n=2))
    SWITCH.write_text("1")
    steps = {"clean": observe()}
    for program in ("iptables-nft", "iptables-legacy"):
        shell(f"{program} -P FORWARD DROP; {program} -N DOCKER-USER; {program} -A FORWARD -j DOCKER-USER")
        shell(f"{program} -A FORWARD -i docker0 -j ACCEPT")
        steps[program] = observe()
        shell(steps[program][0])
        steps[f"{program} fixed"] = observe()
    shell("iptables-nft -F FORWARD")
    SWITCH.write_text("0")
    steps["not filtered"] = observe()
    shell("ip link set vmbr0 type bridge nf_call_iptables 1")
    steps["filtered on this bridge"] = observe()
    print(json.dumps(steps))


if __name__ == "__main__":
    main()
