"""Finds the wired interfaces and their DHCP leases."""

from __future__ import annotations

import time
from collections.abc import Sequence
from concurrent.futures import ThreadPoolExecutor
from dataclasses import replace
from pathlib import Path

from cluster.host_disks.inventory import udev_properties
from cluster.secret import Secret
from installer import programs, values
from installer.model import Addressing, Lease, Nic

LINK_S = 15  # 10GBASE-T negotiates for several seconds
DHCP_S, DHCP_RETRY_S = 45, 3  # a switch with spanning tree blocks a new link for 30 s
_SCRIPT = Path(__file__).parent / "image/print-lease"


def read_all(net: Path) -> tuple[Nic, ...]:
    """`net` is /sys/class/net. Brings the interfaces up, because they report no carrier otherwise."""
    physical = sorted(each.parent for each in net.glob("*/device"))
    wired = [each for each in physical if _text(each / "type") == "1" and not (each / "phy80211").exists()]
    for each in wired:
        programs.attempt("ip", "link", "set", "dev", each.name, "up")
    deadline_s = time.monotonic() + LINK_S
    while time.monotonic() < deadline_s and any(_text(each / "carrier") != "1" for each in wired):
        time.sleep(0.5)
    return tuple(map(_read, wired))


def with_leases(nics: Sequence[Nic], timeout_s: int = DHCP_S) -> tuple[Nic, ...]:
    def request(nic: Nic) -> Nic:
        if nic.lease or not nic.carrier:
            return nic
        limits = ("-t", str(timeout_s // DHCP_RETRY_S), "-T", str(DHCP_RETRY_S))
        options = ("-f", "-n", "-q", "-O", "250", "-O", "251", "-s", str(_SCRIPT))
        return replace(nic, lease=_lease(programs.attempt("busybox", "udhcpc", "-i", nic.name, *limits, *options).text))

    with ThreadPoolExecutor(32) as threads:
        return tuple(threads.map(request, nics))


def connect(nic: Nic, addressing: Addressing, resolver: Path) -> None:
    programs.run("ip", "address", "replace", addressing.cidr, "dev", nic.name)
    if addressing.gateway:
        programs.run("ip", "route", "replace", "default", "via", addressing.gateway, "dev", nic.name, "onlink")
    resolver.write_text("".join(f"nameserver {each}\n" for each in addressing.dns))


def _read(directory: Path) -> Nic:
    udev = {"ID_NET_NAME": directory.name} | udev_properties(programs.run("udevadm", "info", str(directory)))
    return Nic(directory.name, _text(directory / "address"), _text(directory / "carrier") == "1", udev)


def _lease(environment: str) -> Lease | None:
    found = dict(each.split("=", 1) for each in environment.split("\0") if "=" in each)

    def addresses(key: str) -> tuple[str, ...]:
        return tuple(values.address(each) for each in found.get(key, "").split() if not each.startswith(("0.", "127.")))

    def name(key: str) -> str:
        text = found.get(key, "").partition(" ")[0]
        return "" if text == "bad" else text  # udhcpc's replacement for an invalid name

    def option(number: int) -> str:
        return bytes.fromhex(found.get(f"opt{number}", "")).decode(errors="replace").strip("\0 ")

    try:
        cidr = values.cidr(f"{found['ip']}/{found['mask']}")
        addressing = Addressing(cidr, next(iter(addresses("router")), ""), addresses("dns")[:3])
        return Lease(addressing, name("hostname"), name("domain"), Secret(option(250)), option(251))
    except (KeyError, ValueError):
        return None


def _text(file: Path) -> str:
    try:
        return file.read_text().strip()
    except OSError:
        return ""
