"""Proxmox VE's sample guest configs."""

import json
from collections.abc import Iterator
from pathlib import PurePath

from cluster.guests.config import parse
from cluster.guests.cpu import HostCpu, custom_models
from cluster.guests.machine import Node, describe
from cluster.guests.source import Source
from tests.peers import peer_data

DETAILED = json.loads(peer_data("guests/configs.json").read_text())
MORE = json.loads(peer_data("more/guests/configs.json").read_text())
HOST = DETAILED["host"]
STORAGES = HOST["storages"] | MORE["host"]["storages"]
GUEST_ID = 8006
# VMs that Quire does not run, and why.
NOT_RUN = {
    "aarch64/simple-arm-host": "nodes are x86-64",
    "aarch64/simple-x86-on-arm-host": "nodes are x86-64",
    "simple-btrfs": "the storage type btrfs, whose disks default to another cache mode, is not supported",
    "old-qemu": "the package requires QEMU 7.2",
    **dict.fromkeys(
        ("q35-linux-hostpci-template", "efi-raw-template", "simple1-template"),
        "a template is never started: backups read its disks without a VM",
    ),
}
CASES = {case["name"]: case for case in (*DETAILED["cases"], *MORE["cases"]) if case["name"] not in NOT_RUN}
STARTING = [name for name, case in CASES.items() if "error" not in case["expect"] and name != "aarch64/simple-arm"]


def source_of(volume):
    if volume.startswith("/"):
        return Source(volume, is_block=volume.startswith("/dev/"))
    name, _, rest = volume.partition(":")
    storage, format_ = STORAGES[name], PurePath(rest).suffix[1:] or "raw"
    if "vgname" in storage:
        return Source(f"/dev/{storage['vgname']}/{rest}", format_, is_block=True)
    if storage.get("krbd"):
        return Source(f"/dev/rbd-pve/{storage['fsid']}/{storage['pool']}/{rest}", is_block=True)
    if "path" not in storage:
        return Source("")  # reached over the network
    owner, _, file = rest.rpartition("/")
    if owner == "iso":
        return Source(f"{storage['path']}/template/iso/{file}")
    return Source(f"{storage['path']}/images/{owner}/{file}", format_)


def machine_of(name):
    node = Node(
        source_of,
        qemu=CASES[name].get("host", {}).get("qemu", "11.0.0"),
        cpu=HostCpu(HOST["defaults"]["cpu_vendor"], HOST["defaults"]["physical_address_bits"]),
        cpu_models=custom_models(HOST["cpu_models_conf"].encode()),
    )
    return describe(parse(CASES[name]["config"].encode()), GUEST_ID, node)


def configs(data: object) -> Iterator[str]:
    if isinstance(data, dict):
        for key, value in data.items():
            yield from [value] if key == "config" and isinstance(value, str) else configs(value)
    elif isinstance(data, list):
        for item in data:
            yield from configs(item)
