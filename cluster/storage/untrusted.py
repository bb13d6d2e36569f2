"""The one way to open a disk image that Quire did not create: check it, unpack it, and run QEMU's tools confined.

A guest's own volumes do not come here. The guest controls the content of a raw disk, so its format is never detected.
Blocking.
"""

from __future__ import annotations

import contextlib
import itertools
import json
import os
import socket
import stat
import subprocess
import tempfile
import threading
from collections.abc import Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass
from pathlib import Path
from typing import IO

from cluster.errors import InvalidInput, NotFound, QuireError, Unavailable
from cluster.process import blocking
from cluster.process.base import Result, TimedOut, require_program
from cluster.storage import compression, detection, names, progress, truncation
from cluster.storage.confinement import confined
from cluster.storage.detection import DESCRIPTOR, START_BYTES, Extent
from cluster.storage.headers import SECTOR, vdi_length
from cluster.storage.images import COPY_S, is_device, limited

SCRATCH = Path("/var/tmp")
_CORRUPT, _LEAKS = 2, 3  # exit statuses of qemu-img check; leaked clusters are harmless


@dataclass(frozen=True, slots=True)
class Image:
    """Open files, so that QEMU reads exactly what was checked. The first is the image, the others are its extents."""

    name: str
    format: str
    files: Sequence[IO[bytes]]
    window: tuple[int, int] | None = None  # the image's offset and size in an archive
    sparse_extents: Sequence[IO[bytes]] = ()

    def options(self) -> dict[str, object]:
        path = _path(self.files[0])
        file: dict[str, object] = {"driver": _file_driver(path), "filename": path}
        if self.window:
            file = {"driver": "raw", "offset": self.window[0], "size": self.window[1], "file": file}
        # QEMU 7.2 would cut most VHDs off at their CHS geometry, which is rounded down.
        size = {"force_size_calc": "current_size"} if self.format == "vpc" else {}
        return {"driver": self.format, "file": file, **size}


def command(*words: str, reads: Iterable[object] = (), writes: Iterable[object] = ()) -> list[str]:
    """The command line that runs a program with access to these files only. Raises Unavailable."""
    return confined([require_program(words[0]), *words[1:]], reads=reads, writes=writes)


def check(name: str, file: IO[bytes]) -> None:
    """Raises InvalidInput for a file that could never be imported. Only the beginning is decompressed."""
    if packed := detection.compression_of(_start(file)):
        with contextlib.closing(compression.unpacked(name, file, packed)) as chunks:
            start = next(chunks, b"")[:START_BYTES]
        is_vhd = names.without_compression(name).lower().endswith(".vhd")  # may have only a footer, which is not read
        detection.format_of(name, start, b"conectix" if is_vhd else b"")
    else:
        _format_of(name, file)


def check_standalone(path: Path, format: str) -> None:
    """For an image whose format is known. Raises InvalidInput."""
    with path.open("rb") as file:
        detection.check_standalone(path.name, format, _start(file))


def check_verbatim(image: Image) -> None:
    """For a qcow2 or VMDK file that root imports unconverted, with its snapshots. Raises InvalidInput."""
    (file,) = image.files
    detection.check_standalone(image.name, image.format, _start(file))
    whole = truncation.Region(file.fileno(), 0, os.fstat(file.fileno()).st_size)
    if (
        _qemu_img(image, "check", "-q").status not in (0, _LEAKS)
        or _is_truncated(image)
        or (image.format == "qcow2" and truncation.qcow2_lacks_snapshots(whole))
    ):
        raise InvalidInput(f"{image.name} is truncated or corrupt. Export it again.")


def copy(source: Path, target: Path, format: str, limit_kib_s: int = 0) -> None:
    """Convert an image into the existing file `target`. Raises InvalidInput, NotFound, Unavailable."""
    with _opened(source, target.parent) as image:
        _check_intact(image)
        convert(image, target, format, limit_kib_s)
    check_standalone(target, format)  # it was written by a process that had parsed the source


@contextlib.contextmanager
def served_file(source: Path) -> Iterator[str]:
    """As `served`, for an image of unknown format. Raises InvalidInput, NotFound, Unavailable."""
    outer = source.parent if source.parent.is_file() else source
    is_writable = outer.is_file() and os.access(outer.parent, os.W_OK)
    with _opened(source, outer.parent if is_writable else SCRATCH) as opened, _servable(opened) as image:
        _check_intact(opened)
        paths = [_path(file) for file in image.files]
        with served(image.options(), paths, [file.fileno() for file in image.files]) as name:
            yield name


@contextlib.contextmanager
def _servable(image: Image) -> Iterator[Image]:
    """`--blockdev` rejects the option for a VHD's size, but the backing file of an empty overlay may have it."""
    if image.format != "vpc":
        yield image
        return
    with tempfile.NamedTemporaryFile() as overlay:
        words = ("create", "-q", "-f", "qcow2", "-F", image.format, "-b", _qemu_name(image), "--")
        _check_succeeded(image, _run(image, words, Path(overlay.name)))
        yield Image(image.name, "qcow2", [overlay, *image.files])


