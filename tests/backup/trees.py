"""A directory with holes, hard links and odd names, and the comparison of a download with it."""

import io
import os
import random
import stat
import subprocess
import tarfile

MIB, GIB = 1 << 20, 1 << 30
LASTLOG_BYTES = 336 * GIB + 292
LONG = "ü" * 70


def write_sparse(path, size, offsets):
    with path.open("wb") as file:
        file.truncate(size)
        for offset in offsets:
            os.pwrite(file.fileno(), b"data at %d" % offset, offset)


def build(root):
    """Returns the directory `log` in `root`."""
    (log := root / "log").mkdir(parents=True)
    for name in ("a/deep", "empty", LONG, "read-only", "../log0"):
        (log / name).mkdir(parents=True)
    write_sparse(log / "lastlog", LASTLOG_BYTES, (0, LASTLOG_BYTES - 292))
    write_sparse(log / "only a hole", 9 * GIB, ())
    write_sparse(log / LONG / LONG, 20 * MIB + 1, range(70_000, 19 * MIB, 300_000))
    (log / "linked").write_bytes(random.Random(1).randbytes(MIB))
    for number in range(7):
        os.link(log / "linked", log / f"a/deep/link{number}")
    os.link(log / LONG / LONG, log / "read-only/sparse link")
    (root / "first").write_bytes(b"also outside")
    for name in ("outside", "a/outside"):
        os.link(root / "first", log / name)
    (log / "large").write_bytes(random.Random(2).randbytes(3 * MIB + 7))
    (log / os.fsdecode(b"caf\xe9\n" + b"x" * 120)).write_bytes(b"odd")
    (log / "nothing").touch(0o640)
    (log / "a/symlink").symlink_to(f"../{LONG}/{LONG}")
    os.mkfifo(log / "pipe")
    for number, path in enumerate([log, *sorted(log.rglob("*"))]):
        os.utime(path, (0, 1_700_000_000 + number), follow_symlinks=False)
    (log / "read-only").chmod(0o550)
    return log


def pack(root, archive):
    """As a container's backup is written."""
    options = ("--format=posix", "--sparse", "--xattrs", "--sort=name", "--numeric-owner", "--auto-compress")
    subprocess.run(["tar", "--create", *options, "--file", archive, "--directory", root, "."], check=True)


def content_of(path):
    """The size, and the blocks that are not zero."""
    blocks, size, offset = {}, path.stat().st_size, 0
    with path.open("rb", buffering=0) as file:
        while offset < size:
            try:
                offset = file.seek(offset, os.SEEK_DATA)
            except OSError:  # only a hole follows
                break
            if (data := file.read(4096)).strip(b"\0"):
                blocks[offset] = hash(data)
            offset += 4096
    return size, blocks


def facts_of(top):
    """By path: the mode, the time, the content, the space in MiB, and the first of its hard links."""
    facts, first_names = {}, {}
    for path in [top, *sorted(top.rglob("*"))]:
        found, name = path.lstat(), str(path.relative_to(top))
        if path.is_symlink():
            facts[name] = os.readlink(path)
            continue
        content = (content_of(path), found.st_blocks * 512 // MIB) if stat.S_ISREG(found.st_mode) else None
        facts[name] = (found.st_mode, int(found.st_mtime), content, first_names.setdefault(found.st_ino, name))
    return facts


def assert_extracts_to(data, original, scratch):
    """With GNU tar and with Python."""
    (by_tar := scratch / "by tar").mkdir(parents=True)
    ran = subprocess.run(["tar", "-xpf", "-", "-C", by_tar], input=data, capture_output=True, check=False)
    assert (ran.returncode, ran.stderr) == (0, b"")
    with tarfile.open(fileobj=io.BytesIO(data)) as tar:
        tar.extraction_filter = getattr(tarfile, "fully_trusted_filter", None)
        tar.extractall(by_python := scratch / "by python")
    for folder in (by_tar, by_python):
        assert os.listdir(folder) == [original.name]
        assert facts_of(folder / original.name) == facts_of(original)
