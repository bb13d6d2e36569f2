"""Store an ISO image, container template or image to import that came from outside the node. Blocking.

The file is written under a hidden name, checked, synced, and only then given its name.
"""

from __future__ import annotations

import contextlib
import filecmp
import hashlib
import os
import secrets
import time
from collections.abc import Iterator
from pathlib import Path
from typing import IO

from cluster.errors import InvalidInput
from cluster.storage import compression, detection, durable, names, untrusted

FILE_MODE = 0o644
ALGORITHMS = ("md5", "sha1", "sha224", "sha256", "sha384", "sha512")
ABANDONED_S = 86400.0


@contextlib.contextmanager
def partial_file(folder: Path) -> Iterator[Path]:
    """A hidden name, which is deleted afterwards."""
    durable.make_directory(folder)
    for abandoned in folder.glob(".*.part"):
        with contextlib.suppress(FileNotFoundError):
            if abandoned.stat().st_mtime < time.time() - ABANDONED_S:
                abandoned.unlink()
    path = folder / f".{secrets.token_hex(8)}.part"
    try:
        yield path
    finally:
        path.unlink(missing_ok=True)


def receive(source: str, partial: Path, start: int, size: int, checksum: str, algorithm: str) -> None:
    """Copy `size` bytes from `start` on; -1 copies the rest. Raises InvalidInput, Unavailable."""
    digest = hashlib.new(algorithm) if checksum else None

    def chunks(file: IO[bytes], left: int) -> Iterator[bytes]:
        file.seek(start)
        while left and (chunk := file.read(min(left, compression.CHUNK_BYTES))):
            left -= len(chunk)
            if digest is not None:
                digest.update(chunk)
            yield chunk

    with open(os.open(source, os.O_RDONLY | os.O_NOFOLLOW), "rb") as old, partial.open("xb") as new:
        compression.write_sparse("the file", chunks(old, size if size >= 0 else os.fstat(old.fileno()).st_size), new)
    if digest is not None and digest.hexdigest() != checksum.lower():
        raise InvalidInput(f"checksum mismatch: got '{digest.hexdigest()}' != expect '{checksum.lower()}'")


def prepare(partial: Path, content: str, name: str, *, unpack: bool) -> None:
    """Decompress the file where its stored name promises plain content, and check an image to import.

    An OVA, OVF or VMX file is checked when it is imported. Raises InvalidInput, Unavailable.
    """
    is_named_compressed = names.without_compression(name) != name
    is_image = content == "import" and not names.is_appliance(name)
    with partial.open("rb") as file:
        kind = detection.compression_of(file.read(detection.START_BYTES))
        unpack = unpack or (content == "iso" and is_named_compressed)
        if unpack and not kind:
            raise InvalidInput(f"Cannot decompress {name}: it is not compressed with xz, gzip, zstd or bzip2.")
        if unpack or (kind and is_image and not is_named_compressed):
            with partial_file(partial.parent) as plain:
                with plain.open("xb") as new, contextlib.closing(compression.unpacked(name, file, kind)) as chunks:
                    compression.write_sparse(name, chunks, new)
                plain.replace(partial)
    if is_image:
        with partial.open("rb") as file:
            untrusted.check(name, file)


def named_by_format(partial: Path, content: str, file: str) -> str:
    """Cloud images are called .img whatever their format is."""
    with partial.open("rb") as image:
        is_qcow2 = image.read(4) == b"QFI\xfb"
    return names.stored_names(content, file)[0 if is_qcow2 else -1]


def publish(partial: Path, target: Path, existing: str) -> Path:
    """`existing` as in `Volumes.take`. Raises FileExistsError."""
    partial.chmod(FILE_MODE)
    if existing == "replace":
        durable.replace(partial, target)
        return target
    durable.flush(partial)
    for candidate in map(target.with_name, names.namesakes(target.name)) if existing == "rename" else [target]:
        try:
            durable.rename(partial, candidate)
        except FileExistsError:
            if not filecmp.cmp(partial, candidate, shallow=False):
                continue
        return candidate
    raise FileExistsError(target)
