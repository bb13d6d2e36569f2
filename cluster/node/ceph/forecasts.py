"""Forecasts the changes that move data, with the placement that Ceph's crushtool computes."""

from __future__ import annotations

from collections.abc import Iterable, Sequence

from msgspec.structs import replace

from cluster.ceph import changes
from cluster.ceph.forecast import Forecast
from cluster.ceph.maps import Maps, Pool
from cluster.control.preview_requests import Consequence
from cluster.node.ceph.client import CephClient
from cluster.storage.ceph.crushtool import MAPPINGS


async def with_placement(client: CephClient, before: Maps, after: Maps, pools: Sequence[Pool]) -> Forecast:
    """`pools` are those of `after` whose data may move."""
    if pools and after.osds:
        weights = ((each.id, each.reweight if each.is_up and each.is_in else 0) for each in after.osds)
        found = await client.command(
            MAPPINGS,
            pools=[[each.id, each.rule.id, each.size, each.pg_num] for each in pools],
            weights=[[osd, weight] for osd, weight in weights if weight != 1],
        )
        for each in pools:
            after = changes.with_pool(after, replace(each, placed=(found or {}).get(str(each.id))))
    return Forecast(before, after)


def consequences(forecast: Forecast, risks: Iterable[str] = ()) -> list[Consequence]:
    """For a dialog."""
    if forecast.obstacle:
        return [Consequence(level="bad", text=forecast.obstacle)]
    return [Consequence(level="warning", text=each) for each in (*risks, *forecast.warnings()) if each]
