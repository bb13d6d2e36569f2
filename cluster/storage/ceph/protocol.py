"""Chooses the protocol for the kernel's Ceph client, which speaks only msgr1 unless it is given `ms_mode`. Blocking."""

from __future__ import annotations

import socket
import time

from cluster.formats.ceph_monitors import monitors, protocols

MS_MODE = "ms_mode=prefer-crc"
MSGR1_PORT, MSGR2_PORT = 6789, 3300
CONNECT_S, PROBE_S = 1.0, 5.0
_MSGR1, _MSGR2 = b"ceph v0", b"ceph v2"  # a monitor sends its banner first


def needs_msgr2(monhost: str) -> bool:
    """The protocols that the storage's `monhost` states decide, then the standard ports, then the first response."""
    if stated := protocols(monhost):
        return "v1" not in stated
    listed = monitors(monhost)
    if standard := {port for _, port in listed} & {MSGR1_PORT, MSGR2_PORT}:
        return MSGR1_PORT not in standard
    end_s = time.monotonic() + PROBE_S
    for host, port in listed:
        for each in (port,) if port else (MSGR1_PORT, MSGR2_PORT):
            if time.monotonic() < end_s and (banner := _banner(host, each)) in (_MSGR1, _MSGR2):
                return banner == _MSGR2
    return False


def with_msgr2_ports(mon_host: str) -> str:
    """The kernel's default port is that of msgr1, whatever the mode."""
    return ",".join(each if monitors(each)[0][1] else f"{each}:{MSGR2_PORT}" for each in mon_host.split(","))


def _banner(host: str, port: int) -> bytes:
    try:
        with socket.create_connection((host, port), CONNECT_S) as connection:
            return connection.recv(len(_MSGR2))
    except (OSError, UnicodeError):
        return b""
