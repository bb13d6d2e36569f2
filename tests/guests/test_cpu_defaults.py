"""The CPU features, enlightenments and timers that a VM gets under KVM without requesting them."""

from pathlib import Path
from xml.etree import ElementTree as ET

import pytest

from cluster.guests.config import parse
from cluster.guests.cpu import HostCpu, describe_cpu
from cluster.guests.domain import domain_xml
from cluster.guests.machine import Node, describe
from cluster.guests.source import Source

SPINLOCKS, HYPERV, CLOCK = "features/pvspinlock[@state='on']", "features/hyperv", "clock/timer[@name='hypervclock']"
PIT = "clock/timer[@name='pit'][@tickpolicy='discard']"
WITHOUT_HYPERV = ("wxp", "w2k", "w2k3", "win7\nbios: ovmf", "w2k8\nbios: ovmf", "wvista\nbios: ovmf")


@pytest.mark.parametrize(
    ("config", "path", "expected"),
    [
        ("", SPINLOCKS, True),
        ("cpu: Haswell", SPINLOCKS, True),
        ("cpu: kvm64,flags=-kvm_pv_unhalt", SPINLOCKS, False),
        ("cpu: kvm64,hidden=1", SPINLOCKS, False),
        ("kvm: 0", SPINLOCKS, False),
        *((f"ostype: {each}", path, False) for each in WITHOUT_HYPERV for path in (HYPERV, CLOCK)),
        ("ostype: win7", f"{HYPERV}/stimer", True),
        ("ostype: win8\nbios: ovmf", CLOCK, True),
        ("ostype: wvista", f"{HYPERV}/vapic", True),
        ("ostype: wvista", f"{HYPERV}/stimer", False),
        ("ostype: wxp\ncpu: kvm64,flags=+hv-tlbflush", f"{HYPERV}/vpindex", True),
        ("ostype: l26", "cpu/feature[@name='lahf_lm'][@policy='require']", True),
        ("cpu: Opteron_G3", "cpu/feature[@name='rdtscp'][@policy='disable']", True),
        ("ostype: wvista", PIT, True),
        ("ostype: wxp", PIT, False),
        ("ostype: wxp\nacpi: 0", "clock/timer[@name='rtc']", False),
    ],
)
def test_defaults_depend_on_the_os_type_and_model(config, path, expected):
    machine = describe(parse(config.encode()), 100, Node(Source))
    assert (ET.fromstring(domain_xml(machine, Path("/run"))).find(path) is not None) == expected


@pytest.mark.parametrize(
    ("options", "expected"),
    [("", (True, "quire")), (",hv-vendor-id=own", (True, "own")), (",hidden=0", (False, "quire"))],
)
def test_a_primary_gpu_hides_the_hypervisor_from_windows(options, expected):
    cpu = describe_cpu({"ostype": "win10", "cpu": f"host{options}"}, 512, {}, HostCpu(), pytest.fail, has_gpu=True)
    assert (cpu.hidden, cpu.hyperv_vendor) == expected
