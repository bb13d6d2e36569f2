"""Namespaces for `worker.py`: mounts that nobody else sees, and work done as a container's own root."""

from __future__ import annotations

import ctypes
import json
import os
import socket
from collections.abc import Callable
from pathlib import Path
from typing import Any

from cluster import message_table
from cluster.errors import QuireError, TaskFailed
from cluster.guests.id_maps import IdRange
from cluster.storage.file_systems import run

CLONE_NEWNS, CLONE_NEWUSER = 0x20000, 0x10000000


def own_mounts() -> None:
    """What is mounted from now on goes with the last process that was started from this one."""
    _unshare(CLONE_NEWNS)
    run("mount", "--make-rslave", "/")


def as_its_root(ranges: list[IdRange], work: Callable[[], Any], root: Path | None = None) -> Any:
    """In a process that has no more rights than the container, and with `root` sees nothing else: its files and
    links are a stranger's. → what `work` returns, as JSON carries it."""
    near, far = socket.socketpair()
    if not (child := os.fork()):
        try:
            near.close()
            far.sendall(json.dumps(_outcome(ranges, work, root, far)).encode())
        finally:
            os._exit(0)
    far.close()
    with near, near.makefile("rb") as answer:
        near.recv(1)
        for kind in "ug" if ranges else ():
            lines = (f"{each.inside} {each.outside} {each.length}\n" for each in ranges if each.kind == kind)
            Path(f"/proc/{child}/{kind}id_map").write_text("".join(lines))
        near.sendall(b".")
        response = json.loads(answer.read() or '{"error": "The helper process in the container was interrupted."}')
    os.waitpid(child, 0)
    if "error" in response:
        raise TaskFailed(message_table.restore(response)["error"])
    return response["answer"]


def _outcome(ranges: list[IdRange], work: Callable[[], Any], root: Path | None, parent: socket.socket) -> Any:
    try:
        if ranges:
            _unshare(CLONE_NEWUSER)
        parent.sendall(b".")
        parent.recv(1)
        if root is not None:
            os.chroot(root)
            os.chdir("/")
        os.setgroups([])
        os.setresgid(0, 0, 0)
        os.setresuid(0, 0, 0)
        return {"answer": work()}
    except QuireError as error:
        return {"error": error.message, **message_table.table([error.message])}
    except Exception as error:  # told by the parent
        return {"error": f"In the container: {error}"}


def _unshare(flags: int) -> None:
    if ctypes.CDLL(None, use_errno=True).unshare(flags):
        raise OSError(ctypes.get_errno(), os.strerror(ctypes.get_errno()), "unshare")
