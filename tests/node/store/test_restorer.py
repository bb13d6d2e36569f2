"""A restore from the history, and a reapplied change, write settings only. On a real daemon."""

from __future__ import annotations

from collections.abc import AsyncIterator
from pathlib import Path
from typing import Any

import pytest

from cluster.control.access_requests import AclChange, TokenAdd, TokenRemove, UserAdd, UserRemove
from cluster.control.guest_requests import CreateGuest
from cluster.control.store_requests import StoreConflictRestore, StoreRestore
from cluster.errors import Changed, Conflict, Unauthenticated
from cluster.node.store.conflict_handlers import id_of
from cluster.node.store.editor import Editor
from cluster.replica.log import chained
from cluster.replica.messages import Point
from cluster.replica.operations import AnyOperation, Command, Mkdir, Remove, Rename, Write, encode_body
from cluster.secret import Secret
from cluster.store import base
from tests.node.alone import Alone, alone, named
from tests.node.backup.office import ROOT, Office

ON_ALPHA, ON_BETA = "nodes/alpha/qemu-server/100.conf", "nodes/beta/qemu-server/100.conf"
NEVER_REWOUND = (
    "priv/corosync.key", "priv/corosync.key.active", "priv/migration-ca.json", "priv/join-tokens.json",
    "priv/token.cfg", "priv/shadow.cfg", "priv/tfa.cfg", "priv/sessions.cfg", "ha/manager_status",
    "sdn/pve-ipam-state.json", "nodes/alpha/deleted-guests/7-1.conf", "priv/removed/gamma/node/config",
)  # fmt: skip


@pytest.fixture
async def node(tmp_path: Path) -> AsyncIterator[Alone]:
    async with alone(tmp_path / "alpha", hypervisor="simulated") as started:
        yield started


def read(node: Alone, path: str) -> bytes | None:
    return node.daemon.local_store.tree.read(path)


def now(node: Alone) -> str:
    return named(list(node.daemon.local_store.revision))


def writes(files: dict[str, str]) -> list[AnyOperation]:
    folders = [Mkdir(path.rpartition("/")[0], parents=True) for path in files if "/" in path]
    return [*folders, *(Write(path, text.encode()) for path, text in files.items())]


async def operate(node: Alone, *operations: AnyOperation) -> str:
    """A change by one of Quire's own operations."""
    await node.daemon.local_store.driver.propose(operations, user=ROOT, door="api")
    return now(node)


def reasons(result: dict[str, Any]) -> dict[str, str]:
    return {each["path"]: each["reason"] for each in result["skipped"]}


def discard(node: Alone, monkeypatch: pytest.MonkeyPatch, *operations: AnyOperation) -> str:
    entry = chained(Point(3, 11), 4, encode_body(Command("r", 7, 1_000, ROOT, "api", operations)))
    monkeypatch.setattr(node.daemon.local_store.disk, "conflicts", lambda limit: (base.Conflict(1, entry),))
    return id_of(entry)


async def test_no_restore_rewinds_a_key_a_token_or_live_state(node: Alone) -> None:
    old, new = (dict.fromkeys((*NEVER_REWOUND, "ha/notes"), text) for text in ("{}", "{ }"))
    then = await operate(node, *writes(old), Mkdir("priv/lock/old", parents=True))
    await operate(node, *writes(new), Remove("priv/lock/old"), Mkdir("priv/lock/new"))
    for path in ("priv", "nodes", ""):
        result = await node.ask(StoreRestore(path, then))
        assert {each: read(node, each) for each in NEVER_REWOUND} == dict.fromkeys(NEVER_REWOUND, b"{ }")
        assert [each.name for each in node.daemon.local_store.tree.listing("priv/lock")] == ["new"]
    assert result["paths"] == ["ha/notes"]
    assert reasons(result).keys() == {*NEVER_REWOUND, "priv/lock/old", "priv/lock/new"}
    for path in NEVER_REWOUND:
        with pytest.raises(Conflict, match=f"{path} cannot be restored"):
            await node.ask(StoreRestore(path, then))


