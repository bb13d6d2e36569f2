"""Run a program that parses untrusted data with access to the named files only.

`confined` builds a command line that starts this file as a script. The script drops privileges, restricts file access
with Landlock and system calls with seccomp, and then executes the program. It imports nothing from Quire, so that it
starts quickly. docs/decisions/storage.md explains the design.
"""

from __future__ import annotations

import ctypes
import errno
import os
import struct
import sys
from collections.abc import Iterable, Sequence

NOBODY = 65534
LIBRARIES = ("/usr/lib", "/usr/lib64", "/lib", "/lib64", "/etc/ld.so.cache")

# linux/landlock.h; the system call numbers are the same on every architecture.
_CREATE_RULESET, _ADD_RULE, _RESTRICT_SELF, _PATH_BENEATH = 444, 445, 446, 1
_EXECUTE, _WRITE_FILE, _READ_FILE, _READ_DIR = 1, 2, 4, 8
_ALL_OF_FIRST_ABI = (1 << 13) - 1
# linux/prctl.h and linux/capability.h
_SET_KEEPCAPS, _SET_NO_NEW_PRIVS, _CAP_AMBIENT, _CAP_AMBIENT_RAISE = 8, 38, 47, 2
_CAPABILITY_VERSION, _CAP_DAC_OVERRIDE = 0x20080522, 1
# seccomp.h
_ALLOW, _FAIL, _EQUAL, _MASKED_EQUAL = 0x7FFF0000, 0x00050000 | errno.ENOSYS, 4, 7

# Absent on purpose: creating and connecting sockets, signalling or tracing other processes, io_uring, and every call
# that changes a file by its path (Landlock does not cover chmod, chown, utimes or, in Linux 6.1, truncate).
_SYSTEM_CALLS = """
    read readv pread64 preadv preadv2 write writev pwrite64 pwritev pwritev2 lseek close close_range dup dup2 dup3 fcntl
    fsync fdatasync ftruncate fallocate fadvise64 stat lstat fstat newfstatat statx fstatfs access faccessat faccessat2
    readlink readlinkat getcwd umask pipe pipe2 eventfd2 signalfd4 poll ppoll select pselect6 epoll_create1 epoll_ctl
    epoll_wait epoll_pwait listen accept accept4 getsockname getpeername getsockopt setsockopt sendmsg recvmsg shutdown
    brk mmap mremap munmap mprotect madvise membarrier futex set_robust_list set_tid_address rseq arch_prctl prctl
    clone execve exit exit_group rt_sigaction rt_sigprocmask rt_sigreturn rt_sigtimedwait sigaltstack restart_syscall
    getpid gettid getuid geteuid getgid getegid getrandom getrusage uname sysinfo sched_getaffinity sched_yield
    clock_gettime clock_getres clock_nanosleep nanosleep gettimeofday time getdents64 getppid
"""
# linux/fs.h: BLKROGET, BLKSSZGET, BLKGETSIZE64, which measure a block device
_IOCTLS = (0x125E, 0x1268, 0x80081272)
# What a QEMU that runs a VM needs as well. linux/kvm.h: the type byte of KVM's ioctls.
_VM_SYSTEM_CALLS, _KVM_IOCTLS = "memfd_create rt_sigpending", (0xFF00, 0xAE00)

Files = list[tuple[str, bool]]  # path, and whether it is writable

_libc = ctypes.CDLL(None, use_errno=True)


class _Comparison(ctypes.Structure):
    _fields_ = (("argument", ctypes.c_uint), ("how", ctypes.c_int), ("a", ctypes.c_uint64), ("b", ctypes.c_uint64))


def confined(
    command: Sequence[str], *, reads: Iterable[object] = (), writes: Iterable[object] = (), is_vm: bool = False
) -> list[str]:
    """The command line that runs `command` in the sandbox. `command[0]` is a full path, and all files exist.

    A directory in `reads` may be listed, but the files in it stay closed.
    """
    files = [*(f"r{path}" for path in reads), *(f"w{path}" for path in writes)]
    return [sys.executable, "-I", "-S", __file__, *(["vm"] if is_vm else []), *files, "--", *command]


def _checked(result: int) -> int:
    if result < 0:
        raise OSError(ctypes.get_errno(), os.strerror(ctypes.get_errno()))
    return result


def _call(function: str, *arguments: int | bytes | None) -> int:
    wide = (ctypes.c_long(each) if isinstance(each, int) else each for each in arguments)
    return _checked(getattr(_libc, function)(*wide))


