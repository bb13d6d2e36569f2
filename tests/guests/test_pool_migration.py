"""The names that disks get when they migrate between files and pools, and what is refused beforehand."""

from dataclasses import replace

import pytest

from cluster.guests.config import Kind, parse
from cluster.guests.config_volumes import volumes_of
from cluster.guests.foreign_data import ForeignData
from cluster.guests.migration import Image, Migrant, Replica, Space
from cluster.guests.migration_planner import plan
from tests.guests.examples import ALPHA, MIB

STORAGES = {
    "local": Space(),
    "tank": Space(pool="zfspool", size_step=MIB),
    "thin": Space(pool="lvmthin", size_step=4 * MIB),
    "ceph": Space(shared=True, pool="rbd"),
}
FILE, ZVOL = "scsi0: local:100/vm-100-disk-0.qcow2\n", "scsi0: tank:vm-100-disk-0\n"
DATASET = "rootfs: tank:subvol-100-disk-0\n"


def planned(text, to, running=False, foreign=(), replicated=False, **target):
    config = parse(text.encode(), Kind.CONTAINER if text.startswith("rootfs") else Kind.MACHINE)
    images = {each: Image(each, 10 * MIB, MIB, foreign=ForeignData(*foreign)) for each in volumes_of(config)}
    alpha = replace(ALPHA, storages=STORAGES, converts_disks=True)
    replicas = {"beta": Replica(frozenset(images), frozenset(images))} if replicated else {}
    migrant = Migrant(100, config, images, running, MIB, MIB, replicas=replicas)
    return plan(migrant, alpha, replace(alpha, name="beta", **target), {"": to})


@pytest.mark.parametrize(
    ("text", "to", "volume", "by_zfs"),
    [
        (FILE, "thin", "thin:vm-100-disk-0", False),
        (ZVOL, "local", "local:100/vm-100-disk-0.raw", False),
        (f"{ZVOL}[before]\n{ZVOL}", "local", "local:100/vm-100-disk-0.qcow2", False),
        (ZVOL, "tank", "tank:vm-100-disk-0", True),
        (DATASET, "tank", "tank:subvol-100-disk-0", True),
    ],
)
def test_a_disk_gets_a_name_and_format_that_the_target_supports(text, to, volume, by_zfs):
    found = planned(text, to)
    assert [(each.to, each.by_zfs) for each in found.transfers] == [(volume, by_zfs)] and not found.hindrances


def test_an_existing_volume_on_the_target_is_not_overwritten():
    (transfer,) = planned(FILE, "thin", volumes=frozenset({"thin:vm-100-disk-0"})).transfers
    assert transfer.to == "thin:vm-100-disk-1"


@pytest.mark.parametrize(
    ("text", "to", "more", "cause"),
    [
        (DATASET, "thin", {}, "only to ZFS"),
        (FILE, "ceph", {"running": True}, "Ceph at once"),
        (FILE, "thin", {"running": True}, "multiple of 4 MiB"),
        (FILE, "thin", {"converts_disks": False}, "runs a release"),
    ],
)
def test_what_cannot_be_converted_is_refused(text, to, more, cause):
    (hindrance,) = planned(text, to, **more).hindrances
    assert cause in hindrance.cause


@pytest.mark.parametrize(
    ("text", "to", "running", "is_updated", "lost"),
    [
        (ZVOL, "tank", False, True, []),
        (DATASET, "tank", True, True, []),
        (ZVOL, "tank", False, False, ["sync."]),
        (ZVOL, "tank", True, True, ["daily.", "sync."]),
        (ZVOL, "thin", False, True, ["daily.", "sync."]),
    ],
)
def test_the_plan_names_the_snapshots_and_properties_that_would_be_lost(text, to, running, is_updated, lost):
    found = planned(text, to, running, [("daily",), ("sync",)], sets_zfs_properties=is_updated)
    assert [each.cause.split()[-1] for each in found.warnings] == lost and not found.hindrances


def test_a_volume_with_child_datasets_does_not_migrate():
    assert "docker" in planned(DATASET, "tank", foreign=[(), (), ("subvol-100-disk-0/docker",)]).refusal


@pytest.mark.parametrize("text", [FILE, ZVOL, DATASET])
def test_a_replicated_volume_needs_no_space_and_keeps_its_properties(text):
    target = {"lends_replicas": True, "sets_zfs_properties": True}
    found = planned(text, "", running=True, foreign=((), ("sync",) * (text != FILE)), replicated=True, **target)
    assert found.replicated and not (found.copied or found.room().total() or found.warnings)


@pytest.mark.parametrize(
    ("text", "differences"),
    [
        (FILE, {"lends_replicas": False}),
        (FILE, {"to": "tank"}),
        (ZVOL, {"volumes": {"tank:vm-100-disk-0": MIB}}),
        (ZVOL, {"foreign": [("manual",)]}),
        (f"{FILE}[before]\n{FILE}", {"replicates_snapshots": True}),
        (f"{ZVOL}[before]\n{ZVOL}", {}),
        (f"{FILE}scsi1: tank:vm-100-disk-1\n", {}),
        ("scsi0: thin:vm-100-disk-0\n", {}),
        ("scsi0: tank:base-100-disk-0\n", {}),
    ],
)
def test_a_guest_that_its_replica_cannot_reproduce_is_copied_in_full(text, differences):
    found = planned(text, **{"to": "", "replicated": True, "lends_replicas": True} | differences)
    assert found.copied and not found.replicated