@pytest.mark.parametrize("path", ["", "nodes/alpha", "nodes/beta", ON_ALPHA, ON_BETA])
async def test_a_migrated_guest_gets_its_settings_where_it_is_now(node: Alone, path: str) -> None:
    then = await operate(node, *writes({ON_ALPHA: "memory: 512\nscsi0: local:100/vm-100-disk-0.raw\n"}))
    moved = "memory: 1024\nscsi0: nas:100/vm-100-disk-0.raw\n"
    await operate(node, Mkdir("nodes/beta/qemu-server", parents=True), Rename(ON_ALPHA, ON_BETA))
    await operate(node, Write(ON_BETA, moved.encode()))
    result = await node.ask(StoreRestore(path, then))
    assert (read(node, ON_ALPHA), read(node, ON_BETA)) == (None, moved.replace("1024", "512").encode())
    assert result["paths"] == [ON_BETA] and "scsi0" in reasons(result)[ON_BETA]


async def test_a_new_guest_stays_and_a_deleted_one_does_not_return(node: Alone) -> None:
    new, trash = "nodes/alpha/qemu-server/101.conf", "nodes/alpha/deleted-guests/100-4000000000.conf"
    then = await operate(node, *writes({ON_ALPHA: "name: old\n", "firewall/100.fw": "[RULES]\n"}))
    await operate(node, *writes({trash: "name: old\n"}), Remove(ON_ALPHA), Remove("firewall/100.fw"))
    await operate(node, *writes({new: "name: new\n", "firewall/101.fw": "[RULES]\n"}))
    result = await node.ask(StoreRestore("", then))
    assert [path for path in (ON_ALPHA, "firewall/100.fw") if read(node, path)] == []
    assert all(read(node, path) for path in (new, trash, "firewall/101.fw"))
    assert "was deleted" in reasons(result)[ON_ALPHA] and "was created" in reasons(result)[new]


async def test_a_guest_does_not_get_the_settings_or_permissions_of_its_ids_former_guest(node: Alone) -> None:
    users = "user:bob@pve:1:0::::::\n"
    then = await operate(
        node, *writes({ON_ALPHA: "name: old\n", "user.cfg": f"{users}acl:1:/vms/100:bob@pve:PVEVMAdmin:\n"})
    )
    await operate(node, Remove(ON_ALPHA), Write("user.cfg", users.encode()))
    await operate(node, Write(ON_ALPHA, b"name: new\n"))
    result = await node.ask(StoreRestore("", then))
    assert read(node, ON_ALPHA) == b"name: new\n" and b"/vms/100" not in read(node, "user.cfg")
    assert "another guest" in reasons(result)[ON_ALPHA] and result["returning"] == []


async def test_a_running_guest_gets_its_hardware_settings_as_pending_changes(node: Alone) -> None:
    await Office(node).done(CreateGuest({"name": "new", "cores": "1"}, 100, True))
    running = read(node, ON_ALPHA)
    then = await operate(node, Write(ON_ALPHA, running.replace(b"cores: 1", b"cores: 2").replace(b"new", b"old")))
    await operate(node, Write(ON_ALPHA, running))
    await node.ask(StoreRestore("", then))
    config = node.daemon.guests.files.here(100).config
    assert (config.main["name"], config.main["cores"], config.pending) == ("old", "1", {"cores": "2"})


@pytest.mark.parametrize("path", ["", "nodes/alpha/qemu-server", ON_ALPHA])
async def test_a_config_that_was_deleted_by_hand_returns(node: Alone, path: str) -> None:
    text = "scsi0: local:100/vm-100-disk-0.raw\nname: web\n"
    then = await operate(node, *writes({ON_ALPHA: text}))
    await node.change(Remove(ON_ALPHA))
    result = await node.ask(StoreRestore(path, then))
    assert read(node, ON_ALPHA) == text.encode() and "vm-100-disk-0.raw" in result["warnings"][0]


