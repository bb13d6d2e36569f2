"""A failed KVM test is repeated, and a start that falls back to emulation warns."""

import pytest

from cluster.guests.config import parse
from cluster.hypervisor.base import Abilities
from cluster.hypervisor.libvirt import LibvirtHypervisor
from tests.node.guests.office import Office


@pytest.fixture
def outcomes(monkeypatch):
    """The results of the next KVM tests."""
    results = []
    monkeypatch.setattr("cluster.hypervisor.libvirt._probed", lambda *_: Abilities(kvm=results.pop(0), version="7.2.0"))
    return results


@pytest.fixture
async def libvirt(request):
    hypervisor = LibvirtHypervisor("test:///default", **getattr(request, "param", {}))
    yield hypervisor
    await hypervisor.close()


@pytest.mark.parametrize(
    ("libvirt", "config", "tests", "domain", "warns"),
    [
        ({}, "", [False, True], "kvm", False),
        ({}, "", [True], "kvm", False),
        ({}, "", [False, False], "qemu", True),
        ({}, "kvm: 0", [False], "qemu", False),
        ({"expects_emulation": True}, "", [False], "qemu", False),
    ],
    indirect=["libvirt"],
)
async def test_a_start_repeats_a_failed_test_and_warns(tmp_path, libvirt, outcomes, config, tests, domain, warns):
    office = Office(tmp_path)
    office.hypervisor.abilities = libvirt.abilities
    outcomes += tests
    await libvirt.abilities()
    await office.files.create(100, parse(f"memory: 32\n{config}".encode()), "root@pam")
    office.power.start(100, "root@pam")
    await office.tasks.running[-1]
    assert f'type="{domain}"' in office.hypervisor._machines[100].xml.splitlines()[0]
    assert any(line.startswith("WARN") and "KVM" in line for line in office.tasks.lines) == warns


async def test_kvm_is_tested_when_its_device_appears(tmp_path, monkeypatch, libvirt, outcomes):
    monkeypatch.setattr("cluster.hypervisor.kvm.DEVICE", tmp_path / "kvm")
    outcomes += [False, True]
    assert [(await libvirt.abilities()).kvm for _ in range(2)] == [False, False]
    (tmp_path / "kvm").touch()
    assert (await libvirt.abilities()).kvm


async def test_the_check_of_saved_ram_repeats_a_failed_test(tmp_path, libvirt, outcomes):
    outcomes += [False, True]
    await libvirt.abilities()
    await libvirt.cpus.restore_refusal(str(tmp_path / "ram"))
    assert (await libvirt.abilities()).kvm
