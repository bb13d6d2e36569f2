"""Thin volumes, with simulated LVM tools. Real LVM is in `tests/hosts/test_storage.py`."""

import json

import pytest

from cluster.errors import Conflict, InvalidInput, NotFound, Unavailable
from cluster.storage.drivers import volumes_of
from cluster.storage.usage import Usage
from cluster.storage.volumes import Volume
from tests.storage.programs import defined
from tests.storage.programs import programs as programs

FIELDS = ("lv_name", "lv_size", "lv_attr", "lv_time", "pool_lv", "data_percent", "metadata_percent", "transaction_id")
REPORT = """data,1000,twi-aotzD-,1,,25.50,4.00,9 dirty,1000,twi-aot---,1,,0.00,1.00,1 root,9,-wi-ao----,1,,,,
vm-1-a,200,Vwi-a-tz--,7,data,10.00,,1 vm-1-a_b,300,Vwi---tz-k,8,data,,,2 vm-2-a,9,Vwi---tz--,1,dirty,,,1
snap_vm-1-a_new,200,Vri---tz-k,1,data,,,10 snap_vm-1-a_old,200,Vri---tz-k,1,data,,,9
snap_vm-1-a_b_own,300,Vri---tz-k,1,data,,,4 base-3-a,9,Vwi---tz--,1,data,,,5"""


def thin(programs, pool="data", more=""):
    rows = [dict(zip(FIELDS, row.split(","), strict=True)) for row in f"{REPORT} {more}".split()]
    programs.answers["^lvs .* pve$"] = json.dumps({"report": [{"lv": rows}]})
    return volumes_of(defined("lvmthin", f"vgname pve|thinpool {pool}"))


def test_usage_volumes_and_snapshots_are_those_of_the_pool(programs):
    volumes = thin(programs)
    assert volumes.usage() == Usage(1000, 255, 745, 0.04, "out of data space")
    assert [(each.name, each.used) for each in volumes.list("rootdir", 1)] == [("vm-1-a", 20), ("vm-1-a_b", -1)]
    assert volumes.look("vm-1-a_b") == (Volume("vm-1-a_b", "images", "raw", 300, 300, 8, 1), "/dev/pve/vm-1-a_b")
    assert (volumes.snapshot_names("vm-1-a"), volumes.snapshot_names("vm-1-a_b")) == (["old", "new"], ["own"])
    assert volumes.list("iso") == [] and programs.taken() == []


def test_the_commands_of_each_change(programs):
    close, remove = "lvchange --activate n pve/vm-1-a", "lvremove --force pve/"
    clone = "lvcreate --snapshot --permission rw --setactivationskip n --name"
    for act, given, *commands in (
        ("allocate", (4, 513, "raw"), "lvcreate --yes --virtualsize 1024b --name vm-4-disk-0 --thinpool pve/data"),
        ("resize", ("vm-1-a", 200)),
        ("resize", ("vm-1-a", 512), "lvextend --size 512b pve/vm-1-a"),
        ("attach", ("vm-1-a_b",), "lvchange --activate y --ignoreactivationskip pve/vm-1-a_b"),
        ("snapshot", ("vm-1-a", "create", "x"), "lvcreate --snapshot --permission r --name snap_vm-1-a_x pve/vm-1-a"),
        ("snapshot", ("vm-1-a", "delete", "old"), f"{remove}snap_vm-1-a_old"),
        ("snapshot", ("vm-1-a", "apply", "old"), close, f"{clone} rollback_vm-1-a pve/snap_vm-1-a_old",
         f"{remove}vm-1-a", "lvrename pve rollback_vm-1-a vm-1-a"),
        ("free", ("vm-1-a",), close, f"{remove}snap_vm-1-a_old pve/snap_vm-1-a_new", f"{remove}vm-1-a"),
        ("unprotect", ("base-3-a",)),
        ("hand_over", ("base-3-a", 4), "lvrename pve base-3-a vm-4-disk-0"),
        ("link", (4, "base-3-a"), "lvchange --permission r pve/base-3-a", "lvchange --setactivationskip y pve/base-3-a",
         f"{clone} vm-4-disk-0 pve/base-3-a"),
    ):  # fmt: skip
        getattr(thin(programs), act)(*given)
        assert programs.taken() == commands, act
    thin(programs, more="base-5-a,9,Vri---tz-k,1,data,,,6").unprotect("base-5-a")
    assert programs.taken() == ["lvchange --permission rw pve/base-5-a"]
    assert thin(programs).link(4, "base-3-a") == "vm-4-disk-0"


def test_snapshots_are_renamed_with_their_volume_also_after_an_interruption(programs):
    snapshots = [f"lvrename pve snap_vm-1-a_{each} snap_vm-1-z_{each}" for each in ("old", "new")]
    thin(programs).rename("vm-1-a", "vm-1-z")
    assert programs.taken() == ["lvrename pve vm-1-a vm-1-z", *snapshots]
    thin(programs, more="vm-5-z,9,Vwi---tz--,1,data,,,5 snap_vm-5-a_old,9,Vri---tz-k,1,data,,,6").rename(
        "vm-5-a", "vm-5-z"
    )
    assert programs.taken() == ["lvrename pve snap_vm-5-a_old snap_vm-5-z_old"]


def test_a_refused_change_runs_no_command(programs):
    for pool, act, given, error in (
        ("dirty", "allocate", (4, 512, "raw"), Conflict),
        ("root", "usage", (), Unavailable),
        ("data", "allocate", (1, 512, "raw", "vm-1-a"), Conflict),
        ("data", "allocate", (4, 512, "raw", "vm-5-a"), InvalidInput),
        ("data", "allocate", (4, 512, "subvol"), InvalidInput),
        ("data", "free", ("vm-2-a",), NotFound),
        ("data", "hand_over", ("vm-1-a", 4), Conflict),
        ("data", "become_base", ("vm-3-a",), Conflict),
        ("data", "snapshot", ("vm-1-a", "create", "old"), Conflict),
        ("data", "snapshot", ("vm-1-a", "delete", "b_own"), NotFound),
    ):
        with pytest.raises(error):
            getattr(thin(programs, pool, "vm-3-a,9,Vwi---tz--,1,data,,,6"), act)(*given)
    assert programs.taken() == []
