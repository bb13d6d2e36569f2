"""Every route to a file's content applies the file's declaration, and rights follow their guest."""

import pytest

from cluster.control.access_requests import AclChange, UserAdd, UserRemove
from cluster.control.storage_requests import PoolAdd, PoolChange
from cluster.control.store_requests import (
    StoreCheck,
    StoreDiff,
    StoreHistory,
    StoreList,
    StoreRead,
    StoreShow,
    StoreWrite,
)
from cluster.errors import Forbidden, InvalidInput
from cluster.replica.operations import digest_of
from cluster.store_files import guest_lifecycle
from tests.cast import ALICE, BOB, CHARLIE
from tests.node.alone import alone, named

ROOT, GUEST = "root@pam", "nodes/alpha/qemu-server/100.conf"
SECRETS = {
    "domains.cfg": b"openid: shown\n\tclient-key MARKER\n\ttfa type=yubico,key=MARKER,id=1\n#\tClient-Key  MARKER\n",
    "domains.cfg.bak": "openid: shown\r\n\tclient-key MARKER\r\n".encode("utf-16"),
    "user.cfg~": b"user:shown@pve:1:0:::::MARKER:\n",
    "alerts.cfg": b'webhook: a\n\tdisable\n\turl https://shown.invalid/MARKER?MARKER\n\ttemplate {"k": "MARKER"}\n',
    "datacenter.cfg": b"http_proxy: http://me:MARKER@MARKER@shown.invalid:3128\n",
    "status.cfg": b"influxdb: shown\n\ttoken MARKER\n",
    GUEST: b"name: shown\ncipassword: MARKER\n\n[PENDING]\ncipassword:MARKER\n\n[old]\n cipassword : MARKER\n",
    f"{GUEST}.tmp.1": b"name: shown\ncipassword: MARKER\n",
    "nodes/alpha/deleted-guests/101-1.conf": b"name: shown\ncipassword: MARKER\n",
}


@pytest.fixture
async def node(tmp_path):
    async with alone(tmp_path / "alpha") as node:
        for user, role in ((ALICE, "PVEAuditor"), (BOB, "PVESysAdmin"), (CHARLIE, "Administrator")):
            await node.ask(UserAdd(ROOT, user))
            await node.ask(AclChange(ROOT, "/", roles=(role,), users=(user,)))
        yield node


async def write(node, path, data):
    return named((await node.ask(StoreWrite(path, data)))["revision"])


def routes(path, revision, user):
    path = "./" + path.replace("/", "//")
    return StoreRead(path, user=user), StoreShow(path, revision, user=user), StoreDiff(path, newer=revision, user=user)


async def test_secrets_are_masked_on_every_route(node):
    for path, data in SECRETS.items():
        for request in routes(path, await write(node, path, data), ALICE):
            shown = str(await node.ask(request))
            assert "shown" in shown and "MARKER" not in shown and digest_of(data) not in shown, request
        assert (await node.ask(StoreRead(path)))["data"] == data
        is_whole = (await node.ask(StoreRead(path, user=CHARLIE)))["data"] == data
        assert is_whole == (path in ("alerts.cfg", "datacenter.cfg"))


async def test_a_masked_file_cannot_be_saved(node):
    for path in ("domains.cfg", "alerts.cfg", "datacenter.cfg", GUEST):
        await write(node, path, SECRETS[path])
        masked = (await node.ask(StoreRead(path, user=ALICE)))["data"]
        with pytest.raises(InvalidInput, match="masked"):
            await write(node, path, masked)
        assert "masked" in (await node.ask(StoreCheck(path, masked)))["errors"][0]["sentence"]
        assert (await node.ask(StoreRead(path)))["data"] == SECRETS[path]


async def test_a_guests_files_need_vm_audit(node):
    others = (f"{GUEST}~", "nodes/alpha/deleted-guests/100-1.conf", "sdn/pve-ipam-state.json")
    for path in (GUEST, "firewall/100.fw", "backups/100.json", *others):
        for request in (*routes(path, await write(node, path, b"\n"), BOB), StoreHistory(path, user=BOB)):
            with pytest.raises(Forbidden, match=r"VM\.Audit"):
                await node.ask(request)
        assert await node.ask(StoreList(path.rpartition("/")[0], user=BOB)) == []
        assert path not in str(await node.ask(StoreHistory("", user=BOB)))
    await node.ask(AclChange(ROOT, "/vms/100", roles=("PVEAuditor",), users=(BOB,)))
    assert [each["name"] for each in await node.ask(StoreList("nodes/alpha/qemu-server", user=BOB))] == ["100.conf"]


async def test_rights_on_a_free_id_are_reported_unless_they_were_granted_in_advance(node):
    async def warnings():
        data = (await node.ask(StoreRead("user.cfg")))["data"]
        return [each["sentence"] for each in (await node.ask(StoreCheck("user.cfg", data)))["warnings"]]

    tree = node.daemon.local_store.tree
    await write(node, "user.cfg", tree.read("user.cfg") + f"acl:1:/vms/100:{BOB}:PVEVMAdmin:\n".encode())
    await node.ask(AclChange(BOB, "/vms/100", roles=("PVEVMAdmin",), users=(BOB,)))  # not his to confirm
    assert [BOB in each and "/vms/100" in each for each in await warnings()] == [True]
    await node.ask(AclChange(ROOT, "/vms/100", roles=("PVEVMAdmin",), users=(BOB,)))
    await node.ask(PoolAdd(user=ROOT, poolid="lab"))
    await node.ask(PoolChange(user=ROOT, poolid="lab", vms=("100",)))
    change = guest_lifecycle.created(tree, 100, GUEST, b"", user=ROOT)
    assert await warnings() == change.warnings == []
    await node.daemon.local_store.driver.propose(change.operations, user=ROOT, door="api")
    await node.daemon.local_store.driver.propose(guest_lifecycle.rolled_back(tree, 100), user=ROOT, door="api")
    assert b"pool:lab::100:" in tree.read("user.cfg")


async def test_a_new_user_with_a_deleted_users_name_has_no_rights_in_the_trash(node):
    store, trash = node.daemon.local_store, "nodes/alpha/deleted-guests/100-1.conf"
    await write(node, GUEST, b"")
    await node.ask(AclChange(ROOT, "/vms/100", roles=("PVEVMAdmin",), users=(ALICE, BOB)))
    await store.driver.propose(guest_lifecycle.deleted(store.tree, 100, trash=trash), user=ROOT, door="api")
    await node.ask(UserRemove(ROOT, BOB))
    await node.ask(UserAdd(ROOT, BOB))
    await store.driver.propose(
        guest_lifecycle.restored(store.tree, 100, trash, GUEST, ROOT).operations, user=ROOT, door="api"
    )
    assert f"acl:1:/vms/100:{ALICE}:".encode() in store.tree.read("user.cfg")
