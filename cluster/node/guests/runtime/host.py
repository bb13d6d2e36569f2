"""What a VM's hardware depends on at this node: its QEMU, its CPU, its bridges and the cluster's custom CPU models."""

from __future__ import annotations

import re
from collections.abc import Callable
from functools import cache
from pathlib import Path

from cluster.guests.cpu import HostCpu, custom_models
from cluster.guests.machine import Node
from cluster.guests.source import Source
from cluster.hypervisor.base import Abilities
from cluster.node.guests.config.files import GuestFiles
from cluster.node.guests.runtime.nic_mtu import bridge_mtu


def this_node(files: GuestFiles, abilities: Abilities, source_of: Callable[[str], Source]) -> Node:
    return Node(
        source_of,
        has_kvm=abilities.kvm,
        qemu=abilities.version,
        cpu=host_cpu(),
        cpu_models=custom_models(files.cpu_models()),
        bridge_mtu=bridge_mtu,
    )


@cache
def host_cpu() -> HostCpu:
    cpuinfo = Path("/proc/cpuinfo").read_text()
    vendor, bits = re.search(r"vendor_id\s*: (\S+)", cpuinfo), re.search(r"([0-9]+) bits physical", cpuinfo)
    return HostCpu(vendor[1] if vendor else "", int(bits[1]) if bits else 0)
