"""A user or API token inherits nothing from a deleted one that had the same ID."""

import pytest

from cluster.access import hashes, saved_keys
from cluster.access.realm_sync import Entries
from cluster.control import access_requests as access
from cluster.control import snapshot_requests as ask
from cluster.control.realm_requests import RealmAdd, RealmSync
from cluster.errors import Forbidden
from cluster.node.access.ldap_reader import Reader
from cluster.store_files import guest_rights
from tests.node.alone import alone
from tests.node.backup.office import ROOT, Office

EVE, TOKEN = "eve@pve", "eve@pve!ci"
VALUES = {"schedule": "hourly", "keep-last": "1", "all": "1"}


@pytest.fixture
async def office(tmp_path):
    async with alone(tmp_path / "alpha", hypervisor="simulated") as node:
        office = Office(node)
        await office.ask(ask.CreateSnapshotSchedule(ROOT, "roots", VALUES))
        yield office


async def with_schedules(office, user=EVE):
    await office.grant(user, {"/vms/100": "PVEVMAdmin"})
    await office.ask(access.TokenAdd(ROOT, user, "ci", privsep=False))
    for name, owner in (("own", user), ("tokens", f"{user}!ci")):
        await office.ask(ask.CreateSnapshotSchedule(owner, name, VALUES))


async def schedules(office, user):
    return {row["id"]: row for row in await office.ask(ask.SnapshotSchedules(user))}


async def test_a_user_manages_the_schedules_of_their_tokens_but_not_the_reverse(office):
    await with_schedules(office)
    assert [list(await schedules(office, each)) for each in (EVE, TOKEN)] == [["own", "tokens"], ["tokens"]]
    with pytest.raises(Forbidden):
        await office.ask(ask.DeleteSnapshotSchedule(TOKEN, "own"))
    await office.ask(ask.UpdateSnapshotSchedule(EVE, "tokens", {"keep-last": "2"}))
    assert (await schedules(office, EVE))["tokens"]["values"] == VALUES | {"keep-last": "2", "owner": TOKEN}
    await office.ask(ask.DeleteSnapshotSchedule(EVE, "tokens"))


async def test_a_deleted_tokens_schedule_passes_to_its_user_and_is_disabled(office):
    await with_schedules(office)
    await office.ask(access.TokenRemove(EVE, EVE, "ci"))
    row = (await schedules(office, EVE))["tokens"]
    assert row["values"] == VALUES | {"owner": EVE, "disable": "1"} and not row["problems"]
    await office.ask(access.TokenAdd(ROOT, EVE, "ci", privsep=False))
    assert not await schedules(office, TOKEN)


async def test_a_deleted_users_schedules_are_deleted(office):
    await with_schedules(office)
    await office.ask(access.UserRemove(ROOT, EVE))
    assert list(await schedules(office, ROOT)) == ["roots"]


async def test_a_realm_sync_deletes_the_schedules_of_a_vanished_user(office, monkeypatch):
    monkeypatch.setattr(Reader, "read", lambda *_: Entries({"bob@office": {}}, {}))
    await office.ask(RealmAdd(ROOT, "office", "ad", {"server1": "127.0.0.1", "domain": "example.org"}))
    await with_schedules(office, "eve@office")
    await office.done(RealmSync(ROOT, "office", {"scope": "users", "remove-vanished": "entry"}))
    assert list(await schedules(office, ROOT)) == ["roots"]


async def test_a_new_user_inherits_nothing_from_one_that_was_deleted_in_an_editor(office):
    await with_schedules(office)
    trash, read = "nodes/alpha/deleted-guests/100-1-qemu.conf.acl", office.daemon.local_store.tree.read
    granted = guest_rights.GuestRights((guest_rights.Entry(EVE, "PVEVMAdmin", True),))
    await office.node.write(trash, guest_rights.render(granted).decode())
    await office.node.write(hashes.SHADOW, "eve:$5$salt$hash:\n")
    await office.node.write(saved_keys.path_of(EVE), "ssh-ed25519 AAAA\n")
    await office.node.write("user.cfg", "")
    await office.ask(access.UserAdd(ROOT, EVE))
    assert list(await schedules(office, ROOT)) == ["roots"]
    assert not guest_rights.parse(read(trash)).acl and not read(hashes.SHADOW) and not read(saved_keys.path_of(EVE))
