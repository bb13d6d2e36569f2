"""Assembles the file restore VM's root file system from the host's programs and kernel modules.

No configuration of the host is included: whoever controls the backup may gain control of the VM.
"""

from __future__ import annotations

import os
import re
import shlex
import shutil
import stat
import sys
from collections.abc import Iterable
from pathlib import Path, PurePosixPath
from typing import IO

from cluster.backup.restore_vm.guest.mounts import FILE_SYSTEMS
from cluster.backup.restore_vm.kernels import Kernel
from cluster.errors import Unavailable
from cluster.message import Message
from cluster.process import blocking
from cluster.process.base import SYSTEM_PATH
from cluster.process.blocking import output

SOURCES = Path(__file__).resolve().parents[3]
PYTHON = os.path.realpath(sys.executable)
REQUIRED = {"busybox": "busybox", "modprobe": "kmod", "blkid": "util-linux"}  # and their packages
OPTIONAL = ("lvm", "ntfs-3g", "ntfs-3g.probe")
MODULES = """
    virtio_pci virtio_blk virtio_console fuse nls_ascii nls_cp437 nls_iso8859-1 nls_utf8 utf8data quota_v2
    crc32 crc32c xxhash64 blake2b-256 dm-mod dm-thin-pool dm-snapshot dm-mirror dm-raid raid0 raid1 raid10
    dm-cache dm-cache-smq dm-writecache md-linear
"""
LDD_S = 120.0
_INIT = f"""#!/sbin/busybox sh
export PATH=/sbin
/sbin/busybox mount -t devtmpfs devtmpfs /dev
exec {shlex.quote(PYTHON)} -ISB -X utf8 /main.py
"""
_LIST_IMPORTS = """
for module in list(sys.modules.values()):
    spec = getattr(module, "__spec__", None)
    print(getattr(module, "__file__", ""), getattr(spec, "cached", ""), sep="\\n")
"""


def program(name: str, package: str) -> str:
    if found := shutil.which(name, path=SYSTEM_PATH):
        return found
    raise Unavailable(Message("File restore needs the package {package} on this node.", package=package))


def write(target: IO[bytes], kernel: Kernel, module: str, optional: Iterable[str]) -> None:
    """The VM runs `main` of the Python module. It gets those of the `optional` programs that are installed."""
    programs = {name: program(name, package) for name, package in REQUIRED.items()}
    programs |= {name: found for name in optional if (found := shutil.which(name, path=SYSTEM_PATH))}
    start = f"import sys\nsys.path.append({str(SOURCES)!r})\nfrom {module} import main\n"
    listed = output(PYTHON, "-ISBc", start + _LIST_IMPORTS).decode().splitlines()
    imported = [each for each in listed if os.path.isabs(each) and os.path.exists(each)]
    libraries = _libraries([PYTHON, *programs.values(), *(each for each in imported if each.endswith(".so"))])
    modules = kernel.module_files(programs["modprobe"], [*MODULES.split(), *(f"fs-{each}" for each in FILE_SYSTEMS)])

    files = {each: Path(each) for each in (PYTHON, *imported, *libraries)}
    files |= {f"/sbin/{name}": Path(path) for name, path in programs.items()}
    files |= {f"/{each.relative_to(kernel.root)}": each for each in modules}
    for folder in sorted({parent for each in files for parent in PurePosixPath(each).parents[:-1]}):
        _add(target, str(folder), stat.S_IFDIR)
    for name, source in files.items():
        _add(target, name, stat.S_IFREG, source.read_bytes(), int(source.stat().st_mtime))  # Python checks the time
    _add(target, "/main.py", stat.S_IFREG, f"{start}main()\n".encode())
    _add(target, "/init", stat.S_IFREG, _INIT.encode())
    _add(target, "TRAILER!!!", 0)
    target.flush()


def _libraries(binaries: list[str]) -> set[str]:
    """ldd fails for a static program, but still lists the others."""
    listed = blocking.run("ldd", *binaries, timeout_s=LDD_S).text
    return set(re.findall(r"(/\S+) \(0x", listed))


def _add(target: IO[bytes], path: str, kind: int, data: bytes = b"", mtime: int = 0) -> None:
    """Writes an entry in cpio's newc format."""
    name = os.fsencode(path.lstrip("/")) + b"\0"
    fields = (0, kind | 0o755, 0, 0, 1, mtime, len(data), 0, 0, 0, 0, len(name), 0)
    for part in (b"070701" + b"%08x" * len(fields) % fields + name, data):
        target.write(part)
        target.write(bytes(-len(part) % 4))
