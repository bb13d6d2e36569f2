"""Python programs that begin with the daemon's modules loaded: copies of one process that has imported them.

To import them is most of what a node's start costs, and tests start hundreds. `start` takes the words that would follow
`python`. The first-light scenario, the package and the launcher's tests start their nodes as users do.

`python -m tests.preloaded FD` is that one process. For each start it forks a watcher, which forks the program, tells
its process id, waits for it and tells how it ended.
"""

from __future__ import annotations

import contextlib
import ctypes
import fcntl
import gc
import importlib
import json
import os
import runpy
import select
import signal
import socket
import struct
import subprocess
import sys
import threading
from collections.abc import Mapping, Sequence
from pathlib import Path
from typing import Literal, NoReturn

from lab.kernel import enter_namespace

ROOT = Path(__file__).resolve().parents[1]
KEPT = {"LAB_KEPT": "module"}  # in the environment of a process that may outlive a test, though not the run
# None of them reads the site's settings or installs Twisted's reactor: both are each program's own.
MODULES = (
    "cluster.node.daemon", "django.core.management", "django.core.handlers.asgi", "django.urls", "django.forms",
    "django.template.defaulttags", "django.template.loader", "django.shortcuts", "channels.generic.websocket",
    "channels.routing", "twisted.internet.asyncioreactor", "twisted.internet.ssl", "twisted.internet.endpoints",
    "twisted.web.http", "twisted.protocols.tls", "autobahn.twisted.websocket",
)  # fmt: skip
SITE_MODULES = ("datacenter.asgi", "datacenter.urls", "datacenter.management.commands.runnode")
WORKERS = (
    "cluster.backup.archives.worker",
    "cluster.control.relay",
    "cluster.storage.replicas.worker",
    "cluster.storage.worker",
)
ROOM = " " * 32_000  # in the original's command line and environment, for a copy to write its own
NUMBER, ASKED_BYTES_MAX, FORKED_S = struct.Struct("i"), 1 << 17, 150.0

Loaded = Literal["daemon", "site", "workers"]  # "site" is the daemon and the site, with its default settings

_started: list[Process] = []
_originals: dict[Loaded, tuple[subprocess.Popen[bytes], socket.socket]] = {}


class Process:
    """As much of `subprocess.Popen` as tests use. `is_kept`: it may outlive its test."""

    def __init__(self, told: socket.socket, is_kept: bool) -> None:
        self._told, self.is_kept = told, is_kept
        self.returncode: int | None = None
        told.settimeout(FORKED_S)
        (self.pid,) = NUMBER.unpack(told.recv(NUMBER.size))

    def poll(self) -> int | None:
        with contextlib.suppress(subprocess.TimeoutExpired):
            self.wait(0)
        return self.returncode

    def wait(self, timeout: float = FORKED_S) -> int:
        if self.returncode is None:
            waiting = select.poll()
            waiting.register(self._told, select.POLLIN)
            if not waiting.poll(timeout * 1000):
                raise subprocess.TimeoutExpired(str(self.pid), timeout)
            with self._told:
                (self.returncode,) = NUMBER.unpack(self._told.recv(NUMBER.size))
        return self.returncode

    def open_end_notice(self) -> socket.socket:
        """Becomes readable when the process has ended."""
        return self._told.dup()

    def send_signal(self, number: int) -> None:
        if self.poll() is None:
            with contextlib.suppress(ProcessLookupError):  # it has ended since
                os.kill(self.pid, number)

    def kill(self) -> None:
        self.send_signal(signal.SIGKILL)


def start(
    words: Sequence[str],
    environment: Mapping[str, str],
    streams: Sequence[int],
    loaded: Loaded = "daemon",
    *,
    beside: int | None = None,
    pass_fds: Sequence[int] = (),
    cwd: Path | str = ROOT,
    umask: int = -1,
) -> Process:
    """`python WORDS`; `streams` are its input, output and errors. The last three options are Popen's.

    `beside`: it runs in the namespaces of this process, as after `nsenter`."""
    asked = json.dumps([[0, 1, 2, *pass_fds], words, dict(environment), beside, str(cwd), umask]).encode()
    ours, theirs = socket.socketpair(type=socket.SOCK_SEQPACKET)
    with theirs:
        socket.send_fds(_line_to_original(loaded), [asked], [theirs.fileno(), *streams, *pass_fds])
    process = Process(ours, KEPT.items() <= environment.items())
    _started.append(process)
    return process


def running() -> list[Process]:
    _started[:] = [process for process in _started if process.poll() is None]
    return list(_started)


def end() -> None:
    """No more is started. What still runs goes on, to be found."""
    while _originals:
        process, line = _originals.popitem()[1]
        line.close()
        process.wait(FORKED_S)


