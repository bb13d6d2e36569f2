"""The status fields that are read from QEMU and from the kernel."""

import asyncio

import pytest

from cluster.node.guests.status import details


@pytest.mark.parametrize("scope", ["machine.slice/machine-qemu\\x2d1\\x2dvm.scope", "lxc.payload.100"])
def test_pressure_is_that_of_the_guests_cgroup(tmp_path, scope):
    for folder in ("7", scope):
        (tmp_path / folder).mkdir(parents=True)
    (tmp_path / "7/cgroup").write_text(f"0::/{scope}/libvirt/emulator\n")
    (tmp_path / scope / "io.pressure").write_text("some avg10=1.50 avg60=9.00\nfull avg10=0.25 avg60=9.00\n")
    found = details.pressure(7, tmp_path, tmp_path)
    assert {name: value for name, value in found.items() if value} == {"pressureiosome": 1.5, "pressureiofull": 0.25}
    assert not any(details.pressure(8, tmp_path, tmp_path).values())


def test_traffic_is_counted_from_the_vms_side(tmp_path):
    for tap in ("tap100i1", "tap1001i0"):
        (tmp_path / tap / "statistics").mkdir(parents=True)
        (tmp_path / tap / "statistics/tx_bytes").write_text("5\n")
    assert details.traffic(100, tmp_path) == {"nics": {"tap100i1": {"netin": 5, "netout": 0}}}


async def test_a_hanging_vm_is_queried_once_and_hides_no_other(monkeypatch):
    calls, released = [], asyncio.Event()

    class Hanging:
        async def monitor(self, guest_id, _command):
            calls.append(guest_id)
            if guest_id == 100:
                await released.wait()
            return {}

    monkeypatch.setattr(details, "READ_S", 0.05)
    reader = details.VmDetails(Hanging())
    for _ in range(3):
        assert [*await reader.read({100: 0, 101: 0})] == [101]
    released.set()
    assert [*await reader.read({100: 0})] == [100]
    assert calls.count(100) == 1
