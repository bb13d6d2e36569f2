"""Builds a VM's backup with every kind of volume."""

import os
import shutil
import struct
import subprocess

from cluster.backup.restore_vm import initramfs, kernels, qemu
from tests.backup.restore_vm import writer

ODD_NAMES = (b"two\nlines", b" -rf *\\\"'", b"caf\xe9", "caf\U0010fee9".encode(), "文件 🙂".encode(), b"x" * 255)
LINKS = {"absolute": "/odd/ -rf *\\\"'", "up": "../../../../odd", "dangling": "/init", "loop": "loop"}
MANY = 10_001
PARTITIONS_MIB = (32, 300, 128, 32, 32, 8, 4, 4, 4)  # the last three: LUKS, swap and nothing


def run(*command, **options):
    return subprocess.run(command, check=True, stdout=subprocess.PIPE, **options).stdout


def save(image, backup, key):
    backup.mkdir(parents=True, exist_ok=True)
    run("qemu-img", "convert", "-f", "raw", "-O", "qcow2", image, backup / f"{key}.0.qcow2")
    (backup / f"{key}.0.qcow2").chmod(0o400)


def save_tree(tree, backup, key):
    run("/sbin/mkfs.ext4", "-qF", "-b", "4096", "-d", tree, image := tree.with_suffix(".raw"), "128M")
    save(image, backup, key)


def build(folder, backup):
    images = [folder / f"{number}.raw" for number in range(5)]
    for image, size_mib in zip(images, (560, 80, 80, 10, 8), strict=True):
        run("truncate", "-s", f"{size_mib}M", image)
    table = "label: gpt\n" + "".join(f",{each}M\n" for each in PARTITIONS_MIB)
    run("/sbin/sfdisk", "-q", "--no-reread", "--no-tell-kernel", images[0], input=table.encode())
    with images[0].open("r+b") as file:
        for number, header in (
            (6, b"LUKS\xba\xbe\0\1"),
            (7, bytes(1024) + b"\1\0\0\0\xff".ljust(3062, b"\0") + b"SWAPSPACE2"),
        ):
            os.pwrite(file.fileno(), header, (1 + sum(PARTITIONS_MIB[:number])) << 20)
    run_writer(folder, images)
    into_mirror(images[1], b"below LVM", member=0, events=1)
    for number, image in enumerate(images[:-1]):
        save(image, backup, f"scsi{number}")
    save_tree(odd_tree(folder / "tree"), backup, "virtio0")
    # An incremental backup: the file system is only in the second layer, which is compressed.
    shutil.move(full := backup / "virtio0.0.qcow2", later := folder / "later.qcow2")
    run("qemu-img", "create", "-q", "-f", "qcow2", full, "128M")
    options = ("-c", "-o", "compression_type=zstd", "-B", full.name, "-F", "qcow2")
    run("qemu-img", "convert", "-O", "qcow2", *options, later, backup / "virtio0.1.qcow2")
    (backup / "sata0.0.qcow2").write_bytes(b"damaged")
    save_mirror(folder / "mirror", backup)
    save_damaged_directory(folder / "damaged", backup)
    save_former_zfs_disk(folder / "reused", backup)


def into_mirror(image, uuid, member, events):
    """Makes the image one of two members of a RAID 1 with metadata 1.2: `mdp_superblock_1` in linux/raid/md_p.h."""
    data, block = image.read_bytes(), bytearray(260)
    struct.pack_into("<II8x16s40xI4xQ4xI", block, 0, 0xA92B4EFC, 1, uuid, 1, len(data) // 512, 2)
    struct.pack_into("<QQQ8xI4xI", block, 128, 2048, len(data) // 512, 8, member, member + 1)
    struct.pack_into("<Qq4xI32xHH", block, 200, events, -1, 2, 0, 1)
    struct.pack_into("<I", block, 216, sum(divmod(sum(struct.unpack("<65I", block)), 2**32)))
    image.write_bytes((bytes(4096) + block).ljust(1 << 20, b"\0") + data)


def save_mirror(tree, backup):
    """A partitioned array whose first member has failed."""
    tree.mkdir()
    for member, text in enumerate(("outdated", "current")):
        (tree / "file").write_text(text)
        run("truncate", "-s", "8M", image := tree.with_suffix(f".{member}"))
        run("/sbin/sfdisk", "-q", "--no-reread", "--no-tell-kernel", image, input=b"2048,4M\n")
        run("/sbin/mkfs.ext4", "-qF", "-d", tree, "-E", f"offset={1 << 20}", image, "4M")
        into_mirror(image, b"partitioned", member, events=1 + 10 * member)
        save(image, backup, f"ide{member}")


def save_damaged_directory(tree, backup):
    (tree / "mail").mkdir(parents=True)
    for number in range(400):  # two blocks
        (tree / f"mail/{number}").touch()
    run("/sbin/mkfs.ext4", "-qF", "-b", "4096", "-e", "panic", "-d", tree, image := tree.with_suffix(".raw"), "16M")
    run("/sbin/debugfs", "-w", "-R", "zap_block -f /mail -p 85 1", image)
    save(image, backup, "sata1")


def save_former_zfs_disk(tree, backup):
    """The uberblocks of the pool's last label remain at the end of the disk."""
    (tree / "etc").mkdir(parents=True)
    run("/sbin/mkfs.ext4", "-qF", "-d", tree, image := tree.with_suffix(".raw"), "128M")
    with image.open("r+b") as file:
        file.seek(-128 << 10, os.SEEK_END)
        file.write(struct.pack("<Q1016x", 0xBAB10C) * 128)
    save(image, backup, "sata2")


def run_writer(folder, images):
    kernel = kernels.find(kernels.ROOTS, os.uname().release)
    with (folder / "initramfs").open("wb") as file:
        initramfs.write(file, kernel, writer.__name__, (*initramfs.OPTIONAL, *writer.PROGRAMS))
    drives = [word for each in images for word in ("-drive", f"file={each},format=raw,if=virtio,cache=unsafe")]
    machine = qemu.machine(str(kernel.image), file.name, kvm=False)
    console = run("qemu-system-x86_64", *machine, *drives, stdin=subprocess.DEVNULL, timeout=500, text=True)
    assert writer.DONE in console, console


def odd_tree(tree):
    for name in ("odd", "links", "many/zz"):
        (tree / name).mkdir(parents=True)
    for name in ODD_NAMES:
        (tree / "odd" / os.fsdecode(name)).write_bytes(name)
    for name, target in LINKS.items():
        (tree / "links" / name).symlink_to(target)
    (tree / "private").mkdir(0o700)
    os.mkfifo(tree / "links/pipe", 0o600)
    (tree / "empty").touch()
    for number in range(MANY):
        os.link(tree / "empty", tree / f"many/{number}")
    with (tree / "huge").open("wb") as file:
        file.truncate(5 << 30)
    return tree
