"""Lists the files in the installer image without booting it."""

import tempfile
from pathlib import Path

from tests.hosts.package import run

CPIO_MAGIC, CPIO_HEADER_BYTES = b"070701", 110


def listed(image):
    """The paths in the system and in its initramfs, without a leading slash."""
    with tempfile.TemporaryDirectory(dir="/var/tmp") as folder:
        for name in ("system.squashfs", "initrd.img"):
            run(
                "xorriso",
                "-osirrox",
                "on",
                "-indev",
                f"stdio:{image}",
                "-extract",
                f"/quire/{name}",
                f"{folder}/{name}",
            )
        system = run("unsquashfs", "-ls", f"{folder}/system.squashfs").decode().splitlines()
        initramfs = set(initramfs_paths(Path(folder, "initrd.img").read_bytes()))
    return {each.removeprefix("squashfs-root/") for each in system}, initramfs


def initramfs_paths(data):
    """Uncompressed archives with microcode and modules come first, and then one that zstd compressed."""
    offset = 0
    while offset < len(data):
        if data.startswith(CPIO_MAGIC, offset):
            size, name_bytes = (int(data[offset + each : offset + each + 8], 16) for each in (54, 94))
            offset += CPIO_HEADER_BYTES
            yield data[offset : offset + name_bytes - 1].decode().removeprefix("./")
            offset = aligned(aligned(offset + name_bytes) + size)
        elif data[offset] == 0:
            offset += 1
        else:
            data, offset = run("zstd", "--decompress", input=data[offset:]), 0


def aligned(offset):
    return offset + -offset % 4
