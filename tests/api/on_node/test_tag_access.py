"""`user-tag-access` and `registered-tags` restrict the tags that a user may add or remove."""

import pytest

from tests.api.on_node.conftest import NODE
from tests.datacenter.reader import Reader

BOB, VM = "bob@pve", f"{NODE}/qemu/100"


async def test_each_mode_allows_and_suggests_its_tags(site):
    await site.add_vm_admin(BOB)
    for vmid, tag in (("100", "prod"), ("101", "used"), ("102", "hidden")):
        await site.api("POST", f"{NODE}/qemu", vmid=vmid, tags=tag)
    await site.api("PUT", "/access/acl", path="/vms/102", roles="NoAccess", users=BOB)
    tags = ["listed", "used", "hidden", "new", "GOLD"]
    for mode, count in (("none", 0), ("list", 1), ("existing", 2), ("free", 4)):
        options = {"user-tag-access": f"user-allow={mode},user-allow-list=Listed;gold", "registered-tags": "prod;Gold"}
        await site.api("PUT", "/cluster/options", **options)
        for tag in tags:
            response = await site.call(BOB, "PUT", f"{VM}/config", {"tags": f"{tag};prod"})
            assert response.status_code == (200 if tag in tags[:count] else 403), (mode, tag)
            await site.api("PUT", f"{VM}/config", tags="prod")
        assert "tag 'prod'" in await site.failure("PUT", f"{VM}/config", BOB, delete="tags")
        suggested = (await Reader(site.node, BOB).get("/menus/tags")).json()["tags"]
        assert sorted(suggested) == tags[: min(count, 2)]


@pytest.mark.parametrize(("before", "after"), [("web", "prod;web"), ("prod", None)])
async def test_a_rollback_keeps_tags_that_the_user_may_not_change(site, before, after):
    await site.add_vm_admin(BOB)
    await site.node.write("datacenter.cfg", "registered-tags: prod # for backups\n")
    await site.api("POST", f"{NODE}/qemu", vmid="100", tags=before)
    await site.api("POST", f"{VM}/snapshot", snapname="one")
    await site.api("PUT", f"{VM}/config", **({"tags": after} if after else {"delete": "tags"}))
    assert await site.failure("POST", f"{VM}/snapshot/one/rollback", BOB) == "WARNINGS: 1"
    assert site.values(100).get("tags") == after


async def test_a_deployment_is_compared_with_its_template(site):
    await site.add_vm_admin(BOB)
    await site.node.write("datacenter.cfg", "registered-tags: prod;gold\n")
    await site.node.write("nodes/alpha/qemu-server/100.conf", "template: 1\ntags: prod\n")
    for tags, refused in (("web", "prod"), ("prod;gold", "gold")):
        assert f"tag '{refused}'" in await site.failure("POST", f"{VM}/deploy", BOB, tags=tags)
    for values in ({}, {"tags": "prod;web"}):
        assert await site.failure("POST", f"{VM}/deploy", BOB, **values) == "OK"
