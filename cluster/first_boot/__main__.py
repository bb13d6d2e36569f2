"""quire-first-boot.service: passes the installer's settings to the daemon, and writes the console's login banner."""

from __future__ import annotations

import argparse
import contextlib
import os
import sys
import textwrap
import time
from pathlib import Path

from cluster.cli.task import follow
from cluster.cli.terminal import printable
from cluster.control.blocking import BlockingClient
from cluster.control.installation_requests import ConsoleState
from cluster.errors import QuireError, Unavailable
from cluster.first_boot.section import PATH
from cluster.process import blocking
from cluster.process.base import SYSTEM_ENVIRONMENT
from cluster.storage.durable import flush

BANNER = Path("/etc/issue.d/quire.issue")
DAEMON_S, REQUEST_S, TASK_S = 300.0, 60.0, 5400.0
ATTEMPTS = 3  # the daemon may restart during the task


def main(arguments: list[str]) -> int:
    state_dir = os.environ.get("QUIRE_STATE") or "/var/lib/quire"
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--socket", default=os.environ.get("QUIRE_SOCKET") or f"{state_dir}/control.sock")
    parser.add_argument("--settings", type=Path, default=PATH)
    parser.add_argument("--banner", type=Path, default=BANNER)
    given = parser.parse_args(arguments)
    daemon, is_first = BlockingClient(given.socket), given.settings.exists()
    try:
        state = _set_up(daemon, given.settings, given.banner) if is_first else _state(daemon)
    except QuireError as error:
        # The settings are kept, so that the next boot tries again.
        prefix = "First boot: failed. " if is_first else ""
        _show(given.banner, f"{prefix}{error.message}", "See: journalctl -u quire-node")
        return 1
    _show(given.banner, *_lines(state))
    return int(is_first and state["status"] == "failed")


def _set_up(daemon: BlockingClient, settings: Path, banner: Path) -> ConsoleState:
    _show(banner, *_lines({**_state(daemon), "status": "in progress", "detail": ""}))
    request = {"method": "first-boot.start", "settings": settings.read_text(errors="replace")}
    for _ in range(ATTEMPTS):
        try:
            follow({}, daemon, daemon.call(request, REQUEST_S)["upid"], TASK_S)
        except QuireError as error:
            print(error.message, file=sys.stderr)
            _state(daemon)
            continue
        if (state := _state(daemon))["status"] in ("completed", "failed"):
            settings.unlink()
            flush(settings.parent)
            return state
    raise Unavailable("The setup was interrupted. Reboot to repeat it.")


def _state(daemon: BlockingClient) -> ConsoleState:
    end_s = time.monotonic() + DAEMON_S
    while True:
        try:
            state: ConsoleState = daemon.call({"method": "first-boot.state"}, REQUEST_S)
            return state
        except Unavailable:
            if time.monotonic() > end_s:
                raise
            time.sleep(1)


def _lines(state: ConsoleState) -> list[str]:
    lines = [f"Web interface: {state['url']}", "Certificate fingerprint (SHA-256):", f" {state['fingerprint']}"]
    result = f"First boot: {state['status']}. {state['detail']}" if state["status"] else ""
    return lines + textwrap.wrap(result, 79, break_on_hyphens=False)


def _show(banner: Path, *lines: str) -> None:
    print(text := "\n".join(map(printable, lines)), flush=True)
    banner.parent.mkdir(exist_ok=True)
    banner.write_text(text.replace("\\", "\\\\") + "\n\n", encoding="utf-8")  # agetty expands backslashes
    if banner == BANNER:
        with contextlib.suppress(Unavailable):  # the next login prompt shows the text anyway
            blocking.run("agetty", "--reload", timeout_s=REQUEST_S, environment=SYSTEM_ENVIRONMENT)


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))
