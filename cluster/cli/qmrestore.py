"""`qmrestore`: restore a VM from a backup."""

from __future__ import annotations

import sys
from functools import partial

from cluster.cli.arguments import FORMAT, Command, argument, flag
from cluster.cli.main import run_single
from cluster.cli.restore import ARCHIVE, OPTIONS, restore

COMMAND = Command(
    "qmrestore",
    "Restore a VM from a backup.",
    partial(restore, "qemu"),
    positional=(ARCHIVE, argument("vmid", "ID of the restored VM", "integer", minimum=100)),
    options=(*OPTIONS, flag("live-restore", "Start the VM immediately, and restore its disks while it runs"), FORMAT),
    program="",
)


def main() -> int:
    return run_single(COMMAND)


if __name__ == "__main__":
    sys.exit(main())
