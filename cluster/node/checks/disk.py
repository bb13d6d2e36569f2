"""The findings of `pvecm check` about this node's disk: free space, store errors and quarantined copies."""

from __future__ import annotations

import shutil
from pathlib import Path

from cluster.health.findings import Finding
from cluster.store import quarantine

LOW_SHARE, LOW_BYTES, SCARCE_BYTES = 0.05, 1 << 30, 64 << 20


def findings(store: Path, trouble: str) -> list[Finding]:
    found = [Finding("disk", "error", trouble) if trouble else _free_space(store.parent)]
    if aside := quarantine.listed(store):
        sentence = (
            f"{len(aside)} damaged {'copy' if len(aside) == 1 else 'copies'} of the store set aside in "
            f"{quarantine.folder_of(store)}, the last one because: {aside[0].reason} Check the disk, then delete them."
        )
        found.append(Finding("quarantine", "warning", sentence))
    return found


def _free_space(folder: Path) -> Finding:
    usage = shutil.disk_usage(folder)
    free = f"The disk with {folder} has {usage.free >> 20} MiB free"
    if usage.free < SCARCE_BYTES:
        return Finding("disk", "warning", f"{free}. Free up space: when it is full, this node becomes read-only.")
    if usage.free < min(LOW_BYTES, LOW_SHARE * usage.total):
        return Finding("disk", "warning", f"{free} of {usage.total >> 20} MiB. Free up space soon.")
    return Finding("disk", "ok", f"{free}.")