def _become(user: int, *, override_modes: bool) -> None:
    """With `override_modes`, owner and mode do not keep the process from the files that Landlock allows."""
    _call("prctl", _SET_KEEPCAPS, 1, 0, 0, 0)
    if user:
        os.setgroups([])
        os.setresgid(user, user, user)
        os.setresuid(user, user, user)
    kept = override_modes << _CAP_DAC_OVERRIDE
    _call("capset", struct.pack("Ii", _CAPABILITY_VERSION, 0), struct.pack("6I", kept, kept, kept, 0, 0, 0))
    if override_modes:
        _call("prctl", _CAP_AMBIENT, _CAP_AMBIENT_RAISE, _CAP_DAC_OVERRIDE, 0, 0)


def _can_open(files: Files, user: int, *, override_modes: bool) -> bool:
    if child := os.fork():
        return os.waitpid(child, 0)[1] == 0
    status = 1
    try:
        _become(user, override_modes=override_modes)
        for path, writable in files:
            os.open(path, os.O_RDWR if writable else os.O_RDONLY)
        status = 0
    finally:
        os._exit(status)


def _drop_privileges(files: Files) -> None:
    """Take the weakest identity that can open the files. An NFS server ignores capabilities and checks the user ID."""
    for user, override_modes in ((NOBODY, False), (NOBODY, True), (0, False)):
        if _can_open(files, user, override_modes=override_modes):
            _become(user, override_modes=override_modes)
            return
    _become(0, override_modes=True)


def _ruleset(program: str, files: Files) -> int:
    try:
        ruleset = _call("syscall", _CREATE_RULESET, struct.pack("Q", _ALL_OF_FIRST_ABI), 8, 0)
    except OSError:
        sys.exit("This node's kernel has no Landlock, which Quire needs to open images safely. Boot Debian's kernel.")
    rules = [(path, _READ_FILE | _EXECUTE) for path in (program, *filter(os.path.exists, LIBRARIES))]
    for path, writable in (*files, (os.devnull, True)):  # QEMU probes for file locks on /dev/null
        rules.append((path, _READ_DIR if os.path.isdir(path) else _READ_FILE | (_WRITE_FILE if writable else 0)))
    for path, access in rules:
        _call("syscall", _ADD_RULE, ruleset, _PATH_BENEATH, struct.pack("=Qi", access, os.open(path, os.O_PATH)), 0)
    return ruleset


def _filter_system_calls(seccomp: ctypes.CDLL, *, is_vm: bool) -> None:
    seccomp.seccomp_init.restype = ctypes.c_void_p
    context = ctypes.c_void_p(seccomp.seccomp_init(_FAIL))

    def allow(name: str, *only_if: _Comparison) -> None:
        number = seccomp.seccomp_syscall_resolve_name(name.encode())
        comparisons = (_Comparison * len(only_if))(*only_if)
        if number >= 0:  # some calls do not exist on some architectures
            _checked(seccomp.seccomp_rule_add_array(context, _ALLOW, number, len(only_if), comparisons))

    for name in _SYSTEM_CALLS.split():
        allow(name)
    for request in _IOCTLS:
        allow("ioctl", _Comparison(1, _EQUAL, request))
    if is_vm:
        for name in _VM_SYSTEM_CALLS.split():
            allow(name)
        allow("ioctl", _Comparison(1, _MASKED_EQUAL, *_KVM_IOCTLS))
    # O_TRUNC would empty a file that may only be read.
    allow("open", _Comparison(1, _MASKED_EQUAL, os.O_TRUNC, 0))
    allow("openat", _Comparison(2, _MASKED_EQUAL, os.O_TRUNC, 0))
    allow("prlimit64", _Comparison(0, _EQUAL, 0))
    allow("tgkill", _Comparison(0, _EQUAL, os.getpid()))
    _checked(seccomp.seccomp_load(context))


def main(words: list[str]) -> None:
    is_vm, end = words[0] == "vm", words.index("--")
    files, command = [(word[1:], word[0] == "w") for word in words[is_vm:end]], words[end + 1 :]
    try:
        seccomp, ruleset = ctypes.CDLL("libseccomp.so.2"), _ruleset(command[0], files)
        _call("prctl", _SET_NO_NEW_PRIVS, 1, 0, 0, 0)
        if os.geteuid() == 0:
            _drop_privileges(files)
        _call("syscall", _RESTRICT_SELF, ruleset, 0)
        _filter_system_calls(seccomp, is_vm=is_vm)
        os.execve(command[0], command, {"LC_ALL": "C.UTF-8"})
    except OSError as error:
        sys.exit(f"Cannot start {os.path.basename(command[0])} in its sandbox: {error}")


if __name__ == "__main__":
    main(sys.argv[1:])
