"""ZFS volumes and replicas on a simulated pool. Real ZFS is in `tests/hosts/`."""

from itertools import pairwise

import pytest

from cluster.errors import Conflict, Unavailable
from cluster.process.base import Result
from cluster.storage.drivers import volumes_of
from cluster.storage.usage import Usage
from tests.storage.programs import defined
from tests.storage.programs import programs as programs

USUAL = {"referenced": "3", "creation": "4", "volblocksize": "16384", "used": "30", "avail": "70", "guid": "7"}
FILE_SYSTEM = "-o acltype=posixacl -o xattr=sa"
VM, CT = "vm-1-a", "subvol-1-b"


def simulated(programs, text, settings=""):
    """`text` has the datasets in `tank`, oldest first, as `NAME,PROPERTY=VALUE`. Returns the driver and the model."""
    model = {"tank": {}}
    for name, *values in (each.split(",") for each in text.split()):
        model[f"tank/{name}"] = dict(each.split("=") for each in values)

    def kind(name):
        own = "volume" if "vm-" in name or "base-" in name else "filesystem"
        return "snapshot" if "@" in name else "bookmark" if "#" in name else own

    def values(name, columns):
        size = {"volsize": "100"} if kind(name) == "volume" else {"refquota": "200", "mountpoint": f"/{name}"}
        known = {"name": name, "type": kind(name), **USUAL, **size, **model[name]}
        return [known.get(each, "-") for each in columns.split(",")]

    def below(top, depth):
        rests = {name: name.removeprefix(top) for name in model if name.startswith(top)}
        return [name for name, rest in rests.items() if rest[:1] in "/@#" and sum(map(rest.count, "/@#")) <= depth]

    def zfs(_, verb, *words):
        options, last = dict(pairwise(words)), words[-1]
        if verb in ("list", "get") and last not in model:
            return Result(1, b"", f"cannot open '{last}': dataset does not exist")
        if verb == "list":
            names = (
                each for each in below(last, int(options.get("-d", 0))) if kind(each) in options.get("-t", kind(each))
            )
            return "".join("\t".join(values(each, options["-o"])) + "\n" for each in names)
        if verb == "get" and "all" in words:
            return "".join(f"{last}\t{key}\t{value}\n" for key, value in model[last].items() if key == "compression")
        if verb == "get":
            return "\n".join(values(last, words[-2]))
        programs.run("ZFS", verb, *(each.replace("tank/", "") for each in words))
        for name in below(words[-2] if verb == "rename" else last, 9) if verb in ("rename", "destroy") else ():
            properties = model.pop(name)
            if verb == "rename":
                model[name.replace(words[-2], last)] = properties
        return ""

    programs.answers["^zfs "] = zfs
    return volumes_of(defined("zfspool", f"pool tank|{settings}")), model


def changes(programs):
    return [each.removeprefix("ZFS ") for each in programs.taken()]


def left(model):
    return {each.removeprefix("tank/") for each in model} - {"tank"}


def test_a_rename_takes_the_snapshots_along_and_can_be_repeated(programs):
    volumes, model = simulated(programs, f"{CT} {CT}@old view_{CT}_old {VM} vm-1-taken")
    for _ in range(2):
        volumes.rename(CT, "subvol-1-z")
    with pytest.raises(Conflict):
        volumes.rename(VM, "vm-1-taken")
    assert left(model) == {"subvol-1-z", "subvol-1-z@old", VM, "vm-1-taken"}


def test_sizes_and_health(programs):
    volumes, _ = simulated(programs, f"{CT} base-9-a {VM},origin=tank/base-9-a@__base__ replica_vm-2-a other")
    assert [(each.name, each.format, each.size, each.used, each.made_s) for each in volumes.list(guest=1)] == [
        (f"base-9-a/{VM}", "raw", 100, 3, 4),
        (CT, "subvol", 200, 3, 4),
    ]
    assert [volumes.look(each)[1] for each in (VM, CT)] == [f"/dev/zvol/tank/{VM}", f"/tank/{CT}"]
    for health, reported in (("ONLINE", ""), ("DEGRADED", "DEGRADED")):
        programs.answers["^zpool list"] = f"rpool\tFAULTED\ntank\t{health}\n"
        assert volumes.usage() == Usage(100, 30, 70, health=reported)
    programs.answers["^zpool list"] = "tank\tSUSPENDED\n"
    with pytest.raises(Unavailable, match="SUSPENDED"):
        volumes.usage()


