"""Gives root on this host a ticket of root@pam, so that command-line tools can use this node's REST API.

The web process also uses the control socket, and must not get that ticket. So it is passed in a file that only root can
read.
"""

from __future__ import annotations

import asyncio
import json
import os
import secrets
import time
from collections.abc import Callable
from dataclasses import dataclass
from pathlib import Path

from cluster.access.names import ROOT
from cluster.control.session_requests import RootSession, RootSessionFile
from cluster.errors import Unavailable
from cluster.node.access import require, tickets
from cluster.node.access.keys import Keys
from cluster.node.access.sessions import SessionRegistry
from cluster.node.dispatch import handles
from cluster.node.options import Options

UNREAD_S_MAX = 60


@dataclass(frozen=True)
class RootSessionHandlers:
    options: Options
    sessions: SessionRegistry
    keys: Keys
    fingerprint: Callable[[], str]  # of the certificate that this node serves

    @handles(RootSession, require.root)
    async def create(self, request: RootSession) -> RootSessionFile:
        if not (fingerprint := self.fingerprint()):
            raise Unavailable("This node has no TLS certificate yet. Try again in a moment.")
        options, now_s = self.options, time.time()
        session = {
            "ticket": self.sessions.issue(ROOT, self.sessions.issue_at_s(ROOT)),
            "CSRFPreventionToken": tickets.issue_csrf_token(self.keys.csrf(), ROOT, now_s),
        }
        file = await asyncio.to_thread(_write, options.runtime_dir / "sessions", json.dumps(session), now_s)
        return {"file": file, "address": options.address, "port": options.port, "fingerprint": fingerprint}


def _write(folder: Path, text: str, now_s: float) -> str:
    """Also deletes earlier files that were never read."""
    folder.mkdir(mode=0o700, parents=True, exist_ok=True)
    for old in folder.iterdir():
        if old.stat().st_mtime < now_s - UNREAD_S_MAX:
            old.unlink(missing_ok=True)
    path = folder / secrets.token_hex(8)
    with open(os.open(path, os.O_CREAT | os.O_EXCL | os.O_WRONLY, 0o600), "w", encoding="ascii") as file:
        file.write(text)
    return str(path)
