"""What lies on a storage, by the names clients send."""

from __future__ import annotations

import pytest

from cluster.storage.volumes import Volume
from tests.api.conftest import Api, body, data
from tests.api.fake_node import UPID, FakeNode

CONTENT = "/nodes/alpha/storage/local/content"
NAME = "backup/vzdump-qemu-100-2026_01_31-23_59_59.vma.zst"
BACKUP = Volume(NAME, "backup", "vma.zst", 9, 9, 5, 100, notes="old", protected=True, kind="qemu")


@pytest.fixture
async def image(api: Api) -> str:
    made = await api.post(CONTENT, vmid=100, filename="vm-100-disk-0.qcow2", size="2G", format="qcow2")
    return str(data(made))


async def test_an_image_is_made_and_listed(api: Api, image: str) -> None:
    assert image == "local:100/vm-100-disk-0.qcow2"
    row = {"volid": image, "content": "images", "format": "qcow2", "size": 2 << 30, "used": 0, "vmid": 100}
    (found,) = data(await api.get(CONTENT, content="images", vmid=100))
    assert {name: found[name] for name in row} == row
    assert data(await api.get(CONTENT, vmid=101)) == []


@pytest.mark.parametrize(
    "volume",
    ["local:100/vm-100-disk-0.qcow2", "local%3A100%2Fvm-100-disk-0.qcow2", "100%2Fvm-100-disk-0.qcow2"],
)
async def test_a_volume_is_found_by_its_id_or_its_name_however_it_is_quoted(volume: str, api: Api, image: str) -> None:
    found = data(await api.get(f"{CONTENT}/{volume}"))
    assert (found["path"], found["format"]) == ("/var/lib/vz/images/100/vm-100-disk-0.qcow2", "qcow2")
    assert data(await api.delete(f"{CONTENT}/{volume}")) == UPID
    assert (await api.get(f"{CONTENT}/{volume}")).status_code == 500


async def test_a_backup_has_notes_and_may_be_protected(api: Api, node: FakeNode, image: str) -> None:
    node.volumes["local"].kept[NAME] = BACKUP
    (row,) = data(await api.get(CONTENT, content="backup"))
    assert (row["notes"], row["protected"], row["subtype"], row["vmid"]) == ("old", 1, "qemu", 100)
    assert "protected" in body(await api.delete(f"{CONTENT}/{NAME}"))["message"]
    assert data(await api.call("PUT", f"{CONTENT}/{NAME}", notes="new", protected=0)) is None
    shown = data(await api.get(f"{CONTENT}/{NAME}"))
    assert (shown["notes"], shown["protected"]) == ("new", 0)
    assert data(await api.delete(f"{CONTENT}/{NAME}", delay=5)) is None


async def test_an_id_of_another_storage_is_refused(api: Api) -> None:
    refused = await api.get(f"{CONTENT}/nas:iso/a.iso")
    assert body(refused)["errors"] == {"volume": "does not belong to storage local"}
    assert (await api.get(f"{CONTENT}/iso%2F..%2F..%2Fetc%2Fshadow")).status_code == 400


async def test_a_file_on_the_web_is_looked_at_and_fetched(api: Api) -> None:
    url = "https://example.org/a.iso"
    assert data(await api.get("/nodes/alpha/query-url-metadata", url=url))["filename"] == "a.iso"
    asked = {"url": url, "content": "iso", "filename": "a.iso"}
    assert data(await api.post("/nodes/alpha/storage/local/download-url", **asked)).startswith("UPID:")
    alone = await api.post("/nodes/alpha/storage/local/download-url", **asked, checksum="00")
    assert alone.status_code == 400 and b"checksum-algorithm" in alone.content
    assert (await api.get("/nodes/alpha/query-url-metadata", url="file:///etc/hostname")).status_code == 400
