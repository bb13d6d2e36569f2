"""Adapts the recorded CPU of an incoming VM to the topology flags that this node's QEMU reports. Pure.

A guest with several cores has always seen `ht`, and `cmp_legacy` unless its CPU is Intel's. QEMU reports them to
libvirt only since 10.0, and libvirt refuses a migrated or restored VM whose reported features have changed. Correcting
the record changes nothing for the guest, and libvirt still verifies every other feature.
"""

from __future__ import annotations

import math
import re
from dataclasses import dataclass
from xml.etree import ElementTree as ET

from cluster.guests.elements import add
from cluster.guests.required_cpu import REPORTS_TOPOLOGY_SINCE

FLAGS = ("ht", "cmp_legacy")
VERIFIED_CPU = re.compile(rb"<cpu mode=.custom.[^<>]* check=.full.[^<>/]*>.*?</cpu>", re.DOTALL)
_AMD_MODELS = ("qemu64", "athlon", "phenom", "Opteron", "EPYC", "Dhyana")
_LIKE_INTEL = ("GenuineIntel", "CentaurHauls", "Shanghai")


@dataclass(frozen=True, slots=True)
class TopologyFlags:
    """Of a node with this QEMU version and this CPU vendor, as in /proc/cpuinfo."""

    qemu: tuple[int, ...]
    vendor: str

    def adapt(self, domain: bytes, cookie: bytes) -> tuple[bytes, bytes]:
        """libvirt records the live CPU in its cookie, or in the domain XML if QEMU provided exactly that one."""
        kvm = ET.fromstring(domain).get("type") == "kvm"

        def adapted(found: re.Match[bytes]) -> bytes:
            cpu = ET.fromstring(found[0])
            listed = [each for each in cpu.iterfind("feature") if each.get("name") in FLAGS]
            recorded = {each.get("name") for each in listed if each.get("policy") == "require"}
            reported = self._reported(cpu, kvm)
            if not is_multicore(cpu) or recorded == set(reported) or "ht" not in (*recorded, *reported):
                return found[0]
            cpu[:] = [each for each in cpu if each not in listed]
            for name in reported:
                add(cpu, "feature", policy="require", name=name)
            return ET.tostring(cpu, encoding="unicode").encode()

        return VERIFIED_CPU.sub(adapted, domain), VERIFIED_CPU.sub(adapted, cookie)

    def _reported(self, cpu: ET.Element, kvm: bool) -> tuple[str, ...]:
        """Under KVM the guest sees the host's vendor, and in emulation the model's."""
        model = cpu.find("model")
        if self.qemu < REPORTS_TOPOLOGY_SINCE or model is None:
            return ()
        of_model = "AuthenticAMD" if (model.text or "").startswith(_AMD_MODELS) else "GenuineIntel"
        vendor = model.get("vendor_id") or (self.vendor if kvm else of_model)
        return ("ht",) if vendor.strip() in _LIKE_INTEL else FLAGS


def is_multicore(cpu: ET.Element) -> bool:
    """Whether a socket has several vCPUs."""
    levels = (int(count) for each in cpu.iterfind("topology") for name, count in each.items() if name != "sockets")
    return math.prod(levels) > 1