@contextlib.contextmanager
def served(options: Mapping[str, object], reads: Iterable[object], descriptors: Sequence[int] = ()) -> Iterator[str]:
    """Yields a name under which qemu-img reads the image's content as a raw disk.

    For targets that the sandbox cannot reach: only a confined server parses the image. Raises Unavailable."""
    with (
        tempfile.TemporaryDirectory() as folder,
        tempfile.TemporaryFile() as errors,
        socket.socket(socket.AF_UNIX) as listener,
    ):
        listener.bind(address := f"{folder}/nbd")
        listener.listen()
        words = (
            *("--blockdev", json.dumps({**options, "node-name": "disk", "read-only": True})),
            *("--nbd-server", f"addr.type=fd,addr.str={listener.fileno()}"),
            *("--export", "type=nbd,id=disk,node-name=disk"),
        )
        with subprocess.Popen(
            command("qemu-storage-daemon", *words, reads=reads),
            pass_fds=[listener.fileno(), *descriptors],
            stdin=subprocess.DEVNULL,
            stdout=subprocess.DEVNULL,
            stderr=errors,
        ) as server:
            listener.close()  # if the server fails, its client must not wait
            try:
                yield f"nbd+unix:///disk?socket={address}"
            except QuireError:
                if reason := os.pread(errors.fileno(), 500, 0).decode(errors="replace").strip():
                    raise Unavailable(f"Cannot read the image: {reason.rpartition('}: ')[2]}") from None
                raise
            finally:
                server.kill()


def _file_driver(path: str) -> str:
    return "host_device" if is_device(path) else "file"


def _check_intact(image: Image) -> None:
    if image.format == "qcow2" and _qemu_img(image, "check", "-q").status == _CORRUPT:
        raise InvalidInput(
            f"{image.name} is truncated or corrupt. Copy it again, or repair it with qemu-img check -r all."
        )
    if _is_truncated(image):
        raise InvalidInput(f"{image.name} is truncated or corrupt. Copy or export it again.")


def _is_truncated(image: Image) -> bool:
    """QEMU reads the missing part of most formats as zeros. It rejects a truncated VHD or VHDX itself."""
    first, *sparse = (
        truncation.Region(file.fileno(), *(image.window or (0, os.lseek(file.fileno(), 0, os.SEEK_END))))
        for file in (image.files[0], *image.sparse_extents)
    )
    if image.format == "vdi":
        return first.length < vdi_length(first.read(0, SECTOR))
    if image.format == "qcow2":
        return truncation.qcow2_lacks_data(first)
    if image.format != "vmdk":
        return False
    lacks_data = any(map(truncation.vmdk_lacks_data, (first, *sparse)))
    return lacks_data or "points after EOF" in _qemu_img(image, "check", "-q").stderr


def convert(image: Image, target: Path, format: str, limit_kib_s: int = 0) -> None:
    _check_succeeded(image, _qemu_img(image, "convert", "-p", *limited(limit_kib_s), "-O", format, target=target))


def _check_succeeded(image: Image, result: Result) -> None:
    if result.status:
        reason = result.stderr[-500:].replace(_qemu_name(image), image.name).removeprefix("qemu-img: ")
        raise Unavailable(f"Cannot import {image.name}: {reason or 'qemu-img failed.'}")


def _qemu_img(image: Image, *words: str, target: Path | None = None) -> Result:
    return _run(image, (*words, "-f", image.format, "--", _qemu_name(image)), target)


def _run(image: Image, words: Sequence[str], target: Path | None) -> Result:
    reads, writes = [_path(file) for file in image.files], [str(target)] if target else []
    try:
        with progress.from_output() as output:
            return blocking.run(
                *command("qemu-img", *words, *writes, reads=reads, writes=writes),
                timeout_s=COPY_S,
                pass_fds=[file.fileno() for file in image.files],
                stdout=output,
            )
    except TimedOut:
        raise Unavailable(f"Importing {image.name} took more than {COPY_S:g} s.") from None


@contextlib.contextmanager
def _opened(source: Path, scratch: Path) -> Iterator[Image]:
    """Temporary files in `scratch` have no name, so they disappear even if this process is killed."""
    if source.parent.is_file():
        with _opened_member(source, scratch) as image:
            yield image
    else:
        with _open(source) as file, _opened_file(source, file, scratch) as image:
            yield image


