"""VM CPUs on KVM, with beta on Debian 12 (libvirt 9.0, QEMU 7.2) and alpha on 13 (libvirt 11.3, QEMU 10.0)."""

import pytest

from tests.hosts import storages
from tests.hosts.lab import in_parallel
from tests.hosts.node import Node, wait_for
from tests.hosts.storages import IMAGE, SMALL_VM, ask

DISK = f"local:0,import-from={IMAGE},format=qcow2"
FROZEN = {"memory": 32, "vga": "none", "tablet": 0, "freeze": 1}


@pytest.fixture(scope="module")
def nodes(shared_lab):
    nodes = shared_lab.mixed_cluster()
    in_parallel(storages.add_guest_files, nodes)
    return nodes


def migrate(source, target, vmid):
    in_parallel(Node.set_clock, [source, target])  # a busy host's clock falls behind
    source.task(f"/qemu/{vmid}/migrate", target=target.name, online=1, **{"with-local-disks": 1})


def refusal(source, target, vmid):
    in_parallel(Node.set_clock, [source, target])
    plan = source.api.get(f"/nodes/{source.name}/qemu/{vmid}/migrate")
    return "" if target.name in plan["allowed_nodes"] else str(plan)


def config_path(node, vmid):
    return f"/etc/pve/nodes/{node.name}/qemu-server/{vmid}.conf"


def test_a_two_core_vm_migrates_live_to_debian_13_and_back(nodes):
    alpha, beta = nodes
    beta.task("/qemu", vmid=100, cores=2, cpu="x86-64-v2-AES", virtio0=DISK, start=1, **SMALL_VM)
    ask(beta, 100, "kept")
    for source, target in (beta, alpha), (alpha, beta):
        migrate(source, target, 100)
        assert ask(target, 100) == "kept" and target.uses_kvm(100)
    beta.task("/qemu/100/status/stop")


def test_ram_that_was_saved_on_debian_12_is_restored_on_debian_13(nodes):
    alpha, beta = nodes
    beta.task("/qemu", vmid=101, cores=2, virtio0=DISK, start=1, **SMALL_VM)
    ask(beta, 101, "snapshot")
    beta.task("/qemu/101/snapshot", snapname="before", vmstate=1)
    ask(beta, 101, "hibernated")
    beta.task("/qemu/101/status/suspend", todisk=1)

    # In place of an upgrade of the host: a hibernated VM migrates only without its lock.
    edit = 'text=$(sed "{}" {path}); echo "$text" >{path}'
    beta.shell(edit.format("/^lock:/d", path=config_path(beta, 101)))
    migrate(beta, alpha, 101)
    alpha.shell(edit.format("1i lock: suspended", path=config_path(alpha, 101)))

    alpha.task("/qemu/101/status/resume")
    assert ask(alpha, 101) == "hibernated" and "-incoming" in alpha.run("pgrep", "-af", "guest=quire-101,")
    alpha.task("/qemu/101/snapshot/before/rollback")
    assert ask(alpha, 101) == "snapshot" and alpha.uses_kvm(101)
    alpha.task("/qemu/101/status/stop")
    assert alpha.apparmor_denials() == []


def test_the_host_cpu_may_migrate_between_kernels(nodes):
    alpha, beta = nodes
    for vmid, source, target in (102, alpha, beta), (103, beta, alpha):
        source.task("/qemu", vmid=vmid, cpu="host", ostype="win10", start=1, **FROZEN)
        command = source.run("pgrep", "-af", f"guest=quire-{vmid},")
        assert "kvm-pv-unhalt=on" in command and "kvm-pit.lost_tick_policy=discard" in command
        assert refusal(source, target, vmid) == ""
        source.task(f"/qemu/{vmid}/status/stop")


def test_a_vm_may_migrate_exactly_where_it_can_start(nodes):
    alpha, beta = nodes
    alpha.write("/etc/pve/virtual-guest/cpu-models.conf", "cpu-model: wide\n\tflags +avx512f\n")
    for vmid, source, target in (104, alpha, beta), (105, beta, alpha):
        source.task("/qemu", vmid=vmid, cpu="custom-wide", **FROZEN)
        assert "Missing CPU features: avx512f." in refusal(source, target, vmid)
        source.api.put(f"/nodes/{source.name}/qemu/{vmid}/config", cpu="Nehalem,flags=+aes;-popcnt,hidden=1")
        assert refusal(source, target, vmid) == ""
    beta.task("/qemu/105/status/start")
    beta.api.put("/nodes/beta/qemu/105/config", cpu="custom-wide")  # pending, so the live CPU still counts
    assert refusal(beta, alpha, 105) == ""
    beta.task("/qemu/105/status/stop")


def test_a_start_without_kvm_warns_and_kvm_is_used_once_its_module_is_loaded(nodes):
    alpha, _ = nodes
    alpha.task("/qemu", vmid=106, **FROZEN)
    module = "kvm_amd" if "svm" in alpha.run("cat", "/proc/cpuinfo").split() else "kvm_intel"
    alpha.shell(f"modprobe -r {module}; systemctl restart libvirtd; virsh version")
    with pytest.raises(AssertionError, match=r"(?s)WARNINGS: 1.*KVM is not available on alpha"):
        alpha.task("/qemu/106/status/start")
    alpha.task("/qemu/106/status/stop")

    alpha.shell(f"modprobe {module}; udevadm settle")
    wait_for("the check finds KVM", lambda: "KVM is available" in str(alpha.api.get("/nodes/alpha/checks")), 300)
    alpha.task("/qemu/106/status/start")
    assert alpha.uses_kvm(106)
