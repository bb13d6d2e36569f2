"""The URLs of dialogs that have moved since release 0.3.0."""

from tests.datacenter.reader import Reader
from tests.datacenter.storage_pages import node as node
from tests.datacenter.storage_pages import shown


async def test_volumes_are_deleted_at_the_former_urls(node, tmp_path):
    await node.write("storage.cfg", f"dir: vm\n\tpath {tmp_path / 'vz'}\n\tcontent images,iso\n")
    root = Reader(node, "root@pam")
    for action, tab, folder, name in (
        ("remove", "iso", "template", "iso/a.iso"),
        ("delete-disk", "images", "images", "100/vm-100-disk-0.raw"),
    ):
        file, keys = tmp_path / "vz" / folder / name, {"node": "alpha", "storage": "vm", "volume": f"vm:{name}"}
        file.parent.mkdir(parents=True, exist_ok=True)
        file.write_bytes(bytes(512))
        await shown(root, file.name, f"/storage/alpha/vm/{tab}")
        assert file.name in await root.page(f"/storage/alpha/vm/{action}", **keys)
        assert (await root.post(f"/storage/alpha/vm/{action}", **keys)).status_code == 200
        await shown(root, "No files" if tab == "iso" else "No volumes", f"/storage/alpha/vm/{tab}")


async def test_options_that_are_now_applied_redirect_to_their_dialogs(node):
    root = Reader(node, "root@pam")
    for option in ("http_proxy", "tag-style", "user-tag-access", "registered-tags"):
        url = f"/datacenter/options/compatibility/edit-{option}"
        assert (await root.post(url)).status_code == 308
        assert "<dialog" in await root.page((await root.get(url, option=option))["Location"])
