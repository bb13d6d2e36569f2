"""Cuts a process off from the host, so that no request can reach its files, devices, processes or network."""

from __future__ import annotations

import ctypes
import errno
import os
import re
import resource
import socket
import sys
import tempfile
from pathlib import Path
from typing import Any

from lab.kernel import MS_BIND, LabError, ip, mount

ROOT = Path(__file__).resolve().parents[3]
UNSHARE = ("unshare", "--map-root-user", "--mount", "--net", "--ipc", "--uts", "--pid", "--kill-child")
MEMORY_MAX = 4 << 30
_MS_RDONLY, _MS_REMOUNT, _CAPABILITY_VERSION = 1, 32, 0x20080522
_LOOPBACK = re.compile(r"127(\.[0-9]{1,3}){3}|::1|localhost")


class NoProgram(FileNotFoundError):
    """Raised instead of starting a program."""


def enter() -> None:
    """Call in a process that was started with `UNSHARE`, before it has threads.

    The new root is in memory and has the code, read-only. The process has no capabilities and starts no programs."""
    if os.getpid() != 1:
        raise LabError("the sandbox needs its own namespaces")
    ip("link", "set", "lo", "up")
    code = dict.fromkeys(("/usr", "/lib", sys.base_prefix, str(ROOT), os.path.realpath(sys.prefix)))
    shown = {path: os.open(path, os.O_PATH) for path in (*code, "/dev/null", "/dev/urandom")}
    root = tempfile.gettempdir()
    mount("sandbox", root, "tmpfs", 0, "size=1g")
    for name in ("dev", "etc", "proc", "tmp"):
        Path(root, name).mkdir()
    for path, descriptor in shown.items():
        if path in code:
            Path(root + path).mkdir(parents=True, exist_ok=True)
        else:
            Path(root + path).touch()
        mount(f"/proc/self/fd/{descriptor}", root + path, None, MS_BIND)
        locked = os.statvfs(descriptor).f_flag & (os.ST_NOSUID | os.ST_NODEV | os.ST_NOEXEC)
        mount("", root + path, None, MS_BIND | _MS_REMOUNT | _MS_RDONLY | locked)
        os.close(descriptor)
    mount("proc", f"{root}/proc", "proc", _MS_RDONLY)
    os.chroot(root)
    os.chdir("/")
    tempfile.tempdir = "/tmp"
    Path("/etc/hosts").write_text("127.0.0.1 localhost alpha\n")
    Path("/etc/nsswitch.conf").write_text("hosts: files\n")
    if ctypes.CDLL(None).capset((ctypes.c_uint32 * 2)(_CAPABILITY_VERSION, 0), (ctypes.c_uint32 * 6)()):
        raise LabError("the capabilities could not be dropped")
    resource.setrlimit(resource.RLIMIT_DATA, (MEMORY_MAX, MEMORY_MAX))
    sys.addaudithook(_refuse_outside)


def _refuse_outside(event: str, arguments: tuple[Any, ...]) -> None:
    """Fails as a host without the program, the name or the route would."""
    if event in ("subprocess.Popen", "os.exec", "os.posix_spawn", "os.system"):
        raise NoProgram(errno.ENOENT, "The sandbox has no programs")
    is_lookup = event in ("socket.getaddrinfo", "socket.gethostbyname", "socket.gethostbyaddr")
    if is_lookup and not _LOOPBACK.fullmatch(str(arguments[0])):
        raise socket.gaierror(socket.EAI_NONAME, "The sandbox has no name server")
    is_sent = event in ("socket.connect", "socket.sendto") and arguments[0].family in (socket.AF_INET, socket.AF_INET6)
    if is_sent and not _LOOPBACK.fullmatch(arguments[1][0]):
        raise OSError(errno.ENETUNREACH, "The sandbox has no network")
