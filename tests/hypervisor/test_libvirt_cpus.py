"""CPU checks and saved RAM on real libvirt, in emulation. tests/hosts/test_cpu.py covers KVM and two QEMU versions."""

import contextlib
from dataclasses import replace

import pytest

from cluster.control.capability_requests import CpuFlags, CpuModels, MachineTypes
from cluster.errors import QuireError
from cluster.guests.required_cpu import RequiredCpu
from cluster.hypervisor import saved_image
from cluster.hypervisor.topology_flags import TopologyFlags
from cluster.node.guests.handlers.capability_handlers import CapabilityHandlers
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


async def offered(host):
    handlers = CapabilityHandlers(host.office.files, host.hypervisor, None)
    models = {each["name"]: each["vendor"] for each in await handlers.cpu_models(CpuModels())}
    flags = [each["name"] for each in await handlers.cpu_flags(CpuFlags("tcg"))]
    return models, flags, [each["id"] for each in await handlers.machine_types(MachineTypes())]


async def test_a_vm_gets_the_flags_and_the_machine_type_that_the_node_lists(host):
    models, flags, machines = await offered(host)
    assert models["x86-64-v2-AES"] == "default" and models["Nehalem"] == "GenuineIntel" and "cortex-a57" not in models
    assert "aes" in flags and "md-clear" not in flags
    assert await host.start(f"{SMALL}machine: {machines[0]}\ncpu: qemu64,flags=+{';+'.join(flags)}\n") == ""
    assert all([await host.cpu("svm" if each == "nested-virt" else each) for each in flags])


async def test_a_new_vm_starts_with_the_oldest_listed_machine_type(host):
    rows = await CapabilityHandlers(host.office.files, host.hypervisor, None).machine_types(MachineTypes())
    await host.start(f"{SMALL}machine: {rows[-1]['id']}\nvmgenid: 11111111-2222-3333-4444-555555555555\n")
    assert 100 in await host.hypervisor.running()


@pytest.mark.exhaustive
@pytest.mark.timeout(1200)
async def test_a_vm_starts_with_every_listed_model_and_machine_type(host):
    models, _, machines = await offered(host)
    failed = []
    for setting in (*(f"cpu: {each}" for each in models), *(f"machine: {each}" for each in machines)):
        with contextlib.suppress(QuireError):
            await host.start(f"{SMALL}{setting}\n")
        if 100 not in await host.hypervisor.running():
            failed.append((setting, host.office.tasks.lines[-1:]))
        await host.hypervisor.stop(100)
        await host.office.files.remove(100, "root@pam")
    assert not failed
