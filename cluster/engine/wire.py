"""The wire: a relay process that connects the loopback engines of one machine over a Unix socket.

`python -m cluster.engine.wire PATH` starts it in the background, unless it is running. Engines do that on demand, and
it exits shortly after the last one disconnects. The options inject faults into a running wire.
"""

from __future__ import annotations

import argparse
import asyncio
import contextlib
import errno
import fcntl
import os
import signal
import socket
import stat
import sys
import time
from pathlib import Path

from cluster.engine import wire_frames as frames
from cluster.engine.wire_server import Connection, Wire
from cluster.errors import Unavailable


def serve(path: Path) -> int:
    """Fork a wire unless one holds the lock. Returns an exit status."""
    lock = os.open(f"{path}.lock", os.O_RDWR | os.O_CREAT | os.O_CLOEXEC, 0o600)
    try:
        fcntl.flock(lock, fcntl.LOCK_EX | fcntl.LOCK_NB)
    except BlockingIOError:
        return 0
    listener = _listen(path)
    if os.fork() == 0:  # the child inherits the lock and the listener
        _daemonize()
        asyncio.run(_serve(listener, path))
    return 0


def _listen(path: Path) -> socket.socket:
    """The caller holds the lock, so an existing socket is stale."""
    with contextlib.suppress(FileNotFoundError):
        if not stat.S_ISSOCK(path.lstat().st_mode):
            raise FileExistsError(errno.EEXIST, "there is something else in the place of the wire's socket", str(path))
        path.unlink()
    listener = socket.socket(socket.AF_UNIX, socket.SOCK_STREAM)
    previous = os.umask(0o177)
    try:
        listener.bind(os.fspath(path))
    finally:
        os.umask(previous)
    listener.listen(64)
    listener.setblocking(False)
    return listener


def _daemonize() -> None:
    with contextlib.suppress(PermissionError):  # it may already be a session leader
        os.setsid()
    signal.signal(signal.SIGINT, signal.SIG_IGN)
    os.chdir("/")
    null = os.open(os.devnull, os.O_RDWR)
    for descriptor in (0, 1, 2):
        os.dup2(null, descriptor)
    os.close(null)


async def _serve(listener: socket.socket, path: Path) -> None:
    loop = asyncio.get_running_loop()
    wire = Wire()
    loop.add_signal_handler(signal.SIGTERM, wire.end)
    server = await loop.create_unix_server(lambda: Connection(wire), sock=listener)
    await wire.ended
    with contextlib.suppress(FileNotFoundError):
        path.unlink()
    server.close()


# --- control ----------------------------------------------------------------------------------------------------------


def control(path: Path, message: frames.Control, timeout_s: float = 5.0) -> None:
    """Send a command, and block until the wire has executed it. Raises `Unavailable`."""
    deadline_s = time.monotonic() + timeout_s
    reader = frames.Reader()
    try:
        with socket.socket(socket.AF_UNIX, socket.SOCK_STREAM) as connection:
            connection.settimeout(timeout_s)
            connection.connect(os.fspath(path))
            connection.sendall(frames.encode(message))
            while time.monotonic() < deadline_s and (data := connection.recv(4096)):
                if any(isinstance(frames.decode_from_wire(body), frames.Done) for body in reader.feed(data)):
                    return
    except OSError as error:
        raise Unavailable(f"There is no wire at {path}: {error.strerror or error}.") from None
    raise Unavailable(f"The wire at {path} did not answer.")


def end(path: Path, timeout_s: float = 5.0) -> None:
    """Stop the wire if it is running, and block until it has released its lock. Raises `Unavailable`."""
    with contextlib.suppress(Unavailable):
        control(path, frames.End(), timeout_s)
    if not Path(f"{path}.lock").exists():
        return
    deadline_s = time.monotonic() + timeout_s
    with open(f"{path}.lock", "rb+") as lock:
        while time.monotonic() < deadline_s:
            with contextlib.suppress(BlockingIOError):
                fcntl.flock(lock, fcntl.LOCK_EX | fcntl.LOCK_NB)
                return
            time.sleep(0.01)
    raise Unavailable(f"The wire at {path} does not end.")


def main(arguments: list[str]) -> int:
    parser = argparse.ArgumentParser(prog="python -m cluster.engine.wire", description=__doc__)
    parser.add_argument("path", type=Path, help="the Unix socket")
    commands = parser.add_mutually_exclusive_group()
    commands.add_argument("--split", metavar="SIDES", help="node ids of each side, as in 1/2,3")
    commands.add_argument("--heal", action="store_true", help="undo the split")
    commands.add_argument("--drop", metavar="ID", type=int, help="disconnect this node")
    commands.add_argument("--end", action="store_true", help="end the wire")
    options = parser.parse_args(arguments)
    path = options.path.absolute()
    try:
        if options.end:
            end(path)
        elif options.split is not None:
            sides = [[int(node_id) for node_id in side.split(",")] for side in options.split.split("/")]
            control(path, frames.Split(sides))
        elif options.heal or options.drop is not None:
            control(path, frames.Heal() if options.heal else frames.Drop(options.drop))
        else:
            return serve(path)
    except (OSError, ValueError, Unavailable) as error:
        print(f"wire: {error}", file=sys.stderr)
        return 1
    return 0


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))
