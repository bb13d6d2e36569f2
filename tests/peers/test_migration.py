"""Quire's plan refuses what Proxmox VE refuses, and sends the same volumes to the same storages in the same way.

Names and formats are not compared. Cases that make one of Proxmox VE's own steps fail are
held to "nothing hinders"; `tests/node/migration/` makes each of ours fail.
"""

import json

import pytest

from cluster.guests.config import parse
from cluster.guests.config_volumes import volumes_of
from cluster.guests.migration import Host, Image, Migrant, Space
from cluster.guests.migration_planner import plan, storage_map
from cluster.guests.volume_ids import storage_of
from tests.peers import peer_data

DATA = json.loads(peer_data("guests/migration.json").read_text())
OUR_WORDS = {
    "non-replicated snapshot": "snapshots", "local file/device": "local device", "local cdrom": "local device",
    "VM is locked": "VM is locked", "is not available": "storage 'local-lvm' is not available on node 'pve2'",
    "aliased": "two names",
}  # fmt: skip
GOES = {
    "149_running_missing_option_withlocaldisks": "local disks go along without being asked for",
    "149_running_missing_option_online": "refused after the plan, in the same words",
}
REFUSED = {
    "105_running_replicated": "nothing is replicated, so its snapshots would have to be mirrored",
    "4567_targetstorage_dirotherdir": "libvirt's saved memory names the disks by their paths",
}
COPIED = {"local-lvm:vm-341-disk-0": "UEFI's settings are copied, and QEMU sends them with the memory once more"}
POOLS = {"lvmthin": "lvmthin", "lvm": "lvmthin", "zfspool": "zfspool", "rbd": "rbd"}


def host(name: str) -> Host:
    spaces = {
        key: Space(bool(one.get("shared")), active=name in one.get("nodes", name), pool=POOLS.get(one["type"], ""))
        for key, one in DATA["storages"].items()
    }
    return Host(name, storages=spaces, converts_disks=True)


def image(volume: str) -> Image:
    storage, _, name = volume.partition(":")
    return Image(f"{DATA['storages'][storage].get('pool', storage)}/{name}", DATA["source_volumes"][volume]["size"], 0)


@pytest.mark.parametrize("case", DATA["cases"], ids=lambda case: case["name"])
def test_the_plan_agrees(case: dict) -> None:
    given, expected, source = case["input"], case["expect"], host(case["input"]["source"])
    config, storages = parse(given["config"].encode()), storage_map(given["options"].get("targetstorage", ""))
    images = {one: image(one) for one in volumes_of(config) if one in DATA["source_volumes"] and not source.shares(one)}
    found = plan(Migrant(given["vmid"], config, images, given["running"]), source, host(given["target"]), storages)
    told = " ".join(map(str, found.hindrances))
    if case["name"] in REFUSED:
        assert "snapshot" in told
    elif "fails" in given or case["name"] in GOES:
        assert told == ""
    elif "error" in expected:
        assert next(ours for theirs, ours in OUR_WORDS.items() if theirs in expected["error"]) in told
    else:
        mirrored = ("mirrored", "replicated") if given["running"] else ()
        assert told == ""
        assert {(one.volume, storage_of(one.to), one.mirrored) for one in found.transfers} == {
            (one["from"], storage_of(one["to"]), one["how"] in mirrored and one["from"] not in COPIED)
            for one in expected["volumes"]
            if one["how"] != "left behind"
        }
