"""CPU checks and saved RAM on real libvirt, in emulation. tests/hosts/test_cpu.py covers KVM and two QEMU versions."""

from dataclasses import replace

import pytest

from cluster.guests.required_cpu import RequiredCpu
from cluster.hypervisor import saved_image
from cluster.hypervisor.topology_flags import TopologyFlags
from tests.node.guests.real_host import daemon, host

__all__ = ["daemon", "host"]
pytestmark = [pytest.mark.slow, pytest.mark.corosync]
SMALL = "memory: 16\nvga: none\ncores: 2\n"


@pytest.mark.parametrize("model", ["host", "Skylake-Server,flags=-popcnt"])
async def test_a_running_vm_needs_the_features_that_it_really_got(host, model):
    await host.start(f"{SMALL}cpu: {model}\n")
    cpus = host.hypervisor.cpus
    cpu = await cpus.of_running(100)
    assert cpu.multicore and not cpu.kvm and await cpus.refusal(cpu) == ""
    assert {"pni", "sse4.2", "avx2"} <= set(cpu.enabled) if model == "host" else not cpu.features["avx512f"]
    more = replace(cpu, features=cpu.features | {"avx512f": True})
    assert await cpus.refusal(more) == "Missing CPU features: avx512f."


async def test_the_details_of_nesting_are_needed_only_if_libvirt_would_check_them(host):
    cpus = host.hypervisor.cpus
    of_newer_libvirt = RequiredCpu("qemu64", {"vmx-unknown": True}, kvm=False, running=True)
    not_nested = RequiredCpu("host", {"vme": False, "svm": False, "avic": True}, kvm=False, running=True)
    assert [await cpus.refusal(of_newer_libvirt), await cpus.refusal(not_nested)] == ["", ""]
    assert "avic" in await cpus.refusal(replace(not_nested, features=not_nested.features | {"svm": True}))


async def test_a_stopped_vm_needs_what_a_start_needs(host):
    assert await host.hypervisor.cpus.refusal(RequiredCpu("qemu64", {"avx512f": True}, kvm=False)) == ""
    assert "EPYC-v99" in await host.hypervisor.cpus.refusal(RequiredCpu("EPYC-v99", kvm=False))


async def test_ram_from_another_qemu_is_restored_unless_the_cpu_really_differs(host):
    await host.start(f"{SMALL}cpu: x86-64-v2-AES\n")
    hypervisor, path = host.hypervisor, str(host.folder / "ram")
    await hypervisor.save(100, path)
    image = saved_image.read(path)
    for domain, cookie, reason in [
        (image.domain, image.cookie.replace(b"'aes'", b"'avx512f'"), "features: avx512f"),
        (image.domain.replace(b"pc-i440fx-", b"pc-i440fx-9"), image.cookie, "needs QEMU 9"),
    ]:
        saved_image.read(path).rewrite(domain, cookie)
        assert reason in await hypervisor.cpus.restore_refusal(path)
    other = TopologyFlags((7, 2) if b"'ht'" in image.cookie else (10, 0), "")
    saved_image.read(path).rewrite(image.domain, image.cookie)
    saved_image.read(path).rewrite(*other.adapt(image.domain, image.cookie))
    assert saved_image.read(path).cookie != image.cookie
    assert await hypervisor.cpus.restore_refusal(path) == ""
    await hypervisor.restore(100, path)
    assert await host.cpu("aes")
