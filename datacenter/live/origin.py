"""The Origin check against cross-site WebSocket hijacking."""

from __future__ import annotations

from collections.abc import Iterable

from django.conf import settings


def is_own(headers: Iterable[tuple[bytes, bytes]]) -> bool:
    """Whether the only Origin equals the only Host. Ports count too: another port is another site."""
    origins = [value for name, value in headers if name == b"origin"]
    hosts = [value for name, value in headers if name == b"host"]
    if len(origins) != 1 or len(hosts) != 1 or not hosts[0]:
        return False
    return origins[0] == settings.QUIRE_ORIGIN_SCHEME.encode() + b"://" + hosts[0]
