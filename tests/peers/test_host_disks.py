"""The disk list and SMART reports, against pve-storage's test data."""

import json

import pytest

from cluster.host_disks import inventory, smart
from cluster.host_disks.inventory import Device, Facts
from tests.peers import peer_data

CASES = json.loads(peer_data("storage/disks.json").read_text())["cases"]
OSD_DETAILS = {"bluestore", "osdencrypted", "journals", "db"}  # difference: Quire does not deploy Ceph
HOLDERS = {"sde1": ["dm-0"]}  # the data has no file for it

each_case = pytest.mark.parametrize("case", CASES, ids=lambda case: case["case"])


def device(given, name, directory):
    files = {
        key.removeprefix(f"{directory}/"): text.strip() for key, text in given.items() if key.startswith(directory)
    }
    parts = [each for each in given.get("partlist", "").split() if each.startswith(name) and each != name]
    udev = inventory.udev_properties(given.get(f"{name}_udevadm", ""))
    return Device(name, files, udev, HOLDERS.get(name, ()), [device(given, each, f"{name}/{each}") for each in parts])


def facts_of(given):
    def table(name, separator=None):
        return [line.split(separator) for line in given.get(name, "").splitlines()]

    volumes = [dict(zip(("devices", "lv_name", "lv_tags"), row, strict=True)) for row in table("lvs", ";")]
    types = json.loads(given.get("lsblk", "{}")).get("blockdevices", ())
    return Facts(
        disks=[device(given, name, name) for name in given["disklist"].split()],
        groups={path: "group" for (path,) in table("pvs")},
        pools=inventory.zfs_members(given.get("zpool", "")),
        mounts=dict(table("mounts")),
        types={each["path"]: (each["parttype"] or "", each["fstype"] or "") for each in types},
        osds=inventory.osds_by_device(volumes),
    )


@each_case
def test_the_list(case):
    given = case["given"]
    reports = {f"/dev/{name}": smart.read(given.get(f"{name}_smart", "")) for name in case["list"]}
    rows = {each["devpath"]: each for each in inventory.rows(facts_of(given), reports)}
    assert len(rows) == len(case["list"])
    for peer in case["list"].values():
        expected = {key: value for key, value in peer.items() if key not in OSD_DETAILS}
        # Difference: the ID of an OSD is always a number.
        expected |= {"osdid": int(peer["osdid"]), "osdid-list": peer["osdid-list"] and [*map(int, peer["osdid-list"])]}
        if case["case"] == "sas":  # difference: the data has no health report for the list, only the full one
            expected |= {"health": "OK", "wearout": 100}
        assert {key: value for key, value in rows[peer["devpath"]].items() if key != "in_use"} == expected


@each_case
def test_the_smart_report(case):
    assert {name: smart.read(case["given"][f"{name}_smart"]) for name in case["smart"]} == case["smart"]
