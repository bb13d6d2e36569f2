"""Calls the tools of LVM, ZFS and Ceph, and interprets their errors. Blocking."""

from __future__ import annotations

import re

from cluster.errors import Conflict, Unavailable
from cluster.process import blocking
from cluster.process.base import SYSTEM_ENVIRONMENT

CALL_S = 300.0
_IN_USE = re.compile(r"\bin use\b|\bis busy\b|resource busy", re.IGNORECASE)


def run(*command: str, timeout_s: float = CALL_S, stdin: str = "") -> str:
    """Returns the output. Raises Conflict if the object is in use, and otherwise Unavailable."""
    ran = blocking.run(*command, timeout_s=timeout_s, given=stdin.encode(), environment=SYSTEM_ENVIRONMENT)
    if ran.status:
        reason = reason_in(ran.stderr or ran.text)
        raise (Conflict if _IN_USE.search(reason) else Unavailable)(f"{command[0]} failed: {reason}")
    return ran.text


def reason_in(output: str) -> str:
    """The last lines of an error output, as one sentence."""
    lines = [line.strip() for line in output.splitlines() if line.strip() and not line.strip().startswith("WARNING")]
    return f"{' '.join(lines[-3:])[-400:].rstrip('.')}."
