"""The QEMU command line of the file restore VM: disks, a console and one serial channel, and no network."""

from __future__ import annotations

import json
from collections.abc import Mapping, Sequence

MEMORY_MIB = 352  # with QEMU's own memory, at most 512 MiB
FIRMWARE = ("/usr/share/seabios/bios-256k.bin", "/usr/share/qemu/linuxboot_dma.bin", "/usr/share/qemu/kvmvapic.bin")
# After an oops, the kernel's answers cannot be trusted. A panic ends QEMU.
KERNEL_OPTIONS = (
    "console=ttyS0 quiet oops=panic panic=-1 no_timer_check cryptomgr.notests mitigations=off init_on_alloc=0"
)


def machine(kernel: str, initramfs: str, *, kvm: bool) -> list[str]:
    """The console is QEMU's standard output."""
    return [
        *("-nodefaults", "-no-user-config", "-no-reboot", "-display", "none", "-name", "quire-file-restore"),
        *("-machine", "pc,smm=off,vmport=off,dump-guest-core=off,mem-merge=off", "-m", str(MEMORY_MIB)),
        *(("-accel", "kvm", "-cpu", "host,-vmx,-svm,pmu=off") if kvm else ("-accel", "tcg,tb-size=48")),
        *("-bios", FIRMWARE[0], "-kernel", kernel, "-initrd", initramfs, "-append", KERNEL_OPTIONS),
        *("-serial", "stdio"),
    ]


def channel(descriptor: int) -> list[str]:
    return [
        *("-chardev", f"socket,id=agent,fd={descriptor}"),
        *("-device", "virtio-serial-pci,max_ports=2,addr=2", "-device", "virtserialport,chardev=agent"),
    ]


def disks(chains: Mapping[str, Sequence[int]]) -> list[str]:
    """Each chain has the descriptors of qcow2 images, the lowest first. Only the last one is writable."""
    words = []
    for number, (key, chain) in enumerate(chains.items()):
        below = None
        for descriptor in chain:
            node = {
                "driver": "qcow2",
                "node-name": f"layer{descriptor}",
                "read-only": descriptor != chain[-1],
                "cache": {"no-flush": True},
                "l2-cache-size": 256 << 10,
                "file": {"driver": "file", "filename": f"/dev/fdset/{descriptor}", "locking": "off"},
                "backing": below,
            }
            words += ["-add-fd", f"fd={descriptor},set={descriptor}", "-blockdev", json.dumps(node)]
            below = f"layer{descriptor}"
        address = f"addr={3 + number // 8:x}.{number % 8},multifunction=on"
        words += ["-device", f"virtio-blk-pci,drive={below},serial={key},werror=report,rerror=report,{address}"]
    return words