async def test_a_renamed_node_keeps_its_name_and_a_removed_one_stays_removed(node: Alone) -> None:
    storage = "dir: fast\n\tpath /fast\n\tnodes {}\n"
    files = {"nodes/beta/host.fw": "old", "nodes/gamma/host.fw": "old", "storage.cfg": storage.format("beta,gamma")}
    then = await operate(node, *writes(files))
    for former, name in (("beta", "delta"), ("delta", "omega")):
        renamed = writes({f"nodes/{name}/host.fw": "new", f"priv/renamed/{name}": f"{former}\n"})
        await operate(node, *renamed, Remove(f"nodes/{former}/host.fw"), Remove(f"nodes/{former}"))
    await operate(node, Remove("nodes/gamma/host.fw"), Remove("nodes/gamma"), Write("storage.cfg", b""))
    await operate(node, *writes({"nodes/joined/host.fw": "new"}))
    result = await node.ask(StoreRestore("", then))
    assert [each.name for each in node.daemon.local_store.tree.listing("nodes")] == ["alpha", "joined", "omega"]
    assert (read(node, "nodes/omega/host.fw"), read(node, "nodes/joined/host.fw")) == (b"old", b"new")
    assert read(node, "storage.cfg") == storage.format("omega").encode()
    assert {"nodes/gamma/host.fw", "nodes/joined/host.fw", "storage.cfg"} <= reasons(result).keys()


async def test_the_preview_names_who_returns_and_revoked_credentials_stay_revoked(node: Alone) -> None:
    await node.ask(UserAdd(ROOT, "bob@pve", Secret("correct horse")))
    secret = (await node.ask(TokenAdd(ROOT, "bob@pve", "ci")))["value"]
    await node.ask(AclChange(ROOT, "/vms", ["PVEVMAdmin"], users=["bob@pve"]))
    then = now(node)
    await node.ask(UserRemove(ROOT, "bob@pve"))
    preview = await node.ask(StoreRestore("", then, dry_run=True))
    assert b"bob@pve" not in read(node, "user.cfg")
    result = await node.ask(StoreRestore("", then))
    with pytest.raises(Unauthenticated):
        node.daemon.access.tokens.check(f"bob@pve!ci={secret}")
    assert b"bob" not in read(node, "priv/shadow.cfg") and b"bob@pve!ci" in read(node, "user.cfg")
    assert result["returning"] == preview["returning"]
    assert [(each["kind"], each["name"], each["description"]) for each in preview["returning"]] == [
        ("user", "bob@pve", "User bob@pve, without a password"),
        ("token", "bob@pve!ci", "API token bob@pve!ci, without its secret"),
        ("permission", "bob@pve", "Role PVEVMAdmin on /vms for bob@pve"),
    ]


SCHEDULES = "snapshot-schedules.cfg"
SCHEDULE = b"schedule: nightly\n\tall 1\n\towner bob@pve\n"


def ticket_of(node: Alone, user: str) -> str:
    sessions = node.daemon.access.sessions
    return sessions.issue(user, sessions.issue_at_s(user))


async def test_a_user_whom_a_restore_removes_loses_what_a_deleted_user_loses(node: Alone) -> None:
    await node.ask(UserAdd(ROOT, "ann@pve", Secret("correct horse")))
    then = now(node)
    await node.ask(UserAdd(ROOT, "bob@pve", Secret("correct horse")))
    for user in ("ann@pve", "bob@pve"):
        await node.ask(TokenAdd(ROOT, user, "ci"))
    factors = b'{"users": {"bob@pve": {"totp": [{"id": "1", "entry": "otpauth://totp/x?secret=AAAA"}]}}}'
    await operate(node, Write("priv/tfa.cfg", factors), Write(SCHEDULES, SCHEDULE))
    ticket = ticket_of(node, "bob@pve")
    preview = await node.ask(StoreRestore("user.cfg", then, dry_run=True))
    await node.ask(StoreRestore("user.cfg", then, plan=preview["plan"]))
    assert [path for path in ("priv/shadow.cfg", "priv/tfa.cfg", SCHEDULES) if b"bob" in read(node, path)] == []
    assert read(node, "priv/token.cfg") == b"" and b"ann:" in read(node, "priv/shadow.cfg")
    with pytest.raises(Unauthenticated):
        node.daemon.access.sessions.verify(ticket)


