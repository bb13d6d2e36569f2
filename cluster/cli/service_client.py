"""The control socket's client for programs that systemd runs with the daemon's environment file."""

from __future__ import annotations

import os

from cluster.control.blocking import BlockingClient


def service_client() -> BlockingClient:
    state = os.environ.get("QUIRE_STATE") or "/var/lib/quire"
    return BlockingClient(os.environ.get("QUIRE_SOCKET") or os.path.join(state, "control.sock"))
