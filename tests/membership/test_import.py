"""Joining with content: what a node has of its own comes along as planned, and all of it is in the copy as well."""

from __future__ import annotations

from typing import Any

import pytest

from cluster.availability.master_role import STALE_LOCKS
from cluster.errors import Conflict, PeerRefused, Unavailable
from cluster.guests import adoption
from cluster.guests.config import GuestConfig, render
from cluster.membership.join.import_plan import plan_import
from cluster.membership.join.in_use import Taken, taken
from cluster.membership.join.plan import plan_join
from cluster.membership.join.workflow import preview_join
from cluster.secret import Secret
from tests.membership.world import FINGERPRINTS, PASSWORD

OWN = {
    "nodes/beta/qemu-server/100.conf": b"scsi0: fast:vm-100-disk-0,size=8G\nname: web\n",
    "nodes/beta/lxc/104.conf": b"rootfs: other:104/disk.raw\n",
    "nodes/beta/config": b"description: beta\n",
    "nodes/old/config": b"left\n",
    "firewall/100.fw": b"[RULES]\n",
    "storage.cfg": b"dir: local\n\tpath /var/lib/vz\n\ndir: fast\n\tpath /beta\n\tnodes beta\n"
    b"\nnfs: far\n\tserver 10.9.0.1\n",
    "user.cfg": b"user:mallory@pve:1:0::::::\n",
    "priv/tfa.cfg": b"{}",
    "notes.txt": b"beta's",
    "same.txt": b"same",
    "mappings/pci.cfg": b"card\n",
}
THEIRS = {
    "nodes/alpha/qemu-server/100.conf": b"cores: 1\n",
    "nodes/alpha/qemu-server/101.conf": b"cores: 1\n",
    "storage.cfg": b"dir: local\n\tpath /var/lib/vz\n\ndir: fast\n\tpath /alpha\n",
    "notes.txt": b"alpha's",
    "same.txt": b"same",
}


def becomes(own: dict[str, bytes], theirs: Taken) -> dict[tuple[str, str], str]:
    return {(row.path, row.what): row.becomes for row in plan_import(own, "beta", theirs).rows}


def test_a_plan_says_of_each_file_and_section_what_becomes_of_it() -> None:
    assert becomes(OWN, taken(THEIRS)) == {
        ("storage.cfg", "dir: local"): "kept",
        ("storage.cfg", "dir: fast"): "renamed",
        ("storage.cfg", "nfs: far"): "kept",
        ("nodes/beta/qemu-server/100.conf", "guest 100"): "re-numbered",
        ("nodes/beta/lxc/104.conf", "guest 104"): "kept",
        ("nodes/beta/config", ""): "kept",
        ("nodes/old/config", ""): "dropped",
        ("firewall/100.fw", ""): "re-numbered",
        ("user.cfg", ""): "dropped",
        ("priv/tfa.cfg", ""): "dropped",
        ("notes.txt", ""): "renamed",
        ("same.txt", ""): "kept",
        ("mappings/pci.cfg", ""): "kept",
    }


def test_a_guest_gets_the_lowest_number_that_neither_side_has_and_follows_its_storage() -> None:
    plan = plan_import(OWN, "beta", taken(THEIRS))
    assert plan.files["nodes/beta/qemu-server/102.conf"] == b"scsi0: fast-beta:vm-100-disk-0,size=8G\nname: web\n"
    assert plan.files["nodes/beta/lxc/104.conf"] == OWN["nodes/beta/lxc/104.conf"]
    assert plan.files["firewall/102.fw"] == b"[RULES]\n" and plan.files["notes-beta.txt"] == b"beta's"
    assert tuple(plan.sections["storage.cfg"]) == (
        b"dir: fast-beta\n\tpath /beta\n\tnodes beta\n", b"nfs: far\n\tserver 10.9.0.1\n\tnodes beta\n",
    )  # fmt: skip


def test_where_nothing_collides_nothing_is_renamed() -> None:
    assert set(becomes(OWN, Taken()).values()) == {"kept", "dropped"}
    assert plan_import({}, "beta", Taken()).rows == ()


def test_a_name_that_is_taken_twice_gets_a_number() -> None:
    theirs = taken({"notes.txt": b"1", "notes-beta.txt": b"2", "a.d/x": b"1"})
    plan = plan_import({"notes.txt": b"3", "a.d/x": b"2"}, "beta", theirs)
    assert set(plan.files) == {"notes-beta-2.txt", "a.d/x-beta"}


@pytest.fixture
async def two(world: Any) -> Any:
    await world.create(world.alpha)
    world.alpha.disk.store.files |= THEIRS
    world.beta.disk.store.files |= OWN
    return world


