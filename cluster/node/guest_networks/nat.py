"""The NAT bridges that LXC, libvirt and Incus create: private to this host, which serves DHCP and DNS on them."""

from __future__ import annotations

import re
from pathlib import Path

SYSFS_NET = Path("/sys/class/net")
_NAME = re.compile(r"(lxcbr|virbr|lxdbr|incusbr)[0-9]+")
_GUEST_PORT = re.compile(r"(tap|veth|vnet|qvp).*|virbr[0-9]+-nic")


def is_nat(name: str, sysfs: Path = SYSFS_NET) -> bool:
    """A bridge with such a name that has an uplink is an ordinary one."""
    if not _NAME.fullmatch(name):
        return False
    try:
        return all(_GUEST_PORT.fullmatch(port.name) for port in (sysfs / name / "brif").iterdir())
    except OSError:
        return False


def nat_bridges(sysfs: Path = SYSFS_NET) -> tuple[str, ...]:
    return tuple(sorted(path.name for path in sysfs.glob("*br[0-9]*") if is_nat(path.name, sysfs)))
