"""This host's network, read and changed by ip(8) and bridge(8)."""

from __future__ import annotations

import json
from collections.abc import Iterable
from pathlib import Path
from typing import Any

from cluster.errors import Unavailable
from cluster.process import aio

TIMEOUT_S = 10.0
# Where each notes the interfaces that it keeps, by their index, and what stands there then.
KEEPERS = {
    "NetworkManager": ("/run/NetworkManager/devices", "managed=true"),
    "systemd-networkd": ("/run/systemd/netif/links", "ADMIN_STATE=configur"),
}


async def ip(*words: str) -> Any:
    """→ what it tells, if anything. Raises Unavailable with its reason."""
    return await _run("ip", ("-json", "-details"), words)


async def batch(program: str, commands: Iterable[str]) -> None:
    """Run commands of `ip` or `bridge` in one process, up to the first that fails. Raises Unavailable."""
    if script := "".join(f"{command}\n" for command in commands):
        await _run(program, ("-batch", "-"), (), script)


async def port_vlans() -> list[dict[str, Any]]:
    return list(await _run("bridge", ("-json", "-compressvlans"), ("vlan", "show")))


async def fdb(device: str) -> list[dict[str, Any]]:
    return list(await _run("bridge", ("-json",), ("fdb", "show", "dev", device, "self")))


async def links() -> dict[str, dict[str, Any]]:
    return {each["ifname"]: each for each in await ip("address", "show")}


def keeper(index: int) -> str:
    """The program that would undo a change of this interface; empty for none."""
    for name, (folder, words) in KEEPERS.items():
        if (path := Path(folder, str(index))).is_file() and words in path.read_text(errors="replace"):
            return name
    return ""


async def _run(program: str, options: tuple[str, ...], words: tuple[str, ...], script: str = "") -> Any:
    ran = await aio.run(program, *options, *words, given=script.encode(), timeout_s=TIMEOUT_S)
    if ran.status:
        raise Unavailable(f"{' '.join((program, *words))}: {' '.join(ran.stderr.split())}")
    return json.loads(ran.output) if ran.output.strip() else []
