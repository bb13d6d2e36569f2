"""The `quire` command. `node` and `web` are `manage.py runnode` and `runweb`, and `demo` is `script/demo`."""

from __future__ import annotations

import gc
import os
import sys
from collections.abc import Sequence

SUMMARIES = {
    "demo": "Start a demo cluster on this machine.",
    "node": "Run this node's daemon (requires root).",
    "web": "Run the web UI and API as a separate service.",
    "rescue": "Restore a cluster's configuration after all nodes have been lost.",
    "version": "Print the version.",
}
HINT = "Run 'quire COMMAND --help' for a command's options, and 'pvecm help' for cluster management."
USAGE = "\n".join(
    [
        "usage: quire COMMAND [OPTIONS]",
        "",
        *(f"  quire {name:<10} {text}" for name, text in SUMMARIES.items()),
        "",
        HINT,
    ]
)
SERVICES = {"node": "runnode", "web": "runweb"}
USAGE_ERROR = 2


def main(arguments: Sequence[str] | None = None) -> int:
    command, *words = list(sys.argv[1:] if arguments is None else arguments) or [""]
    if command == "demo":
        from demo import command as demo

        return demo.run(demo.arguments("quire demo", words))
    if command in SERVICES:
        serve(command, words)
        return 0
    if command == "rescue":
        from cluster.cli import rescue
        from cluster.cli.dispatch import dispatch

        return dispatch(rescue.COMMANDS, [command, *words])
    if command in ("version", "--version"):
        from cluster.version import VERSION

        print(VERSION)
        return 0
    wants_help = command in ("help", "--help", "-h")
    print(USAGE, file=sys.stdout if wants_help else sys.stderr)
    return 0 if wants_help else USAGE_ERROR


def serve(command: str, words: Sequence[str]) -> None:
    """Run the Django management command, which exits the process if it fails."""
    gc.disable()  # until everything is loaded: `datacenter/web/garbage.py`
    if command == "node":
        from cluster import compiled

        compiled.use()
    os.environ.setdefault("DJANGO_SETTINGS_MODULE", "datacenter.settings")
    import django
    from django.core.management import load_command_class

    django.setup()
    load_command_class("datacenter", SERVICES[command]).run_from_argv(["quire", command, *words])


if __name__ == "__main__":
    sys.exit(main())
