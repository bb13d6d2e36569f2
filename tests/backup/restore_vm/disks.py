"""Builds a VM's backup with every kind of volume."""

import os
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
    for number, image in enumerate(images[:-1]):
        save(image, backup, f"scsi{number}")
    save_tree(odd_tree(folder / "tree"), backup, "virtio0")
    # An incremental backup: the file system is only in the second layer, which is compressed.
    (full := backup / "virtio0.0.qcow2").rename(later := folder / "later.qcow2")
    run("qemu-img", "create", "-q", "-f", "qcow2", full, "128M")
    options = ("-c", "-o", "compression_type=zstd", "-B", full.name, "-F", "qcow2")
    run("qemu-img", "convert", "-O", "qcow2", *options, later, backup / "virtio0.1.qcow2")
    (backup / "sata0.0.qcow2").write_bytes(b"damaged")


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
    os.mkfifo(tree / "links/pipe", 0o600)
    (tree / "empty").touch()
    for number in range(MANY):
        os.link(tree / "empty", tree / f"many/{number}")
    with (tree / "huge").open("wb") as file:
        file.truncate(5 << 30)
    return tree
