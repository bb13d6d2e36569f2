"""The Ceph pages and dialogs, over real daemons with the simulated Ceph."""

import asyncio
import json
import re

import pytest
from django.urls import reverse

from cluster.ceph.maps import Daemon
from cluster.errors import Conflict
from cluster.storage.ceph import lockout
from datacenter.nodes.power import has_ceph
from datacenter.tasks import receipts
from tests.browser.walk import CEPH
from tests.datacenter.ceph_rig import rig as rig
from tests.datacenter.dialog_form import errors, open_form, submit
from tests.datacenter.reader import text
from tests.datacenter.translations import marking, unmarked  # noqa: F401
from tests.node.ceph.rig import NETWORK, WAIT_S
from tests.waiting import until

PAGE = "/datacenter/ceph"


async def shown(rig, tab, words, present=True):
    async with asyncio.timeout(WAIT_S):
        while (words in (page := await rig.root.page(PAGE + tab))) != present:
            rig["alpha"].ceph.watch.refresh_soon()
    return page


async def finished(rig, response):
    """The status of the task that a dialog has started, if any."""
    assert response.status_code == 200, text(response)
    upid = json.loads(response.headers.get(receipts.HEADER, "{}")).get("receipt")
    return await rig.finish(upid) if upid else "OK"


async def run(rig, dialog, **typed):
    assert await finished(rig, await submit(rig.root, f"{PAGE}/{dialog}", **typed)) == "OK"


def dialogs_in(html):
    return re.findall(rf'hx-(?:get|post)="({PAGE}/[^"]+)"[^>]*hx-target="#dialog-slot"(?! disabled)', html)


async def test_a_failed_deployment_is_retried_and_then_operated_from_the_tables(rig, monkeypatch):
    async def fail(_log):
        raise Conflict("The mirror is <b>unreachable</b>.")

    assert dialogs_in(await rig.root.page(f"{PAGE}/osds")) == [f"{PAGE}/cluster/deploy"]
    assert dialogs_in(await rig.auditor.page(PAGE)) == []
    chosen = {"network": "other", "other-network": NETWORK, "disks": ",".join(await rig.disks("/dev/sdc"))}
    assert errors(await submit(rig.auditor, f"{PAGE}/cluster/deploy", **chosen))
    with monkeypatch.context() as patched:
        patched.setattr(rig["beta"].ceph.host, "install", fail)
        assert await finished(rig, await submit(rig.root, f"{PAGE}/cluster/deploy", **chosen)) != "OK"
    retry, cancel = dialogs_in(await shown(rig, "", "The mirror is"))
    assert b"<b>unreachable" not in (await rig.root.get(PAGE)).content
    assert "The packages stay installed" in await rig.root.page(cancel)
    assert await finished(rig, await rig.root.post(retry, **await open_form(rig.root, cancel))) == "OK"
    await shown(rig, "", "Ceph is healthy")

    await until(lambda: has_ceph(rig["alpha"].publisher.current().node("alpha")))
    assert "Do not reboot" not in await rig.root.page(reverse("maintenance-plan"), node="alpha")
    await run(rig, "flags/set?flag=noout")
    await shown(rig, "", f'href="{PAGE}/configuration">Flags')
    await run(rig, "flags/clear?flag=noout")
    await shown(rig, "", "Ceph is healthy")
    assert "min_size 1" in await rig.root.page(f"{PAGE}/pools/create", check="1", name="fast", size="3", min_size="1")
    assert "freeze" in await rig.root.page(f"{PAGE}/pools/create", check="1", name="fast", size="2", min_size="2")
    assert "only 2 of its 3 replicas" in await rig.root.page(f"{PAGE}/osds/out", check="1", osdid="0")
    assert "min_size" in errors(await submit(rig.root, f"{PAGE}/pools/edit?name=ceph", size="5", min_size="4"))
    assert "pg_num_min" in errors(await submit(rig.root, f"{PAGE}/pools/edit?name=ceph", pg_num="16"))
    await run(rig, "pools/edit?name=ceph", pg_num="16", pg_num_min="8")
    assert (await rig["alpha"].ceph.pools.settings("ceph"))["pg_num"] == 16
    await run(rig, "pools/create", name="fast")
    await shown(rig, "/pools", "edit?name=fast")
    assert await finished(rig, await submit(rig.root, f"{PAGE}/pools/edit?name=fast", size="2")) == "WARNINGS: 1"
    await shown(rig, "/pools", "2 / 2")
    assert "confirm" in errors(await submit(rig.root, f"{PAGE}/pools/delete?name=fast", confirm="ceph"))
    await run(rig, "pools/delete?name=fast", confirm="fast", remove_storages="1")
    await shown(rig, "/pools", "edit?name=fast", present=False)
    await run(rig, "mds/create", node="alpha")
    await run(rig, "fs/create")
    await shown(rig, "/pools", "cephfs_metadata")
    await run(rig, "osds/scrub?osdid=0")
    assert 'data-reviewed="refused"' in text(await rig.root.post(f"{PAGE}/cluster/retire-node/review", name="beta"))

    await rig["beta"].ceph.host.stop(Daemon("mon", "beta"))
    await shown(rig, "/services", "Out of quorum")
    assert "note-bad" in await rig.root.page(f"{PAGE}/mon/stop", check="1", node="alpha", service="mon.alpha")
    plan = await rig.root.page(reverse("maintenance-plan"), node="alpha")
    assert "Do not reboot or shut down the node yet. Ceph would lose its quorum" in plan and "No guests" in plan
    await rig["alpha"].ceph.host.stop(Daemon("mon", "alpha"))
    await shown(rig, "/services", "Ceph's status is unknown")
    await run(rig, "cluster/start", node="alpha")
    await shown(rig, "/services", "In quorum")


@pytest.mark.usefixtures("marking")
async def test_every_tab_and_dialog_is_translated_and_an_auditor_gets_no_action(rig):
    await rig.deploy(cephfs=True)
    await shown(rig, "/pools", "cephfs_data")
    pages = [*CEPH, *(f"{PAGE}/{part}" for part in ("osds/menu?osdid=0", "configuration/settings", "log/lines"))]
    found, dialogs = set(), {}
    for path in pages:
        html = await rig.root.page(path)
        found |= unmarked(html[max(html.find("<main"), 0) :].partition("</main>")[0])
        dialogs |= {each.partition("?")[0]: each for each in dialogs_in(html)}
        assert dialogs_in(await rig.auditor.page(path)) == [], path
    for path in dialogs.values():
        found |= unmarked(await rig.root.page(path))
    found = {each for each in found if not re.fullmatch(r"[\d⟦.⟧]+ TiB", each)}  # sizes are data
    assert len(dialogs) > 20 and not found, "\n".join(sorted(found))


async def test_a_former_member_offers_no_operation(rig):
    await rig.deploy()
    assert f"{PAGE}/cluster/add-disks" in dialogs_in(await rig.root.page(PAGE))
    await rig["alpha"].host.store_write_all({lockout.PATH: b"192.0.2.1\n"})
    assert dialogs_in(await shown(rig, "", "locked out of Ceph")) == [f"{PAGE}/cluster/start"]
