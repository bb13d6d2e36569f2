"""libvirt's comparison of a VM's CPU with that of any host.

Emulation skips the comparison that libvirt makes before a KVM guest starts, so the tests call it directly. Its public
API only compares with the local CPU; these are the functions behind that API.
"""

import ctypes
from pathlib import Path
from xml.etree import ElementTree as ET

from cluster.guests.config import parse
from cluster.guests.domain import domain_xml
from cluster.guests.machine import Node, describe
from cluster.guests.source import Source
from cluster.hypervisor.library import LIBRARY

CPU_MAP = Path("/usr/share/libvirt/cpu_map")


def refusal(host_xml: str, cpu: str) -> str:
    """libvirt's reason for not starting a VM with this `cpu` setting on the host; empty if it starts."""
    machine = describe(parse(f"cpu: {cpu}\n".encode()), 100, Node(Source, has_kvm=True))
    guest_xml = ET.tostring(next(ET.fromstring(domain_xml(machine, Path("/run"))).iter("cpu")))
    libvirt, host = ctypes.CDLL(LIBRARY), ctypes.c_void_p()
    libvirt.virGetLastErrorMessage.restype = ctypes.c_char_p
    libvirt.virInitialize()
    assert libvirt.virCPUDefParseXMLString(host_xml.encode(), 0, ctypes.byref(host), False) == 0
    outcome = libvirt.virCPUCompareXML(libvirt.virArchFromString(b"x86_64"), host, guest_xml, True, False)
    reason = "" if outcome > 0 else libvirt.virGetLastErrorMessage().decode()
    libvirt.virCPUDefFree(host)
    return reason


def host_with(features, vendor: str) -> str:
    listed = "".join(f"<feature name='{each}'/>" for each in features)
    return f"<cpu><arch>x86_64</arch><model>486</model><vendor>{vendor}</vendor>{listed}</cpu>"
