"""Replication jobs and their images on real hosts."""

import itertools
from pathlib import Path
from typing import Any

from demo.machines import LOCAL, Machine, lab_of
from demo.visitor import Visit, eventually

IDS, SOON_S, MIB = itertools.count(100), 120.0, 1 << 20


def job(one: Machine) -> str:
    return f"/nodes/{one.node.name}/replication/{one.vmid}-0"


def log(one: Machine) -> str:
    return "\n".join(line["t"] for line in one.node.get(f"{job(one)}/log"))


def ended(one: Machine, before: str = "") -> dict[str, Any]:
    """How the job stands after a run whose log is another than `before`."""

    def look() -> dict[str, Any]:
        text, told = log(one), one.node.get(f"{job(one)}/status")
        has_ended = "end replication job" in text and "will be retried" not in text
        return told if text != before and has_ended and "pid" not in told else {}

    try:
        return eventually("the run has ended", look, SOON_S, pause_s=0.2)
    finally:
        print(log(one))


def copy_now(one: Machine) -> dict[str, Any]:
    before = log(one)
    one.node.post(f"{job(one)}/schedule_now")
    told = ended(one, before)
    assert "error" not in told
    return told


def image(hosts: Visit, name: str, vmid: int, file: str) -> Path:
    return lab_of(hosts).path(name, f"{LOCAL}/images/{vmid}/vm-{vmid}-{file}")


def kept(hosts: Visit, name: str, vmid: int, file: str = "*") -> list[Path]:
    return sorted(lab_of(hosts).path(name, f"{LOCAL}/images/copies/{vmid}").glob(f"vm-{vmid}-{file}/*"))


def move_file(hosts: Visit, one: Machine, folder: str, name: str) -> None:
    """By hand, as after its node has died."""
    there = f"/etc/pve/nodes/{name}/{folder}"
    lab_of(hosts).output(name, ["mkdir", "-p", there])
    lab_of(hosts).output(name, ["mv", f"/etc/pve/nodes/{one.node.name}/{folder}/{one.vmid}.conf", there])
