"""Reads and durably replaces the host's network files."""

from __future__ import annotations

import os
import shutil
from collections.abc import Iterable, Mapping
from pathlib import Path

import msgspec

from cluster.errors import Unavailable
from cluster.message import Message


class Content(msgspec.Struct, frozen=True):
    data: bytes
    mode: int


Contents = dict[str, Content | None]  # by path; None: the file does not exist


def read(paths: Iterable[str]) -> Contents:
    return {path: _read(Path(path)) for path in paths}


def planned(files: Mapping[Path, bytes | None]) -> tuple[Contents, Contents]:
    """The present and the new contents of the files that change. Raises Unavailable if one cannot be written."""
    old, new = Contents(), Contents()
    for path, data in files.items():
        present = _read(path)
        if data == (present and present.data):
            continue
        folder = next(each for each in path.resolve().parents if each.is_dir())
        if not os.access(folder, os.W_OK):
            raise Unavailable(Message("{path} cannot be written: {reason}", path=path, reason="Read-only file system"))
        mode = present.mode if present else 0o644
        mode = 0o600 if path.is_relative_to("/etc/NetworkManager") else mode  # it ignores other profiles
        old[str(path)], new[str(path)] = present, None if data is None else Content(data, mode)
    return old, new


def write(contents: Contents) -> None:
    """Raises Unavailable. New files come first, so that a crash leaves too much configuration, not too little."""
    for path, content in sorted(contents.items(), key=lambda each: each[1] is None):
        try:
            if _read(Path(path)) != content:
                _write(Path(path), content)
        except OSError as error:
            raise Unavailable(Message("{path} cannot be written: {reason}", path=path, reason=error.strerror)) from None


def keep_copies(contents: Contents, folder: Path) -> None:
    """For the administrator. A copy beside the original would be loaded too."""
    shutil.rmtree(folder, ignore_errors=True)
    write({f"{folder}{path}": Content(each.data, 0o600) for path, each in contents.items() if each is not None})


def _read(path: Path) -> Content | None:
    try:
        return Content(path.read_bytes(), path.stat().st_mode & 0o777)
    except FileNotFoundError:
        return None
    except OSError as error:
        raise Unavailable(Message("{path} cannot be read: {reason}", path=path, reason=error.strerror)) from None


def _write(path: Path, content: Content | None) -> None:
    if content is None:
        path.unlink()
    else:
        path = path.resolve()
        for folder in (each for each in reversed(path.parents) if not each.exists()):
            folder.mkdir()
            folder.chmod(0o755)
            _sync(folder.parent)
        temporary = path.with_name(f".{path.name}.quire")  # no manager loads a hidden file
        with os.fdopen(os.open(temporary, os.O_WRONLY | os.O_CREAT | os.O_TRUNC, 0o600), "wb") as file:
            file.write(content.data)
            file.flush()
            if path.exists():
                os.fchown(file.fileno(), path.stat().st_uid, path.stat().st_gid)
            os.fchmod(file.fileno(), content.mode)
            os.fsync(file.fileno())
        temporary.replace(path)
    _sync(path.parent)


def _sync(folder: Path) -> None:
    descriptor = os.open(folder, os.O_RDONLY | os.O_DIRECTORY)
    try:
        os.fsync(descriptor)
    finally:
        os.close(descriptor)
