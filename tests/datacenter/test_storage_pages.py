"""The Storage and Images pages, and the page of one storage, over a real daemon."""

from __future__ import annotations

import re
from pathlib import Path

import pytest

from cluster.node.outgoing.web_file import WebFiles
from tests.cast import ALICE
from tests.datacenter.conftest import Visitor
from tests.datacenter.reader import Reader, text
from tests.datacenter.storage_pages import PLACE, shown
from tests.datacenter.storage_pages import node as node
from tests.node.alone import Alone
from tests.node.outgoing.web import DATA, served
from tests.waiting import until_shown


async def test_an_image_is_fetched_by_its_address_and_removed(node: Alone, tmp_path: Path) -> None:
    root = Reader(node, "root@pam")
    await until_shown(lambda: root.page(f"{PLACE}/fetch"), "alpha/vm")  # the storage is being measured
    node.daemon.downloads._web = WebFiles(local=True)  # the web of this test is this very machine
    with served() as web:
        asked = {"url": f"{web.url}/pub/debian-12.iso?mirror=1", "place": "alpha/vm", "checksum": ""}
        wrong = await root.post(f"{PLACE}/fetch", **{**asked, "checksum": "abc"})
        assert wrong.status_code == 422 and 'data-field="checksum"' in text(wrong)
        assert (await root.post("/storage/alpha/vm/actions/fetch", **asked)).status_code == 200
        page = await shown(root, "/library/remove?")
    assert "ISO image" in page and "2.0 MiB" in page
    assert (tmp_path / "vz/template/iso/debian-12.iso").read_bytes() == DATA
    assert "debian-12.iso" in await root.page("/storage/alpha/vm/iso")
    assert (await root.get("/storage/alpha/missing")).status_code == 404
    assert (await Reader(node, ALICE).get("/storage/alpha/vm")).status_code == 404
    one = {"node": "alpha", "storage": "vm", "volume": "vm:iso/debian-12.iso"}
    assert (await root.post(f"{PLACE}/remove", **one)).status_code == 200
    assert "No images" in await root.page(PLACE)


async def test_the_images_page_names_a_storage_that_it_cannot_list(node: Alone, tmp_path: Path) -> None:
    await node.write("storage.cfg", f"dir: nas\n\tpath {tmp_path}\n\tcontent iso\n\tshared 1\n\tis_mountpoint 1\n")
    root = Reader(node, "root@pam")
    assert "This list is incomplete" in await shown(root, "nas: Nothing is mounted")
    assert "alpha/nas" not in await root.page(f"{PLACE}/fetch")


async def test_a_directory_storage_and_its_backup_retention_are_edited(node: Alone) -> None:
    root, url = Reader(node, "root@pam"), "/datacenter/storage/storages/edit-dir"

    async def save(**fields: str) -> str:
        digest = re.findall(r'name="digest" value="(\w+)"', await root.page(url, storage="vm"))[0]
        response = await root.post(url, storage="vm", content=["iso", "backup"], digest=digest, **fields)
        assert response.status_code == 200, text(response)
        return node.daemon.local_store.tree.read("storage.cfg").decode()

    assert "prune-backups keep-last=3,keep-daily=7" in await save(**{"keep-last": "3", "keep-daily": "7"})
    assert re.search(r'name="keep-daily"[^>]* value="7"', await root.page(url, storage="vm"))
    refused = await root.post(url, storage="vm", **{"keep-daily": "seven"})
    assert refused.status_code == 422 and 'data-field="keep-daily"' in text(refused)
    assert "prune-backups" not in await save()


@pytest.mark.parametrize(("old", "new"), [("storage/images", "images"), ("machines/bridges", "networks")])
async def test_former_urls_redirect(visitor: Visitor, old: str, new: str) -> None:
    response = await visitor.get(f"/datacenter/{old}")
    assert (response.status_code, response.url) == (302, f"/datacenter/{new}")


async def test_creating_a_pool_requires_its_name_to_be_typed_again(node: Alone) -> None:
    fields = {"name": "thin", "device": "/dev/sdz", "confirm": "thinn"}
    refused = await Reader(node, "root@pam").post("/nodes/alpha/disks/create-lvmthin", **fields)
    assert refused.status_code == 422 and "Type thin to confirm." in text(refused)


async def test_a_restic_storage_is_added_and_editing_it_keeps_its_secrets(node: Alone, tmp_path: Path) -> None:
    root, url = Reader(node, "root@pam"), "/datacenter/storage/storages"
    fields = {"storage": "vault", "content": "backup", "path": str(tmp_path / "stage"), "password": "a long one"}
    fields |= {"restic-repository": str(tmp_path / "repository"), "secret-key": "a long key"}
    assert 'data-field="again"' in text(await root.post(f"{url}/add-restic", again="another", **fields))
    added = await root.post(f"{url}/add-restic", again="a long one", **fields)
    assert added.status_code == 200 and "edit-restic" in text(added), text(added)
    dialog = await root.page(f"{url}/edit-restic", storage="vault")
    assert "a long" not in dialog
    digest = re.findall(r'name="digest" value="(\w+)"', dialog)[0]
    assert (await root.post(f"{url}/edit-restic", storage="vault", content="backup", digest=digest)).status_code == 200
    secrets = [node.daemon.local_store.tree.read(f"priv/storage/vault.{each}").strip() for each in ("pw", "key")]
    assert secrets == [b"a long one", b"a long key"]


async def test_a_storage_administrator_sees_disks_but_not_the_names_of_their_guests(
    node: Alone, tmp_path: Path
) -> None:
    (tmp_path / "vz/images/100").mkdir(parents=True)
    (tmp_path / "vz/images/100/vm-100-disk-0.raw").write_bytes(bytes(512))
    await node.write("storage.cfg", f"dir: vm\n\tpath {tmp_path / 'vz'}\n\tcontent images\n")
    await node.write("nodes/alpha/qemu-server/100.conf", "name: payroll\nscsi0: vm:100/vm-100-disk-0.raw\n")
    root, alice, url = Reader(node, "root@pam"), Reader(node, ALICE), "/storage/alpha/vm"
    await root.post(f"{url}/permissions/add", storage="vm", who=f"user:{ALICE}", roleid="PVEDatastoreAdmin")
    await shown(root, "100 payroll", f"{url}/images")
    page = await shown(alice, "vm-100-disk-0.raw", f"{url}/images")
    assert "payroll" not in page and "actions/upload" not in page
    for tab in ("", "/backup", "/iso", "/permissions"):
        assert (await alice.get(url + tab)).status_code == 200
    assert (await alice.get("/api2/json/nodes/alpha/storage/local/rrddata", timeframe="hour")).status_code == 403
