"""Decompress untrusted files in the sandbox, and write large files sparsely within the free space. Blocking."""

from __future__ import annotations

import contextlib
import fcntl
import os
import subprocess
import tempfile
from collections.abc import Generator, Iterable, Iterator
from typing import IO

from cluster.errors import InvalidInput, Unavailable
from cluster.message import Message
from cluster.process.base import require_program
from cluster.storage.confinement import confined

UNPACKED_BYTES_MAX = 4 << 40
RESERVE_BYTES = 256 << 20  # guests stop when their storage is full
CHUNK_BYTES, HOLE_BYTES = 4 << 20, 64 << 10
_HOLE = bytes(HOLE_BYTES)
_PROGRAMS = {
    "xz": ("xz", "--threads=0", "--memlimit-decompress=2GiB"),
    "gz": ("gzip",),
    "zst": ("zstd", "--memory=2048MB"),
    "bz2": ("bzip2",),
    "lzo": ("lzop",),
}
_GZIP_WARNING = 2  # OpenWrt appends a signature to its images, which gzip reports as trailing garbage
COMPRESSIONS = ("xz", "gz", "zst", "bz2")  # of images; only backups use lzo
_PIPE_BYTES = 1 << 20


def unpacked(name: str, source: IO[bytes], compression: str) -> Generator[bytes]:
    """The decompressed content of the whole file, in chunks. Raises InvalidInput, Unavailable."""
    size = 0
    with unpacking(name, source, compression) as stream:
        while chunk := stream.read(CHUNK_BYTES):
            if (size := size + len(chunk)) > UNPACKED_BYTES_MAX:
                raise InvalidInput(f"{name} decompresses to more than {UNPACKED_BYTES_MAX >> 40} TiB.")
            yield chunk


@contextlib.contextmanager
def unpacking(name: str, source: IO[bytes], compression: str, *, whole: bool = True) -> Iterator[IO[bytes]]:
    """Yields the decompressed stream. With `whole`, read it to its end, after which its checksum is verified."""
    tool, *options = _PROGRAMS[compression]
    command = confined([require_program(tool), "-d", "-c", *options])
    os.lseek(source.fileno(), 0, os.SEEK_SET)
    with (
        tempfile.TemporaryFile() as errors,
        subprocess.Popen(command, stdin=source, stdout=subprocess.PIPE, stderr=errors) as process,
    ):
        assert process.stdout is not None
        with contextlib.suppress(PermissionError):  # above the system's limit
            fcntl.fcntl(process.stdout, fcntl.F_SETPIPE_SZ, _PIPE_BYTES)
        try:
            yield process.stdout
        except BaseException as error:
            process.kill()
            if isinstance(error, InvalidInput) and (reason := _reason(errors)):  # why the stream ended early
                raise InvalidInput(f"{error.message} ({reason})") from None
            raise
        if not whole:
            process.kill()
        elif process.wait() not in (0, _GZIP_WARNING if tool == "gzip" else 0):
            raise InvalidInput(f"Cannot decompress {name}: {_reason(errors)}")


def _reason(errors: IO[bytes]) -> str:
    return " ".join(os.pread(errors.fileno(), 500, 0).decode(errors="replace").split())


def write_sparse(name: str, chunks: Iterable[bytes], target: IO[bytes]) -> None:
    """Fill an empty file, leaving holes for zeros. Raises Unavailable before the file system is full."""
    for chunk in chunks:
        space = os.fstatvfs(target.fileno())
        reserve = min(RESERVE_BYTES, space.f_blocks * space.f_frsize // 20)
        if space.f_blocks and space.f_bavail * space.f_frsize < reserve + len(chunk):
            raise Unavailable(Message("The storage has too little free space for {name}.", name=name))
        for offset in range(0, len(chunk), HOLE_BYTES):
            block = chunk[offset : offset + HOLE_BYTES]
            if block == _HOLE:
                target.seek(HOLE_BYTES, os.SEEK_CUR)
            else:
                target.write(block)
    target.truncate()
    target.flush()
