"""`qmrestore`: restore a VM from a backup."""

from __future__ import annotations

import sys

from cluster.cli.arguments import FORMAT
from cluster.cli.dispatch import run_single
from cluster.cli.endpoints import ApiCommands, Invocation
from cluster.cli.guest_options import VMS, vm_settings, volume_or_path
from cluster.cli.local_api import LocalApi

COMMANDS = ApiCommands("", LocalApi, common=(FORMAT,))


def restore(call: Invocation) -> int:
    call.parameters["archive"] = volume_or_path(call.parameters["archive"])
    return call.run()


COMMANDS.derive(
    "qmrestore <archive> <vmid>",
    f"POST {VMS}",
    restore,
    text="Restore a VM from a backup.",
    without=" ".join([*vm_settings(), "import-working-storage"]),
)


def main() -> int:
    return run_single(COMMANDS)


if __name__ == "__main__":
    sys.exit(main())
