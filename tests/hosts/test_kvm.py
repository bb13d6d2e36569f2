"""A two-core VM on KVM keeps its disk and memory through a snapshot, a live migration and a backup."""

from tests.hosts import storages
from tests.hosts.lab import in_parallel
from tests.hosts.node import Node
from tests.hosts.storages import IMAGE, SMALL_VM, ask


def test_a_vm_is_snapshotted_migrated_live_backed_up_and_restored(lab):
    alpha, beta = nodes = lab.cluster(2)
    in_parallel(storages.add_guest_files, nodes)
    disk = f"local:0,import-from={IMAGE},format=qcow2"
    alpha.task("/qemu", vmid=100, cores=2, cpu="x86-64-v2-AES", virtio0=disk, start=1, **SMALL_VM)
    assert alpha.uses_kvm(100)

    ask(alpha, 100, "snapshot")
    alpha.task("/qemu/100/snapshot", snapname="before", vmstate=1)
    ask(alpha, 100, "later")
    alpha.task("/qemu/100/snapshot/before/rollback")
    assert ask(alpha, 100) == "snapshot" and alpha.uses_kvm(100)
    alpha.finish(alpha.api.delete("/nodes/alpha/qemu/100/snapshot/before"))

    ask(alpha, 100, "migration")
    in_parallel(Node.set_clock, nodes)  # a busy host's clock falls behind
    alpha.task("/qemu/100/migrate", target="beta", online=1, **{"with-local-disks": 1})
    assert ask(beta, 100) == "migration" and beta.uses_kvm(100)

    ask(beta, 100, "backup")
    beta.task("/vzdump", vmid=100, storage="local")
    ask(beta, 100, "later")
    (backup,) = beta.api.get("/nodes/beta/storage/local/content", content="backup")
    beta.task("/qemu", vmid=101, archive=backup["volid"], start=1)
    assert ask(beta, 101) == "backup" and beta.uses_kvm(101)
    assert alpha.apparmor_denials() == beta.apparmor_denials() == []
