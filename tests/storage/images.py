"""Disk images and appliances, valid and malformed."""

import io
import random
import struct
import subprocess
import tarfile
from pathlib import Path

from lab.appliances import OVF


def repack(ova, files, ovf=OVF):
    """A text is the target of a link."""
    with tarfile.open(ova, "w") as archive:
        for name, content in {"web.ovf": ovf.encode(), **files}.items():
            entry = tarfile.TarInfo(name)
            if isinstance(content, str):
                entry.type, entry.linkname, content = tarfile.SYMTYPE, content, b""
            entry.size = len(content)
            archive.addfile(entry, io.BytesIO(content))


MIB = 1 << 20
DISK = random.Random(0).randbytes(70_000).ljust(4 * MIB - 4, b"\0") + b"last"
SECRET = b"the host's secret".ljust(MIB, b".")
COMPRESSORS = {"xz": "xz", "gz": "gzip", "zst": "zstd", "bz2": "bzip2"}


def qemu_img(*words):
    subprocess.run(["qemu-img", *map(str, words)], check=True, capture_output=True, timeout=60)


def image(path, format, *options):
    path.parent.mkdir(parents=True, exist_ok=True)
    raw = path.with_name("original")
    raw.write_bytes(DISK)
    qemu_img("convert", "-f", "raw", "-O", format, *(f"-o{each}" for each in options), raw, path)
    raw.unlink()
    return path


def compressed(path, ending):
    packed = path.with_name(f"{path.name}.{ending}")
    packed.write_bytes(subprocess.run([COMPRESSORS[ending], "-1c", path], check=True, capture_output=True).stdout)
    path.unlink()
    return packed


def imported(volumes, source):
    return Path(volumes.look(volumes.copy(100, str(source), "", "raw"))[1])


def descriptor(extent):
    return f'# Disk DescriptorFile\nversion=1\nCID=1\nparentCID=ffffffff\ncreateType="vmfs"\n\n{extent}\n'.encode()


def sparse_vmdk_with_flat_extent(path, secret):
    header = struct.pack("<4sIIQQQQ", b"KDMV", 1, 3, 0, 128, 1, 20)
    path.write_bytes(header.ljust(512, b"\0") + descriptor(f'RW 2048 FLAT "{secret}" 0').ljust(10240, b"\0"))
    return "vmdk"


def qcow2_with_data_file(path, secret):
    qemu_img("create", "-f", "qcow2", "-o", f"data_file={secret},data_file_raw=on", path, MIB)
    secret.write_bytes(SECRET)
    return "qcow2"
