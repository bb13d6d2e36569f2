"""Notices within seconds that the link of a TCP connection has gone silent.

Keepalives count, so a peer that only stops reading, such as for a slow disk, is alive. TCP_USER_TIMEOUT would end that
connection too.
"""

from __future__ import annotations

import socket
import struct
import time

SILENT_S = 5.0
_TCP_INFO = struct.Struct("=3xB20xI112xI")  # tcpi_probes, tcpi_unacked and tcpi_segs_in


class LinkWatch:
    """With `peer_probes`, the other end sends a keepalive every second too. Otherwise it may say nothing for minutes
    while its window is closed, so silence counts only while this end waits for an acknowledgement."""

    def __init__(self, connection: socket.socket, *, peer_probes: bool) -> None:
        self._connection, self._peer_probes = connection, peer_probes
        self._segments, self._heard_s = 0, time.monotonic()
        for option, value in ((socket.TCP_KEEPIDLE, 1), (socket.TCP_KEEPINTVL, 1), (socket.TCP_KEEPCNT, 60)):
            connection.setsockopt(socket.IPPROTO_TCP, option, value)

    def is_silent(self) -> bool:
        """Call it several times a second. Raises OSError once the socket is closed."""
        info = self._connection.getsockopt(socket.IPPROTO_TCP, socket.TCP_INFO, _TCP_INFO.size)
        probes, unacknowledged, segments = _TCP_INFO.unpack(info)
        if segments != self._segments or not (self._peer_probes or probes or unacknowledged):
            self._segments, self._heard_s = segments, time.monotonic()
        return time.monotonic() - self._heard_s > SILENT_S
