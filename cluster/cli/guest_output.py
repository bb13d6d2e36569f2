"""The text output of `qm` and `pct`. Scripts parse it, so the layout is Proxmox VE's."""

from __future__ import annotations

import math
import re
from collections.abc import Iterable, Iterator, Mapping, Sequence
from typing import TYPE_CHECKING, Any
from urllib.parse import quote

from cluster.cli.output import format_time

if TYPE_CHECKING:
    from cluster.control.guest_requests import GuestStatus, Snapshot

MIB, GIB = 1 << 20, 1 << 30


def vm_lines(guests: Sequence[GuestStatus], *, full: bool) -> Iterator[str]:
    layout = "{:>10} {:<20} {:<10} {:<10} {:>12} {:<10}"
    if guests:
        yield layout.format("VMID", "NAME", "STATUS", "MEM(MB)", "BOOTDISK(GB)", "PID")
    for guest in guests:
        memory, disk = guest.get("maxmem", 0) // MIB, f"{guest.get('maxdisk', 0) / GIB:.2f}"
        status = run_state(guest) if full else guest["status"]
        yield layout.format(guest["vmid"], guest["name"], status, memory, disk, guest.get("pid", 0))


def container_lines(guests: Sequence[GuestStatus]) -> Iterator[str]:
    layout = "{:<10} {:<10} {:<12} {:<20}"
    if guests:
        yield layout.format("VMID", "Status", "Lock", "Name")
    for guest in guests:
        yield layout.format(guest["vmid"], guest["status"], guest.get("lock", ""), guest["name"])


def run_state(guest: GuestStatus) -> str:
    """Only a VM is reported as paused."""
    return guest.get("qmpstatus", guest["status"]) if guest["type"] == "qemu" else guest["status"]


def status_lines(fields: Mapping[str, Any], indent: str = "") -> Iterator[str]:
    for key, value in sorted(fields.items()):
        if isinstance(value, Mapping):
            yield f"{indent}{key}:"
            yield from status_lines(value, indent + "\t")
        elif isinstance(value, float):
            yield f"{indent}{key}: {value:.15g}"
        elif not isinstance(value, list):  # QEMU's latency intervals, which are not configured
            yield f"{indent}{key}: {int(value) if isinstance(value, bool) else value}"


def setting_line(key: str, value: object) -> str:
    """A description is percent-encoded, so that it fits on one line."""
    if key == "description":
        value = re.sub(r"[^ -~]|[%:]", lambda found: "%" + found[0].encode().hex("%").upper(), str(value))
    return f"{key}: {value}"


def update_line(parameters: Mapping[str, Any]) -> str:
    """`qm set` repeats its options."""
    shown: dict[str, Any] = {key: int(value) if isinstance(value, bool) else value for key, value in parameters.items()}
    shown |= {key: ",".join(value) for key, value in shown.items() if isinstance(value, list)}
    if "cipassword" in shown:
        shown["cipassword"] = "<hidden>"
    if re.search(r"\s", shown.get("sshkeys", "")):
        shown["sshkeys"] = quote(shown["sshkeys"], safe="")
    options = (f"-{key} {shown[key]}" for key in sorted(shown.keys() - {"vmid", "digest"}))
    return f"update VM {shown['vmid']}: {' '.join(options)}"


def pending_lines(rows: Iterable[Mapping[str, Any]]) -> Iterator[str]:
    for row in sorted(rows, key=lambda each: each["key"]):
        for name, mark in (("value", "del" if row.get("delete") else "cur"), ("pending", "new")):
            if name in row:
                yield f"{mark} {setting_line(row['key'], row[name])}"


def snapshot_lines(snapshots: Sequence[Snapshot]) -> Iterator[str]:
    """A tree, with the oldest branch first."""
    names = {each["name"] for each in snapshots}
    newest_first = sorted(snapshots, key=lambda each: each.get("snaptime", math.inf))[::-1]
    stack = [(each, "`->") for each in newest_first if each.get("parent") not in names]
    while stack:
        snapshot, arrow = stack.pop()
        taken = format_time(snapshot["snaptime"]) if "snaptime" in snapshot else ""
        description = (snapshot["description"] or "no-description").partition("\n")[0]
        yield f"{arrow} {snapshot['name']}".ljust(31) + f" {taken:<23} {description}"
        stack += [(each, f" {arrow}") for each in newest_first if each.get("parent") == snapshot["name"]]