@contextlib.contextmanager
def _opened_member(source: Path, scratch: Path) -> Iterator[Image]:
    """A disk in an OVA is read in place, unless it is compressed or split. Its checksum is verified meanwhile."""
    from concurrent.futures import ThreadPoolExecutor  # the worker starts often, and rarely needs these

    from cluster.storage.ova import Ova

    with _open(source.parent) as file, ThreadPoolExecutor(1) as thread, contextlib.ExitStack() as stack:
        archive, canceled = Ova(source.parent.name, file), threading.Event()
        first, *more = archive.parts(source.name)
        if detection.is_descriptor(start := archive.start(first, START_BYTES)):
            raise InvalidInput(f"{source.name} refers to another file. Extract the OVA with tar, and import its .ovf.")
        verified = thread.submit(archive.verify, source.name, canceled)
        stack.callback(canceled.set)
        if more or detection.compression_of(start):
            copy = stack.enter_context(tempfile.TemporaryFile(dir=scratch))
            compression.write_sparse(source.name, archive.content([first, *more]), copy)
            yield stack.enter_context(_opened_file(source, copy, scratch))
        else:
            format = detection.format_of(
                source.name, start, os.pread(file.fileno(), SECTOR, first.offset + first.size - SECTOR)
            )
            yield Image(source.name, format, [file], (first.offset, first.size + -first.size % SECTOR))
        verified.result()


@contextlib.contextmanager
def _opened_file(source: Path, file: IO[bytes], scratch: Path) -> Iterator[Image]:
    name = source.name
    with contextlib.ExitStack() as stack:
        if packed := detection.compression_of(_start(file)):
            with contextlib.closing(compression.unpacked(name, file, packed)) as chunks:
                first = next(chunks, b"")
                detection.refuse_non_image(name, first)
                file = stack.enter_context(tempfile.TemporaryFile(dir=scratch))
                compression.write_sparse(name, itertools.chain([first], chunks), file)
        format = _format_of(name, file)
        if format != DESCRIPTOR:
            yield Image(name, format, [file])
            return
        extents = detection.extents_of(name, _start(file))
        files = [stack.enter_context(_open_extent(source, extent)) for extent in extents]
        descriptor = stack.enter_context(tempfile.TemporaryFile(dir=scratch))
        descriptor.write(_descriptor(extents, files).encode())
        descriptor.flush()
        sparse = [each for extent, each in zip(extents, files, strict=True) if extent.is_sparse]
        yield Image(name, "vmdk", [descriptor, *files], sparse_extents=sparse)


def _open(path: Path) -> IO[bytes]:
    try:
        mode = path.stat().st_mode
    except FileNotFoundError:
        raise NotFound(f"{path} does not exist.") from None
    if not stat.S_ISREG(mode) and not stat.S_ISBLK(mode):
        raise InvalidInput(f"{path} is neither a file nor a block device.")
    return path.open("rb")


@contextlib.contextmanager
def _open_extent(descriptor: Path, extent: Extent) -> Iterator[IO[bytes]]:
    """An uploaded extent may have been renamed."""
    candidates = (descriptor.with_name(each) for each in (extent.file, names.safe_name(extent.file)))
    path = next((each for each in candidates if each.is_file() and not each.is_symlink()), None)
    if path is None:
        raise NotFound(f"{descriptor.name} needs the file {extent.file} in the same directory. Copy or upload it too.")
    with open(os.open(path, os.O_RDONLY | os.O_NOFOLLOW), "rb") as file:
        if extent.is_sparse:
            detection.check_standalone(extent.file, "vmdk", _start(file))
        elif file.seek(0, os.SEEK_END) < (extent.offset + extent.sectors) * SECTOR:
            raise InvalidInput(f"{extent.file} is shorter than {descriptor.name} states. Copy or upload it again.")
        yield file


def _descriptor(extents: Sequence[Extent], files: Sequence[IO[bytes]]) -> str:
    """QEMU gets a descriptor of our own, so it cannot read the original differently than we did."""
    lines = ["# Disk DescriptorFile", "version=1", "CID=fffffffe", "parentCID=ffffffff", 'createType="monolithicFlat"']
    for extent, file in zip(extents, files, strict=True):
        place = f'SPARSE "{_path(file)}"' if extent.is_sparse else f'FLAT "{_path(file)}" {extent.offset}'
        lines.append(f"RW {extent.sectors} {place}")
    return "\n".join(lines) + "\n"


def _format_of(name: str, file: IO[bytes]) -> str:
    size = os.lseek(file.fileno(), 0, os.SEEK_END)
    return detection.format_of(name, _start(file), os.pread(file.fileno(), SECTOR, max(size - SECTOR, 0)))


def _qemu_name(image: Image) -> str:
    return f"json:{json.dumps(image.options())}" if image.window or image.format == "vpc" else _path(image.files[0])


def _start(file: IO[bytes]) -> bytes:
    return os.pread(file.fileno(), START_BYTES, 0)


def _path(file: IO[bytes]) -> str:
    return f"/proc/self/fd/{file.fileno()}"
