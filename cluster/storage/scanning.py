"""Finds what could be added as a storage: NFS exports, CIFS shares, volume groups, thin pools and ZFS datasets."""

from __future__ import annotations

import json
import re
from collections.abc import Mapping

from cluster.errors import Unavailable
from cluster.formats.pool_names import pool_name
from cluster.message import Message
from cluster.process.base import SYSTEM_ENVIRONMENT, SYSTEM_PATH, TimedOut, require_program
from cluster.process.pool import ProcessPool
from cluster.storage.pools.zfs_names import INCOMING, REPLICA
from cluster.storage.tools import reason_in

SCAN_S, AT_ONCE = 15.0, 4
Rows = list[dict[str, str]]


class Scanner:
    """Every method raises Unavailable with the reason."""

    def __init__(self) -> None:
        self._processes = ProcessPool(AT_ONCE)

    async def nfs(self, server: str) -> Rows:
        try:
            output = await self.run("showmount", "--no-headers", "--exports", "--", server)
        except Unavailable as error:
            if "not registered" in error.message or "Unable to receive" in error.message:
                raise Unavailable(
                    Message(
                        "{server} does not list its exports. If it supports only NFSv4, enter the path.", server=server
                    )
                ) from None
            raise
        return [{"path": path, "options": clients} for path, clients in re.findall(r"(?m)^(/.*?)\s+(\S+)$", output)]

    async def cifs(self, server: str, username: str, password: str, domain: str) -> Rows:
        login = [f"--user={username}", *([f"--workgroup={domain}"] if domain else [])] if username else ["--no-pass"]
        words = ("--grepable", "--debuglevel=0", "--configfile=/dev/null", f"--list={server}", *login)
        output = await self.run("smbclient", *words, more={"PASSWD": password} if username else {})
        shares = re.findall(r"(?m)^Disk\|([^|\n]*[^|$\n])\|(.*)$", output)  # without administrative ones
        return [{"share": share, "description": description} for share, description in shares]

    async def volume_groups(self) -> Rows:
        return [{"vg": each["vg_name"]} for each in await self.lvm_report("vgs", "vg_name")]

    async def thin_pools(self, group: str) -> Rows:
        found = await self.lvm_report("lvs", "lv_name,vg_name,lv_attr")
        return [{"lv": each["lv_name"]} for each in found if each["vg_name"] == group and each["lv_attr"][0] == "t"]

    async def zfs(self) -> Rows:
        names = (await self.run("zfs", "list", "-H", "-t", "filesystem", "-o", "name")).splitlines()
        own = ((name, name.rpartition("/")[2]) for name in names)
        return [{"pool": name} for name, last in own if not (pool_name(last) or last.startswith((REPLICA, INCOMING)))]

    async def lvm_report(self, program: str, fields: str) -> Rows:
        output = await self.run(program, "--reportformat", "json", "--units", "b", "--nosuffix", "--options", fields)
        return [row for report in json.loads(output)["report"] for rows in report.values() for row in rows]

    async def run(self, *command: str, more: Mapping[str, str] | None = None) -> str:
        require_program(command[0], SYSTEM_PATH)
        try:
            ran = await self._processes.run(
                *command, timeout_s=SCAN_S, environment={**SYSTEM_ENVIRONMENT, **(more or {})}
            )
        except TimedOut:
            raise Unavailable(Message("The scan timed out.")) from None
        output = ran.text
        if ran.status:
            raise Unavailable(f"{command[0]} failed: {reason_in(output + ran.stderr)}")
        return output
