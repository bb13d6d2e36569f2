"""Finds what could be added as a storage: NFS exports, CIFS shares, volume groups, thin pools and ZFS datasets."""

from __future__ import annotations

import json
import re
import shutil
from collections.abc import Mapping

from cluster.errors import Unavailable
from cluster.formats.pool_names import pool_name
from cluster.message import Message
from cluster.storage import programs
from cluster.storage.pools.zfs_names import INCOMING, REPLICA
from cluster.storage.subprocesses import SILENT, Subprocesses

SCAN_S, AT_ONCE = 15.0, 4
Rows = list[dict[str, str]]


class Scanner:
    """Every method raises Unavailable with the reason."""

    def __init__(self) -> None:
        self._processes = Subprocesses(AT_ONCE)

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
        if not shutil.which(command[0], path=programs.ENVIRONMENT["PATH"]):
            raise programs.not_installed(command[0])
        try:
            ran = await self._processes.run(
                *command, timeout_s=SCAN_S, environment={**programs.ENVIRONMENT, **(more or {})}
            )
        except Unavailable as error:
            raise Unavailable(Message("The scan timed out.")) if error.message == SILENT else error from None
        output = ran.output.decode(errors="replace")
        if ran.status:
            raise Unavailable(f"{command[0]} failed: {programs.reason_in(output + ran.trouble)}")
        return output
