"""Live migration under AppArmor, with the libvirt and QEMU of Debian 13."""

from tests.hosts.lab import in_parallel
from tests.hosts.lockstep import Lockstep
from tests.hosts.node import Node

VMID, DISK = 100, "/var/lib/libvirt/images/old web.raw"
IDLE = b"\xfa\xf4\xeb\xfd".ljust(510, b"\0") + b"\x55\xaa"  # a boot sector: cli, hlt, jump back
DOMAIN = f"""
<domain type="qemu">
  <name>old web</name>
  <memory unit="MiB">32</memory>
  <os><type arch="x86_64" machine="pc">hvm</type></os>
  <devices>
    <disk type="file" device="disk">
      <driver name="qemu" type="raw"/>
      <source file="{DISK}"/>
      <target dev="vda" bus="virtio"/>
    </disk>
    <controller type="usb" model="none"/>
    <memballoon model="none"/>
  </devices>
</domain>
"""


def test_an_adopted_vm_migrates_live_and_its_raw_disk_stays_sparse(lab):
    alpha, beta = lab.cluster(2)
    alpha.write(DISK, IDLE)
    alpha.write("/root/domain.xml", DOMAIN)
    alpha.shell(f"""
        head -c 65536 /dev/urandom | dd of='{DISK}' bs=1M seek=20 conv=notrunc
        truncate --size 64M '{DISK}'
        virsh 'define /root/domain.xml; start "old web"'
    """)
    (found,) = alpha.api.get("/nodes/alpha/foreign-guests")
    assert found["status"] == "running"
    alpha.api.post("/nodes/alpha/foreign-guests", uuid=found["uuid"], vmid=VMID)

    in_parallel(Node.set_clock, [alpha, beta])  # a busy host's clock falls behind
    with Lockstep([alpha, beta]):  # beta's first check of a CPU starts QEMU, while alpha's deadline runs
        log = alpha.task(f"/qemu/{VMID}/migrate", target="beta", online=1)

    assert beta.api.get(f"/nodes/beta/qemu/{VMID}/status/current")["qmpstatus"] == "running"
    assert "(enforce)" in beta.shell("cat /proc/$(pidof qemu-system-x86_64)/attr/current")
    assert alpha.apparmor_denials() == beta.apparmor_denials() == []
    copy = f"/var/lib/vz/images/{VMID}/vm-{VMID}-disk-0.raw"
    assert beta.run("cksum", copy).split()[:2] == alpha.run("cksum", DISK).split()[:2]
    assert int(beta.run("du", "--block-size=1M", copy).split()[0]) <= 4
    assert "Discard is enabled" in log
