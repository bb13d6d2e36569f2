"""The calls to systemd that boot and shutdown need."""

from __future__ import annotations

import logging

from cluster.corosync.service import SYSTEMD
from cluster.errors import Unavailable
from cluster.process import aio
from cluster.process.base import SYSTEM_ENVIRONMENT

ANSWER_S = 30.0
REBOOTS = {"reboot.target", "kexec.target", "soft-reboot.target"}
STAYS = "stays"

log = logging.getLogger(__name__)


def is_running() -> bool:
    return SYSTEMD.is_dir()


async def systemctl(*arguments: str, may_fail: bool = False) -> str:
    """Returns the output. Raises Unavailable."""
    ran = await aio.run("systemctl", *arguments, timeout_s=ANSWER_S, environment=SYSTEM_ENVIRONMENT)
    return ran.text if may_fail else ran.check(f"systemctl {arguments[0]}").text


async def no_action() -> str:
    """`host_action` for a host without systemd."""
    return STAYS


async def host_action() -> str:
    """What the host is doing: stays, reboot or poweroff. In doubt it stays, so that no guest is stopped by mistake."""
    if not is_running():
        return STAYS
    try:
        return action_of(await systemctl("list-jobs", "--full"))
    except Unavailable as error:
        log.warning("Cannot determine whether the host is shutting down: %s", error.message)
        return STAYS


def action_of(jobs: str) -> str:
    starting = {words[1] for words in map(str.split, jobs.splitlines()) if words[2:3] == ["start"]}
    return "reboot" if starting & REBOOTS else "poweroff" if "shutdown.target" in starting else STAYS
