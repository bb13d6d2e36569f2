"""Foreign snapshots are named wherever they are deleted, and their number does not fail a migration."""

import base64
from contextlib import nullcontext
from dataclasses import replace
from unittest.mock import AsyncMock, Mock

from django.template.loader import render_to_string

from cluster import codec
from cluster.guests.foreign_data import ForeignData
from cluster.guests.migration import Image, Transfer
from cluster.node.guests.volumes.disks import Disks
from cluster.node.migration import survey
from cluster.node.migration.maintenance import Selection
from cluster.node.migration.pool_copies import PoolCopy
from cluster.node.storage.volumes import NodeVolumes
from cluster.storage import definition, worker_calls
from cluster.storage.pools.pool import Entry
from cluster.storage.pools.volumes import PoolVolumes
from cluster.storage.volumes import act
from datacenter.web.channel import HEADER_BYTES_MAX

VOLUME = "tank:vm-100-disk-0"
SNAPSHOTS = [f"zfs-auto-snap_hourly-2026-01-01-{number:04}" for number in range(200)]


async def test_the_plans_for_a_whole_node_name_the_snapshots(hall, monkeypatch):
    monkeypatch.setattr(survey, "foreign_data", AsyncMock(return_value=ForeignData(("daily",))))
    await hall.alpha.make()
    rows = await hall.alpha.migration.maintenance.preview(Selection())
    page = render_to_string("nodes/_maintenance_plan.html", {"rows": rows})
    assert "daily" in page and "finding-ok" not in page
    assert "daily" in render_to_string("updates/_plan.html", {"rows": [{"packages": 1, "guests": rows}]})


async def test_deleting_a_volume_names_all_its_snapshots(monkeypatch, caplog):
    storage = replace(definition.storages(b"")[0], kind="zfspool")
    pool = Mock(entry=lambda name: Entry(name, 1, 1, 0, ""), clones=lambda _: [], snapshots=lambda _: SNAPSHOTS)

    async def ask(_processes, _storage, name, given, _timeout_s):
        return act(PoolVolumes(storage, pool), name, given)

    monkeypatch.setattr(worker_calls, "ask", ask)
    lines = []
    storages = Mock(check_changeable=AsyncMock())
    disks = Disks(NodeVolumes(storages, lambda _: nullcontext()), Mock(), Mock(obstacle=lambda *_: ""), Mock(), Mock())
    await disks.free(100, [VOLUME], lines.append)
    assert SNAPSHOTS[0] in lines[0] and all(each in caplog.text for each in SNAPSHOTS)


async def test_the_properties_of_many_snapshots_fit_into_requests():
    properties = {f"@{each}": {"com.sun:auto-snapshot-desc": "-"} for each in SNAPSHOTS}
    disks = Mock(act=AsyncMock(return_value={"": {"site:note": "x" * 8000, "acltype": "off"}, **properties}))
    transfer, call = Transfer(VOLUME, VOLUME, Image("", 1, 1), False, True), AsyncMock(return_value=None)
    copy = PoolCopy(transfer, Mock(guest_id=100), "UPID", disks, Mock(), call)
    warnings = await copy.finish()
    await copy.close()
    requests = [each.args[0] for each in call.call_args_list]
    assert max(len(base64.b64encode(codec.to_json(each))) for each in requests) < HEADER_BYTES_MAX - 1024
    assert requests[-1].properties.pop("") == {"acltype": "off"} and "site:note" in warnings[0]
    assert {name: values for each in requests for name, values in each.properties.items()} == properties
