"""The fast path for OPEN and RELEASE, the only requests that reading a cached file causes.

The replies equal those of `calls.py`, which handles every other case.
"""

from __future__ import annotations

import threading
from struct import Struct

from cluster.store.mount import protocol
from cluster.store.mount.file_operations import OPEN_TO_READ, WRITING
from cluster.store.mount.view import View

# Opcode, unique and node of the header; then the flags of an open and its padding, or both halves of a handle.
REQUEST = Struct("=4xIQQ16xII")
REPLY = protocol.OUT_HEADER
OPENED = protocol.OPEN_OUT.pack(*OPEN_TO_READ, 0)
OPENED_BYTES = REPLY.size + len(OPENED)


def fast_reply(received: memoryview, view: View, lock: threading.Lock) -> bytes | None:
    """The reply with its header, or None if the request needs the general path."""
    if len(received) < REQUEST.size:
        return None
    opcode, unique, node, first, second = REQUEST.unpack_from(received)
    if opcode == protocol.RELEASE:
        return None if first or second else REPLY.pack(REPLY.size, 0, unique)  # read-only opens have handle 0
    if opcode == protocol.OPEN and not first & WRITING:
        with lock:
            if view.is_plain_file(node):
                return REPLY.pack(OPENED_BYTES, 0, unique) + OPENED
    return None
