"""File restore with the installed package: the host's kernel and programs, on KVM, under systemd and AppArmor."""

import io
import tarfile

from demo import backups

CREATE_DISK = """
    mkdir -p /tmp/tree /var/lib/vz/images/100
    printf 'after a hole' | dd of=/tmp/tree/sparse bs=1M seek=1
    ln /tmp/tree/sparse /tmp/tree/twin
    mkfs.ext4 -q -d /tmp/tree /var/lib/vz/images/100/vm-100-disk-0.raw 16M
"""


def test_a_file_is_restored_by_an_unprivileged_vm_on_kvm(lab):
    node = lab.realtime_node()
    node.shell(CREATE_DISK)
    node.task("/qemu", vmid=100, scsi0="local:100/vm-100-disk-0.raw")
    node.task("/vzdump", vmid=100, storage="local")
    (volume,) = (each["volid"] for each in node.api.get("/nodes/alpha/storage/local/content", content="backup"))

    assert [row["text"] for row in backups.list_files(node.api, "alpha", volume, "/scsi0")] == ["disk"]
    assert backups.download(node.api, "alpha", volume, "/scsi0/disk/sparse") == bytes(1 << 20) + b"after a hole"
    with tarfile.open(fileobj=io.BytesIO(backups.download(node.api, "alpha", volume, "/scsi0/disk"))) as tar:
        assert tar.getmember("./sparse").issparse() and tar.getmember("./twin").islnk()
    assert "-accel kvm" in node.run("pgrep", "--list-full", "--uid", "nobody", "qemu-system")

    node.finish(node.api.delete(f"/nodes/alpha/storage/local/content/{volume}"))
    assert not node.run("pgrep", "--uid", "nobody", "qemu-system", check=False)
    assert not node.apparmor_denials()