async def test_what_was_planned_is_in_the_cluster_and_all_of_it_in_the_copy(two: Any) -> None:
    story = await two.join(two.beta, two.alpha, brings=True)
    files = two.alpha.disk.store.files
    assert files == two.beta.disk.store.files
    assert files["nodes/beta/qemu-server/102.conf"].startswith(b"scsi0: fast-beta:")
    assert files["nodes/alpha/qemu-server/100.conf"] == b"cores: 1\n" and files["notes.txt"] == b"alpha's"
    assert files["storage.cfg"].startswith(THEIRS["storage.cfg"]) and b"\nnfs: far\n" in files["storage.cfg"]
    assert "user.cfg" not in files
    assert OWN.items() <= two.beta.disk.backups["store-0"].files.items()
    assert "re-numbered. Gets ID 102" in story.text
    assert "Import this node's configuration: OK, " in story.text


async def test_the_plan_is_told_before_anything_is_asked_for(two: Any) -> None:
    before = [host.disk.snapshot() for host in two.network.hosts]
    plan = plan_join(two.beta, two.alpha.address, FINGERPRINTS[two.alpha.address], Secret(PASSWORD), brings=True)
    told = await preview_join(two.beta, plan, two.peer, "root@pam", two.clock)
    assert told.obstacle == "" and any("Gets ID 102" in line for line in told.warnings)
    assert "Guest 100 becomes 102, but its backups" in told.warnings[0]
    assert [host.disk.snapshot() for host in two.network.hosts] == before


async def test_without_being_asked_nothing_comes_along(two: Any) -> None:
    for path in [path for path in OWN if "qemu-server" in path or "lxc" in path]:
        del two.beta.disk.store.files[path]
    story = await two.join(two.beta, two.alpha)
    assert two.alpha.disk.store.files.items() >= THEIRS.items() and "notes-beta.txt" not in two.alpha.disk.store.files
    assert "kept in the backup" in story.text


@pytest.mark.parametrize("error", [Unavailable("The disk does not answer."), Conflict("Changed meanwhile.")])
async def test_a_join_whose_import_fails_stands_and_says_that_the_copy_has_it(two: Any, error: Exception) -> None:
    two.beta.fail["store_clean"] = error
    story = await two.join(two.beta, two.alpha, brings=True)
    assert any("previous configuration is in the backup" in line for line in story.lines)
    assert OWN.items() <= two.beta.disk.backups["store-0"].files.items()


async def test_a_peer_that_does_not_tell_what_it_has_is_joined_all_the_same(two: Any) -> None:
    def refuse(path: str, answer: Any) -> Any:
        if path.endswith("/taken"):
            raise PeerRefused("not here")
        return answer

    two.before_answer = refuse
    story = await two.join(two.beta, two.alpha, brings=True)
    assert "not known yet" in story.text and "nodes/beta/qemu-server/102.conf" in two.alpha.disk.store.files


@pytest.mark.parametrize(("running", "joins"), [(100, False), (555, True)])
async def test_a_machine_runs_through_a_join_unless_it_gets_another_id(two: Any, running: int, joins: bool) -> None:
    two.beta.machines = frozenset({running})
    plan = plan_join(two.beta, two.alpha.address, FINGERPRINTS[two.alpha.address], Secret(PASSWORD), brings=True)
    told = await preview_join(two.beta, plan, two.peer, "root@pam", two.clock)
    assert told.obstacle == "" if joins else "Shut down these guests first" in told.obstacle


WEB, CONTAINER = "nodes/beta/qemu-server/100.conf", "nodes/beta/lxc/104.conf"


async def test_a_forced_join_keeps_running_guests_with_their_storages_and_firewall(two: Any) -> None:
    own = {"nodes/beta/qemu-server/105.conf": b"scsi0: fast:105/vm-105-disk-0.raw\n", "firewall/105.fw": b"[RULES]\n"}
    two.beta.disk.store.files |= own
    two.beta.machines = frozenset({104, 105})
    story = await two.join(two.beta, two.alpha, force=True)
    files = two.alpha.disk.store.files
    assert files["nodes/beta/qemu-server/105.conf"] == b"scsi0: fast-beta:105/vm-105-disk-0.raw\n"
    assert (files[CONTAINER], files["firewall/105.fw"]) == (OWN[CONTAINER], b"[RULES]\n")
    assert (
        b"dir: fast-beta\n\tpath /beta\n\tnodes beta\n" in files["storage.cfg"] and b"far" not in files["storage.cfg"]
    )
    assert not {WEB, "nodes/beta/qemu-server/102.conf", "notes-beta.txt", "firewall/100.fw"} & files.keys()
    assert (OWN | own).items() <= two.beta.disk.backups["store-0"].files.items()
    assert "guest 105): kept" in story.text


async def test_a_forced_join_keeps_an_adopted_vm_under_a_free_id(two: Any) -> None:
    config = render(GuestConfig(main={"name": "old"}, special={adoption.SECTION: {adoption.UUID: "1"}}))
    two.beta.disk.store.files[WEB] = config
    await two.join(two.beta, two.alpha, force=True)
    assert two.alpha.disk.store.files["nodes/beta/qemu-server/102.conf"] == config