def test_the_commands_of_each_change(programs):
    pool = f"{VM} {VM}@s {VM}@__x1__ {CT},mounted=yes {CT}@s,pve-storage:refquota=50 basevol-9-a basevol-9-a@__base__"
    for settings, act, given, *commands in (
        ("", "allocate", (2, (1 << 20) + 1, "raw"), "create -V 2097152 vm-2-disk-0"),
        ("sparse 1|blocksize 4M", "allocate", (2, 1, "raw"), "create -s -b 4M -V 4194304 vm-2-disk-0"),
        ("", "allocate", (2, 9, "subvol"), f"create {FILE_SYSTEM} -o refquota=9 subvol-2-disk-0"),
        ("", "allocate", (2, 0, "subvol"), f"create {FILE_SYSTEM} -o refquota=none subvol-2-disk-0"),
        ("", "resize", (VM, 101), f"set volsize=1048576 {VM}"),
        ("", "resize", (CT, 201), f"set refquota=201 {CT}"),
        ("", "snapshot", (CT, "create", "t"), f"snapshot -o pve-storage:refquota=200 {CT}@t"),
        ("", "snapshot", (CT, "apply", "s"), f"rollback -r {CT}@s", f"set refquota=50 {CT}", f"unmount {CT}"),
        ("", "snapshot", (VM, "apply", "s"), f"rollback -r {VM}@s"),
        ("", "drop_snapshots", (VM, "__x"), f"destroy {VM}@__x1__"),
        ("", "become_base", (VM,), f"rename {VM} base-1-a", "snapshot base-1-a@__base__"),
        ("", "link", (2, "basevol-9-a"), f"clone {FILE_SYSTEM} -o refquota=200 basevol-9-a@__base__ subvol-2-disk-0"),
        ("", "finish_receiving", (VM, 9, {}), f"set refreservation=auto {VM}"),
        ("sparse 1", "finish_receiving", (VM, 9, {"@s": {"a:b": "c"}, "@gone": {"a:b": "c"}}), f"set a:b=c {VM}@s"),
    ):  # fmt: skip
        getattr(simulated(programs, pool, settings)[0], act)(*given)
        assert changes(programs) == commands, act


def test_newer_snapshots_and_clones_are_never_lost(programs):
    volumes, _ = simulated(programs, f"{VM} {VM}@old,clones=tank/vm-2-a {VM}@new")
    for act in (lambda: volumes.snapshot(VM, "apply", "old"), lambda: volumes.free(VM)):
        with pytest.raises(Conflict):
            act()
    assert changes(programs) == []


def test_only_outdated_generations_of_the_guest_are_deleted(programs):
    others = (
        f"vm-2-a vm-2-a@__replica_1__ replica_vm-2-b replica_vm-2-b@__replica_1__ {VM} {VM}@mine {VM}@__replica_2__"
    )
    volumes, model = simulated(
        programs,
        (
            f"{others} {VM}@__replica_1__ replica_vm-1-c replica_vm-1-c@__replica_1__ incoming_vm-1-c "
            "incoming_vm-1-c@__replica_1__ incoming_vm-1-c@mine incoming_vm-1-c@__replica_2__ replica_vm-1-gone"
        ),
    )
    volumes.prune_generations([1], ["2"])
    assert volumes.settle_replicas(1, "2") == (["vm-1-c"], []) and volumes.replica_guests() == [1, 2]
    assert left(model) == {*others.split(), "replica_vm-1-c", "replica_vm-1-c@mine", "replica_vm-1-c@__replica_2__"}


def test_a_failover_keeps_the_volume_that_is_in_the_way(programs):
    volumes, model = simulated(programs, f"{VM} {VM}-stale-0 replica_{VM} replica_{VM}@__replica_2__")
    assert volumes.activate_replica(VM, "2", 100) == (f"nas:{VM}-stale-1", [])
    assert left(model) == {VM, f"{VM}@__replica_2__", f"{VM}-stale-0", f"{VM}-stale-1"}
    assert f"bookmark {VM}@__replica_2__ {VM}#replica_origin_2" in changes(programs)
    with pytest.raises(Conflict):
        volumes.activate_replica(VM, "3", 100)


def test_a_former_volume_becomes_a_replica_only_if_a_sync_would_lose_nothing_else(programs):
    generation = f"{CT}@__replica_1__"
    for more, after, is_replica in (
        (generation, "failover", True), ("", "migration", False), (f"{generation} replica_{CT}", "migration", False),
        (f"{generation} {CT}@mine", "failover", False), (f"{generation} {CT}@mine", "migration", True),
        (f"{generation} {CT}/child", "failover", False), (f"{generation},clones=tank/a", "failover", False),
    ):  # fmt: skip
        volumes, model = simulated(programs, f"{CT},compression=zstd {more}")
        assert volumes.demote(CT, after) == ("" if is_replica else f"nas:{CT}-stale-0"), (more, after)
        saved = f'set quire:properties={{"compression": "zstd", "refquota": "200"}} {CT}'
        assert CT not in left(model) and (saved in changes(programs)) == is_replica


def test_a_sync_builds_on_the_bookmark_of_its_job_or_of_the_last_move(programs):
    volumes, _ = simulated(programs, f"{VM} {CT} {VM}#replica_origin_1,guid=5 {VM}#replica_j_2 {VM}#replica_j_3")
    assert volumes.replication_base([VM, CT], "j", "") == ("1", "replica_origin_1", {VM: "5"})
    assert volumes.replication_base([VM, CT], "j", "2") == ("2", "replica_j_2", {VM: "7"})
    volumes.begin_replication([VM, CT], "j", "2", "4")
    assert changes(programs)[:2] == [f"destroy {VM}#replica_j_3", f"snapshot {VM}@__replica_4__ {CT}@__replica_4__"]
