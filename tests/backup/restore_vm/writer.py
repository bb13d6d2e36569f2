"""A guest that creates file systems, writes seeded random files, and loses power while they are mounted.

It runs in the same appliance as the file restore VM. `expected` computes the same files without a file system.
"""

import os
import random

from cluster.backup.restore_vm.guest import system

MIB = 1 << 20
PROGRAMS = ("mkfs.ext4", "mkfs.xfs", "mkfs.btrfs", "btrfs", "mkfs.ntfs", "mkfs.vfat")
DONE = "all files are written"
EXT4, BTRFS = "mkfs.ext4 -q -b 4096", "mkfs.btrfs -q"
# By the path in the backup: the device, and the command that formats it.
VOLUMES = {
    "/scsi0/1": ("/dev/vda1", EXT4),
    "/scsi0/2": ("/dev/vda2", "mkfs.xfs -q"),
    "/scsi0/3/@home": ("/dev/vda3", BTRFS),
    "/scsi0/4": ("/dev/vda4", "mkfs.ntfs -qQ"),
    "/scsi0/5": ("/dev/vda5", "mkfs.vfat"),
    "/scsi1/my--vg-striped": ("/dev/my-vg/striped", EXT4),
    "/scsi2/my--vg-thin": ("/dev/my-vg/thin", BTRFS),
}
WITH_HOLES = ("/scsi0/1", "/scsi0/2", "/scsi0/3/@home")
LASTLOG_OFFSET = 336 << 30
# On FAT, fsync does not always write a file's long name.
MOUNT = {"ntfs": "ntfs-3g -o big_writes", "vfat": "busybox mount -t vfat -o dirsync"}
LARGE = random.Random(0).randbytes(MIB + 1) * 10


def steps(seed):
    """Yields (file, operation, offset or size, data). A None marks the last sync of the whole file system."""
    chance = random.Random(seed)

    def data(most):
        return chance.randbytes(chance.randint(1, most))

    yield "empty", "truncate", 0, b""
    yield "preallocated", "allocate", 2 * MIB, b""
    yield "preallocated", "write", 0, data(MIB // 4)
    yield "begins with a hole", "write", MIB + chance.randrange(5000), data(5000)
    for offset in range(0, 3 * MIB, 65536):  # XFS preallocates between these
        yield "comb", "write", offset, data(4096)
    yield "replaced", "write", 0, data(50_000)
    yield "appended", "write", 0, (first := data(50_000))
    yield None
    yield "replaced", "replace", 0, data(50_000)
    yield "appended", "write", len(first), data(50_000)
    yield "große Datei", "write", 0, data(50_000)
    for _ in range(12):
        operation = chance.choice(("write", "write", "allocate", "truncate"))
        yield f"random{chance.randrange(3)}", operation, chance.randrange(1, MIB // 2), data(20_000)


def expected(seed):
    files = {}
    for name, operation, offset, data in filter(None, steps(seed)):
        old = b"" if operation == "replace" else files.get(name, b"").ljust(offset, b"\0")
        written = old[:offset] + data + old[offset + len(data) :]
        files[name] = {"allocate": old, "truncate": old[:offset]}.get(operation, written)
    return files


def apply(name, operation, offset, data):
    file = os.open("new" if operation == "replace" else name, os.O_RDWR | os.O_CREAT, 0o644)
    if operation == "allocate":
        os.posix_fallocate(file, 0, offset)
    elif operation == "truncate":
        os.ftruncate(file, offset)
    else:
        assert os.pwrite(file, data, offset) == len(data)
    if operation == "replace":
        os.rename("new", name)
    for each in (file, os.open(".", os.O_RDONLY)):
        os.fsync(each)
        os.close(each)


def run(*commands):
    for command in commands:
        system.run(*command.split()).check_returncode()


def create(path, device, mkfs):
    os.makedirs(path)
    kind = mkfs.split()[0].removeprefix("mkfs.")
    run(f"{mkfs} {device}", f"{MOUNT.get(kind, f'busybox mount -t {kind}')} {device} {path}")
    if path.endswith("@home"):
        run(f"btrfs subvolume create {path}/@home", f"btrfs subvolume set-default {path}/@home")
        run(f"busybox mount --bind {path}/@home {path}")
        os.makedirs(f"{path}/usr/share")
        os.makedirs(f"{path}/etc")
        system.write(f"{path}/usr/share/zone", "UTC")
        os.symlink("/usr/share/zone", f"{path}/etc/localtime")
    os.chdir(path)


def create_special_volumes():
    create("/hibernated", "/dev/vda6", "mkfs.ntfs -qQ")
    apply("hiberfil.sys", "write", 0, b"HIBR".ljust(4096, b"\0"))
    # A group with the same names as the other, whose second disk is not backed up.
    run("lvm vgcreate -s 1m my-vg /dev/vdd /dev/vde", "lvm lvcreate -l 100%FREE -n striped my-vg /dev/vdd /dev/vde")
    create("/partial", "/dev/my-vg/striped", f"{EXT4} -O ^has_journal")
    for offset in range(0, len(LARGE), MIB):  # small writes are placed from the beginning of the disk
        apply("large", "write", offset, LARGE[offset : offset + MIB])
    os.chdir("/")
    run("busybox umount /partial", "lvm vgchange -an", "busybox rm /dev/vdd /dev/vde")


def main():
    system.boot()
    run("modprobe -a fuse dm-thin-pool btrfs")
    create_special_volumes()
    run("lvm vgcreate my-vg /dev/vdb /dev/vdc", "lvm lvcreate -i 2 -L 32m -n striped my-vg")
    run("lvm lvcreate -T -L 80m -V 128m -n thin my-vg/pool")
    remaining = {path: steps(path) for path in VOLUMES}
    for path, how in VOLUMES.items():
        create(path, *how)
        apply("deleted", "write", 0, LARGE[: 6 * MIB])  # must not show up in holes
        os.remove("deleted")
        os.mkdir("data")
        if path in WITH_HOLES:
            os.mkdir("log")
            apply("log/lastlog", "write", LASTLOG_OFFSET, b"login")
            os.link("log/lastlog", "log/link")
        os.sync()
        os.chdir("data")
        while step := next(remaining[path]):
            apply(*step)
    run("lvm lvcreate -s -n earlier my-vg/thin")
    os.sync()
    for path in reversed(VOLUMES):
        os.chdir(f"{path}/data")
        for step in remaining[path]:
            apply(*step)
    print(DONE, flush=True)
    run("busybox poweroff -nf")
