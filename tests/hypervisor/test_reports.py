"""How the statistics, events and block lists of libvirt and QEMU are read. Numbers are those of libvirt-domain.h."""

import json
from types import SimpleNamespace
from unittest.mock import AsyncMock
from xml.etree import ElementTree as ET

from cluster.guests.required_cpu import RequiredCpu
from cluster.guests.source import RbdImage, Source
from cluster.hypervisor import base
from cluster.hypervisor.base import Run, RunEvent, Usage
from cluster.hypervisor.libvirt import _happening
from cluster.hypervisor.libvirt_cpus import _missing, _parsed
from cluster.hypervisor.libvirt_statistics import _usage_of, run_of


def test_statistics_are_summed_over_devices_and_converted_from_kib():
    values = {
        "state.state": 3,
        "state.reason": 5,
        "cpu.time": 9,
        "balloon.rss": 700,
        "balloon.available": 500,
        "balloon.usable": 200,
        "balloon.unused": 50,
        "balloon.current": 600,
        "balloon.maximum": 800,
        "net.count": 2,
        "net.0.rx.bytes": 3,
        "net.0.tx.bytes": 4,
        "net.1.rx.bytes": 30,
        "net.1.tx.bytes": 40,
    }
    assert _usage_of(100, 42, values, 11, 22) == Usage(
        100,
        Run.IO_ERROR,
        cpu_ns=9,
        memory_host=700 << 10,
        memory_guest=300 << 10,
        memory_total=500 << 10,
        pid=42,
        balloon_size=600 << 10,
        balloon_max=800 << 10,
        disk_read=11,
        disk_written=22,
        net_in=33,
        net_out=44,
    )
    assert _usage_of(100, 42, {"balloon.available": 500}, 0, 0).memory_guest == 0


def test_states_and_events_become_run_states():
    states = [run_of(state, 1).value for state in range(1, 8)]
    assert states == ["running", "running", "paused", "running", "stopped", "stopped", "suspended"]
    for event, detail, run, reason in (
        (2, 0, "running", ""), (2, 1, "paused", ""), (3, 0, "paused", ""), (3, 2, "io-error", "io-error"),
        (4, 1, "running", ""), (5, 0, "stopped", "shutdown"), (5, 1, "stopped", "destroyed"), (7, 0, "suspended", ""),
        (5, 2, "stopped", "crashed"), (5, 3, "stopped", "migrated"), (5, 4, "stopped", "saved"),
        (5, 5, "stopped", "failed"), (8, 0, "stopped", "crashed"),
    ):  # fmt: skip
        assert _happening(100, event, detail) == RunEvent(100, Run(run), reason)
    assert _happening(100, 6, 0) is None  # the guest has shut down, but QEMU still runs


def test_the_cpu_of_a_running_vm_omits_its_topology_flags():
    features = "<feature policy='require' name='ht'/><feature policy='require' name='aes'/>"
    text = f"<cpu><model>EPYC</model><topology cores='2'/>{features}<feature policy='disable' name='svm'/></cpu>"
    assert _parsed(ET.fromstring(text), True) == RequiredCpu("EPYC", {"aes": True, "svm": False}, True, True, "", True)
    assert _parsed(ET.fromstring("<cpu mode='host-passthrough'/>"), True).model == "host"
    assert _missing("error: Host CPU does not provide required features: avx2, sse4.1") == ["avx2", "sse4.1"]


async def test_block_devices_are_found_by_config_key():
    rbd = json.dumps({"file": {"pool": "p", "image": "i", "server": [{"host": "mon"}]}})
    blocks = [
        {"qdev": "ua-scsi0", "io-status": "nospace", "inserted": {"node-name": "n0", "file": "/a"}},
        {
            "qdev": "/machine/peripheral/ua-virtio1/virtio-backend",
            "inserted": {"node-name": "n1", "file": f"json:{rbd}"},
        },
        {"qdev": "ua-ide2", "io-status": "ok"},
    ]
    qemu = SimpleNamespace(monitor=AsyncMock(return_value=blocks))
    assert await base.nodes_of(qemu, 100) == {"scsi0": "n0", "virtio1": "n1"}
    assert await base.disk_errors(qemu, 100) == {"scsi0": "nospace"}
    assert [await base.writes_to(qemu, 100, "scsi0", Source(path)) for path in ("/a", "/b")] == [True, False]
    for pool, image, host in map(str.split, ("p i mon", "q i mon", "p j mon", "p i other")):
        source = Source("rbd:", rbd=RbdImage(pool, image, ((host, 0),), "admin"))
        assert await base.writes_to(qemu, 100, "virtio1", source) == ((pool, image, host) == ("p", "i", "mon"))