@pytest.mark.parametrize("wish", [{"force": True}, {"brings": True}])
@pytest.mark.parametrize("known_before", [True, False])
async def test_a_running_guest_whose_id_is_taken_prevents_the_join(two: Any, wish: dict, known_before: bool) -> None:
    def hide(path: str, answer: Any) -> Any:
        if path.endswith("/taken") and not known_before:
            raise PeerRefused("not with a token")
        return answer

    two.before_answer, two.beta.machines = hide, frozenset({100})
    before = two.without_version(two.alpha), two.beta.disk.store.files.copy()
    sentence = await two.failed(two.join(two.beta, two.alpha, **wish))
    assert "Shut down these guests first" in sentence and "100" in sentence
    assert (two.without_version(two.alpha), two.beta.disk.store.files) == before


async def test_a_forced_rejoin_leaves_a_running_guest_that_the_cluster_has_on_this_node(two: Any) -> None:
    two.alpha.disk.store.files[CONTAINER] = b"hostname: newer\n"
    two.beta.machines = frozenset({104})
    await two.join(two.beta, two.alpha, force=True)
    assert {path: data for path, data in two.alpha.disk.store.files.items() if "/lxc/" in path and "beta" in path} == {
        CONTAINER: b"hostname: newer\n"
    }


async def test_a_guest_started_while_the_join_waits_is_kept(two: Any) -> None:
    def start(path: str, answer: Any) -> Any:
        if path.endswith("/nodes/beta"):
            two.beta.machines = frozenset({104})
        return answer

    two.before_answer = start
    await two.join(two.beta, two.alpha, force=True)
    assert CONTAINER in two.alpha.disk.store.files


async def test_undoing_a_join_is_refused_while_a_guest_runs_that_would_vanish(two: Any) -> None:
    await two.join(two.beta, two.alpha, brings=True)
    memory = two.memory(two.beta)
    (two.folder / "beta/store-0").touch()
    two.beta.machines = frozenset({102, 104})  # 102 was 100 before the join
    with pytest.raises(Conflict, match=r"invisible: 102\. "):
        await memory.to_undo(two.beta, two.clock.unix_s())
    two.beta.machines = frozenset({104})
    assert await memory.to_undo(two.beta, two.clock.unix_s())


@pytest.mark.parametrize("known_in_advance", [True, False])
async def test_a_renumbered_guests_backups_are_reported_once(two: Any, known_in_advance: bool) -> None:
    start = two.beta.start_engine

    async def start_after_the_id_is_taken() -> None:
        two.alpha.disk.store.files |= THEIRS
        await start()

    if not known_in_advance:
        del two.alpha.disk.store.files["nodes/alpha/qemu-server/100.conf"]
        two.beta.start_engine = start_after_the_id_is_taken
    story = await two.join(two.beta, two.alpha, brings=True)
    assert story.text.count("Guest 100 becomes 102, but its backups") == story.text.count("Gets ID 102") == 1


def test_a_guest_with_backups_causes_a_warning_and_is_named_before_the_cluster_is_known() -> None:
    own = OWN | {"backups/100.json": b"{}"}
    assert "Guest 100 becomes 102" in plan_import(own, "beta", taken(THEIRS)).warnings[0]
    assert [row.what for row in plan_import(own, "beta", Taken()).rows if "retention" in row.sentence] == ["guest 100"]


def test_a_guest_that_the_cluster_already_has_on_this_node_is_not_duplicated() -> None:
    """After a forced leave, both stores have the config. A copy under another ID would share its disks."""
    both = {path: OWN[path] for path in ("nodes/beta/qemu-server/100.conf", "firewall/100.fw")}
    plan = plan_import(both, "beta", taken(both))
    assert (plan.files, plan.warnings, plan.notes) == ({}, (), ())


@pytest.mark.parametrize(
    ("node", "storage", "server", "is_shared"),
    [
        ("beta", "local", "a", True),
        ("alpha", "nas", "a", True),
        ("alpha", "local", "a", False),
        ("alpha", "nas", "b", False),
    ],
)
@pytest.mark.parametrize(("folder", "key"), [("qemu-server", "scsi0"), ("lxc", "rootfs")])
def test_a_guest_whose_disks_the_cluster_already_uses_is_imported_locked(node, storage, server, is_shared, folder, key):
    config, nas = f"{key}: {storage}:100/vm-100-disk-0.raw\n".encode(), "nfs: nas\n\tserver {}\n\texport /vm\n"
    own = {f"nodes/beta/{folder}/100.conf": config + b"cores: 2\n", "storage.cfg": nas.format("a").encode()}
    theirs = {f"nodes/{node}/{folder}/100.conf": config, "storage.cfg": nas.format(server).encode()}
    plan = plan_import(own | {"backups/100.json": b"{}"}, "beta", taken(theirs))
    assert ("backups/101.json" in plan.files) != is_shared
    imported = plan.files[f"nodes/beta/{folder}/101.conf"]
    assert (b"lock: " in imported) == is_shared and b"cores: 2" in imported
    assert not any(f"lock: {each}".encode() in imported for each in STALE_LOCKS), "a failover would unlock it"
    assert any("delete its old backups" in each for each in (*plan.warnings, *plan.notes)) != is_shared
    assert any("Guest 101 is locked" in each for each in plan.warnings) == is_shared
