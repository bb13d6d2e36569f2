"""A client of the Network Block Device protocol, by libnbd: how QEMU shows a disk as its guest sees it."""

from __future__ import annotations

import ctypes
from collections.abc import Iterator, Sequence
from ctypes import POINTER, c_char_p, c_int, c_int64, c_size_t, c_uint32, c_uint64, c_void_p
from functools import cache
from typing import Any

from cluster.errors import Unavailable
from cluster.message import Message

LIBRARY = "libnbd.so.0"
ALLOCATION, READS_AS_ZEROS = "base:allocation", 2
DIRTY = 1
STATUS_BYTES_MAX = 1 << 30

_Hear = ctypes.CFUNCTYPE(c_int, c_void_p, c_char_p, c_uint64, POINTER(c_uint32), c_size_t, POINTER(c_int))


class _ExtentCallback(ctypes.Structure):
    _fields_ = (("callback", _Hear), ("user_data", c_void_p), ("free", c_void_p))


# As in libnbd.h: what each returns, and what it takes after the handle.
_FUNCTIONS: dict[str, tuple[Any, ...]] = {
    "close": (None,),
    "set_export_name": (c_int, c_char_p),
    "add_meta_context": (c_int, c_char_p),
    "connect_unix": (c_int, c_char_p),
    "connect_systemd_socket_activation": (c_int, POINTER(c_char_p)),
    "get_size": (c_int64,),
    "pread": (c_int, c_char_p, c_size_t, c_uint64, c_uint32),
    "pwrite": (c_int, c_char_p, c_size_t, c_uint64, c_uint32),
    "zero": (c_int, c_uint64, c_uint64, c_uint32),
    "flush": (c_int, c_uint32),
    "shutdown": (c_int, c_uint32),
    "block_status": (c_int, c_uint64, c_uint64, _ExtentCallback, c_uint32),
}


@cache
def _library() -> ctypes.CDLL:
    try:
        library = ctypes.CDLL(LIBRARY)
    except OSError:
        raise Unavailable(Message("This operation requires the package libnbd0.")) from None
    library.nbd_create.restype, library.nbd_get_error.restype = c_void_p, c_char_p
    for name, (result, *given) in _FUNCTIONS.items():
        function = getattr(library, f"nbd_{name}")
        function.restype, function.argtypes = result, [c_void_p, *given]
    return library


class Export:
    """At a Unix socket under a name, or of a server that `command` starts and that ends with `close`. `context` is what
    `extents` tells of. Every call raises Unavailable."""

    def __init__(
        self, *, socket: str = "", name: str = "", command: Sequence[str] = (), context: str = ALLOCATION
    ) -> None:
        self._handle, self._context = _library().nbd_create(), context.encode()
        try:
            self._call("set_export_name", name.encode())
            self._call("add_meta_context", self._context)
            if command:
                words = (c_char_p * (len(command) + 1))(*(word.encode() for word in command), None)
                self._call("connect_systemd_socket_activation", words)
            else:
                self._call("connect_unix", socket.encode())
            self.size = self._call("get_size")
        except Unavailable:
            self.close()
            raise

    def read(self, offset: int, length: int) -> bytes:
        buffer = ctypes.create_string_buffer(length)
        self._call("pread", buffer, length, offset, 0)
        return buffer.raw

    def write(self, offset: int, data: bytes) -> None:
        self._call("pwrite", data, len(data), offset, 0)

    def zero(self, offset: int, length: int) -> None:
        self._call("zero", length, offset, 0)

    def flush(self) -> None:
        self._call("flush", 0)

    def extents(self) -> Iterator[tuple[int, int, int]]:
        """(start, end, state) of all of the disk, in order."""
        heard: list[int] = []

        def hear(_data: object, context: bytes, _offset: int, entries: Any, count: int, _error: object) -> int:
            if context == self._context:
                heard[:] = entries[:count]
            return 0

        offset, callback = 0, _ExtentCallback(_Hear(hear), None, None)
        while offset < self.size:
            heard.clear()
            self._call("block_status", min(STATUS_BYTES_MAX, self.size - offset), offset, callback, 0)
            if not heard:
                raise Unavailable(f"QEMU does not provide {self._context.decode()} for the disk.")
            for length, state in zip(heard[::2], heard[1::2], strict=True):
                yield offset, min(offset + length, self.size), state
                offset += length

    def close(self) -> None:
        _library().nbd_shutdown(self._handle, 0)
        _library().nbd_close(self._handle)

    def _call(self, name: str, *given: object) -> int:
        result: int = getattr(_library(), f"nbd_{name}")(self._handle, *given)
        if result < 0:
            raise Unavailable(f"Cannot access the disk: {_library().nbd_get_error().decode(errors='replace')}.")
        return result