async def test_a_new_user_accepts_no_earlier_ticket(node: Alone) -> None:
    await node.ask(UserAdd(ROOT, "bob@pve"))
    ticket = ticket_of(node, "bob@pve")
    await node.write("user.cfg", "")
    await node.ask(UserAdd(ROOT, "bob@pve"))
    assert node.daemon.access.verify(ticket_of(node, "bob@pve"))
    with pytest.raises(Unauthenticated):
        node.daemon.access.verify(ticket)


async def test_a_schedule_returns_with_its_owner_but_not_to_a_namesake(node: Alone) -> None:
    await node.ask(UserAdd(ROOT, "bob@pve"))
    then = await operate(node, Write(SCHEDULES, SCHEDULE))
    await node.ask(UserRemove(ROOT, "bob@pve"))
    assert SCHEDULES in (await node.ask(StoreRestore("", then, dry_run=True)))["paths"]
    await node.ask(UserAdd(ROOT, "bob@pve"))
    with pytest.raises(Conflict, match="its owner bob@pve was deleted"):
        await node.ask(StoreRestore(SCHEDULES, then))


async def test_a_restore_is_refused_if_more_would_return_than_its_preview_named(node: Alone) -> None:
    await node.ask(UserAdd(ROOT, "bob@pve"))
    for name in ("one", "two"):
        await node.ask(TokenAdd(ROOT, "bob@pve", name))
    then = now(node)
    await node.ask(TokenRemove(ROOT, "bob@pve", "one"))
    preview = await node.ask(StoreRestore("", then, dry_run=True))
    await node.ask(TokenRemove(ROOT, "bob@pve", "two"))
    with pytest.raises(Changed, match="since the preview"):
        await node.ask(StoreRestore("", then, plan=preview["plan"]))
    assert b"token" not in read(node, "user.cfg")


async def test_a_restore_is_refused_if_it_would_delete_a_user_that_its_preview_did_not_name(node: Alone) -> None:
    await node.ask(UserAdd(ROOT, "ann@pve"))
    then = now(node)
    await node.ask(UserAdd(ROOT, "bob@pve"))
    preview = await node.ask(StoreRestore("", then, dry_run=True))
    await node.ask(UserAdd(ROOT, "carol@pve"))
    with pytest.raises(Changed, match="since the preview"):
        await node.ask(StoreRestore("", then, plan=preview["plan"]))
    assert b"carol" in read(node, "user.cfg")


async def test_a_reapplied_change_writes_settings_only(node: Alone, monkeypatch: pytest.MonkeyPatch) -> None:
    identity = "smbios1: uuid=5c0e7a52-6f0e-4d3c-9a55-0c1d2e3f4a5b\n"
    await operate(node, *writes({ON_BETA: f"memory: 1024\n{identity}", "priv/token.cfg": ""}))
    files = {"priv/token.cfg": "root@pam!old secret\n", "ha/manager_status": "{}", "a.cfg": "lost"}
    change = discard(node, monkeypatch, *writes(files))
    result = await node.ask(StoreConflictRestore(change))
    assert [read(node, path) for path in files] == [b"", None, b"lost"]
    assert reasons(result).keys() == {"priv/token.cfg", "ha/manager_status"}

    change = discard(node, monkeypatch, *writes({ON_ALPHA: f"lock: migrate\nmemory: 512\n{identity}"}))
    await node.ask(StoreConflictRestore(change))
    assert (read(node, ON_ALPHA), read(node, ON_BETA)) == (None, f"memory: 512\n{identity}".encode())

    with pytest.raises(Conflict, match="never restored"):
        await node.ask(StoreConflictRestore(discard(node, monkeypatch, Write("priv/corosync.key", b"revoked"))))


async def test_a_restore_is_planned_again_after_a_concurrent_write(
    node: Alone, monkeypatch: pytest.MonkeyPatch
) -> None:
    then = await operate(node, Write("a.cfg", b"old"))
    await operate(node, Write("a.cfg", b"new"))
    commit, races = Editor.commit, [Write("a.cfg", b"newer")]

    async def overtaken(*arguments):
        while races:
            await operate(node, races.pop())
        return await commit(*arguments)

    monkeypatch.setattr(Editor, "commit", overtaken)
    await node.ask(StoreRestore("", then))
    assert not races and read(node, "a.cfg") == b"old"