def _line_to_original(loaded: Loaded) -> socket.socket:
    if loaded in _originals:
        return _originals[loaded][1]
    ours, theirs = socket.socketpair(type=socket.SOCK_SEQPACKET)
    with theirs:
        command = [sys.executable, "-m", "tests.preloaded", str(theirs.fileno()), loaded, ROOM]
        environment = {name: value for name, value in os.environ.items() if not name.startswith("QUIRE_")}
        environment |= {**KEPT, "LAB_ROOM": ROOM}
        process = subprocess.Popen(
            command, cwd=ROOT, env=environment, stdin=subprocess.DEVNULL, pass_fds=[theirs.fileno()]
        )
    _originals[loaded] = process, ours
    return ours


# --- in the process that is copied ------------------------------------------------------------------------------------


def _serve(line: socket.socket, loaded: str) -> None:
    {"daemon": _load_daemon, "site": _load_site, "workers": _load_workers}[loaded]()
    assert threading.active_count() == 1 and "twisted.internet.reactor" not in sys.modules
    signal.signal(signal.SIGCHLD, signal.SIG_IGN)  # watchers bury themselves
    while True:
        asked, descriptors, _, _ = socket.recv_fds(line, ASKED_BYTES_MAX, 16)
        if not asked:
            return
        if os.fork() == 0:
            line.close()
            _watch(descriptors[0], descriptors[1:], *json.loads(asked))
        for descriptor in descriptors:
            os.close(descriptor)


def _load_workers() -> None:
    for name in WORKERS:
        importlib.import_module(name)
    for name in WORKERS:
        del sys.modules[name]  # it runs again as __main__
    gc.freeze()


def _load_daemon() -> None:
    from cluster import compiled

    gc.disable()  # as manage.py; each program switches it on
    compiled.use()
    for name in MODULES:
        importlib.import_module(name)
    importlib.import_module("cluster.corosync.library").ffi()
    _make_secrets_cheap()


def _load_site() -> None:
    import pytest

    _load_daemon()
    for name in SITE_MODULES:
        importlib.import_module(name)
    from tests import access_caches

    access_caches.set_lifetime(pytest.MonkeyPatch(), access_caches.EXPIRED_S)


def _make_secrets_cheap() -> None:
    import pytest

    from tests.cheap import make_secrets_cheap, skip_rsa_key_checks

    make_secrets_cheap(pytest.MonkeyPatch())
    skip_rsa_key_checks(pytest.MonkeyPatch())


def _watch(
    told: int,
    streams: list[int],
    numbers: list[int],
    words: list[str],
    environment: dict[str, str],
    beside: int | None,
    cwd: str,
    umask: int,
) -> NoReturn:
    signal.signal(signal.SIGCHLD, signal.SIG_DFL)
    if beside:
        enter_namespace(f"/proc/{beside}/ns/pid")  # takes effect for children only
    ready, not_ready = os.pipe()
    pid = os.fork()
    if pid == 0:
        _take_identity(words, environment)
        for descriptor in (told, ready, not_ready):
            os.close(descriptor)
        os.chdir(cwd)
        for kind in ("net", "ipc", "uts", "mnt") if beside else ():  # /proc changes with the last
            enter_namespace(f"/proc/{beside}/ns/{kind}")
        if umask >= 0:
            os.umask(umask)
        _renumber(streams, numbers)
        _run(words)
    try:
        os.close(not_ready)
        os.read(ready, 1)  # as with Popen, the process group exists before the caller can signal it
        os.write(told, NUMBER.pack(pid))
        for stream in streams:
            os.close(stream)
        os.write(told, NUMBER.pack(os.waitstatus_to_exitcode(os.waitpid(pid, 0)[1])))
    finally:
        os._exit(0)


def _take_identity(words: list[str], environment: dict[str, str]) -> None:
    """Also in /proc, where a demo looks for its processes: that shows the memory which proc(5) fields 48 to 51 name."""
    os.setsid()
    os.environ.clear()
    os.environ.update(environment)
    sys.orig_argv = [sys.executable, *words]  # a renamed node begins anew with these
    bounds = [int(field) for field in Path("/proc/self/stat").read_text().rpartition(")")[2].split()[45:49]]
    variables = [f"{name}={value}" for name, value in environment.items()]
    for (begin, end), strings in ((bounds[:2], sys.orig_argv), (bounds[2:], variables)):
        text = os.fsencode("\0".join(strings))
        assert len(text) < end - begin
        ctypes.memmove(begin, text.ljust(end - begin, b"\0"), end - begin)


def _renumber(streams: list[int], numbers: list[int]) -> None:
    copies = [fcntl.fcntl(stream, fcntl.F_DUPFD, max(numbers) + 1) for stream in streams]
    for stream in streams:
        os.close(stream)
    for number, copy in zip(numbers, copies, strict=True):
        os.dup2(copy, number)
        os.close(copy)


def _run(words: list[str]) -> NoReturn:
    words = [word for word in words if word not in ("-S", "-P")]
    if words[0] == "-m":
        sys.argv = words[1:]
        runpy.run_module(words[1], run_name="__main__", alter_sys=True)
    else:
        sys.argv = words
        runpy.run_path(words[0], run_name="__main__")
    sys.exit()


if __name__ == "__main__":
    _serve(socket.socket(fileno=int(sys.argv[1])), sys.argv[2])
