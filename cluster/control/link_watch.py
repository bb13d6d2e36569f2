"""Notices within seconds that the link of a TCP connection has gone silent.

Keepalives count, so a peer that only stops reading, such as for a slow disk, is alive. TCP_USER_TIMEOUT would end that
connection too.
"""

from __future__ import annotations

import socket
import struct
import time

SILENT_S = 5.0
_TCP_INFO = struct.Struct("=3xB20xI92xQ12xI84xI")  # tcpi_probes, _unacked, _bytes_acked, _segs_in and _snd_wnd


class LinkWatch:
    """With `peer_probes`, the other end watches too, and sends a keepalive every second.

    Otherwise silence counts only while this end waits for an acknowledgement, because the peer may send nothing for
    minutes while its window is closed. While it is open, only acknowledgements count: the link may work one way.
    """

    def __init__(self, connection: socket.socket, *, peer_probes: bool) -> None:
        self._connection, self._peer_probes = connection, peer_probes
        self._progress, self._heard_s = 0, time.monotonic()
        for option, value in ((socket.TCP_KEEPIDLE, 1), (socket.TCP_KEEPINTVL, 1), (socket.TCP_KEEPCNT, 60)):
            connection.setsockopt(socket.IPPROTO_TCP, option, value)

    def is_silent(self) -> bool:
        """Call it several times a second. Raises OSError once the socket is closed."""
        info = self._connection.getsockopt(socket.IPPROTO_TCP, socket.TCP_INFO, _TCP_INFO.size)
        probes, unacknowledged, acknowledged_bytes, segments, window = _TCP_INFO.unpack(info)
        progress = segments if self._peer_probes or not window else acknowledged_bytes
        if progress != self._progress or not (self._peer_probes or probes or unacknowledged):
            self._progress, self._heard_s = progress, time.monotonic()
        return time.monotonic() - self._heard_s > SILENT_S
