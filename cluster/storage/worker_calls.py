"""Starts worker processes, and calls `worker.py`."""

from __future__ import annotations

import json
import os
import sys
from collections.abc import Mapping
from dataclasses import asdict
from pathlib import Path
from typing import Any

from cluster.control.failures import from_wire
from cluster.errors import Unavailable
from cluster.process.pool import ProcessPool
from cluster.storage import progress
from cluster.storage.definition import Storage

ROOT = Path(__file__).resolve().parents[2]


def command(module: str) -> tuple[str, ...]:
    """Without `site`, so that the worker starts quickly."""
    return sys.executable, "-S", "-P", "-m", module


def environment() -> dict[str, str]:
    temporary = {"TMPDIR": folder} if (folder := os.environ.get("TMPDIR")) else {}
    return {"PATH": os.environ.get("PATH", os.defpath), "PYTHONPATH": str(ROOT), "LC_ALL": "C.UTF-8", **temporary}


async def ask(apart: ProcessPool, storage: Storage, name: str, given: Mapping[str, Any], timeout_s: float) -> Any:
    """Raises the operation's errors, and Unavailable if the storage does not respond in time."""
    request = json.dumps({"storage": asdict(storage), "act": name, "given": given}).encode()
    ran = await apart.ask(
        *command("cluster.storage.worker"),
        timeout_s=timeout_s,
        line=request,
        environment=environment(),
        on_progress=progress.report,
    )
    try:
        response = json.loads(ran.output)
    except ValueError:
        raise Unavailable(f"The storage worker failed: {ran.last_error}") from None
    if "error" in response:
        raise from_wire(response["error"])
    return response["answer"]
