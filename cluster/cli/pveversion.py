"""`pveversion`: print the API's version in the form that scripts expect."""

from __future__ import annotations

import os
import sys

from cluster.cli.arguments import Commands, Values, flag
from cluster.cli.dispatch import run_single
from cluster.cli.web_api import ApiClient
from cluster.control.blocking import BlockingClient
from cluster.version import VERSION

COMMANDS = Commands("")


@COMMANDS.add("pveversion", "Show the version.", flag("verbose", "Also list the versions of the packages"))
def show_version(values: Values, daemon: BlockingClient) -> None:
    api, kernel = ApiClient(daemon), f"(running kernel: {os.uname().release})"
    found = api.data("GET", "/version")
    running = f"{found['version']}/{found['repoid']}"
    if not values.get("verbose"):
        print(f"pve-manager/{running} {kernel}")
        return
    print(f"quire: {VERSION} {kernel}\npve-manager: {found['version']} (running version: {running})")
    for package in api.data("GET", "/nodes/localhost/apt/versions"):
        if package["Package"] != "quire":
            print(f"{package['Package']}: {package.get('OldVersion') or package.get('Version') or 'not installed'}")


def main() -> int:
    return run_single(COMMANDS)


if __name__ == "__main__":
    sys.exit(main())
