"""Ceph's own contents decide whether a pool may be deleted, because the guests' configurations can be outdated."""

from unittest.mock import AsyncMock, Mock

import pytest
from msgspec.structs import replace

from cluster.ceph.maps import Maps, Osd, Pool, Service
from cluster.errors import Conflict, Unavailable
from cluster.node.ceph.components.pools import Pools
from cluster.node.ceph.components.storages import CephStorages

POOL = Pool(id=1, name="vms", applications=("rbd",))
UNPLACEABLE = replace(POOL, size=5, min_size=4)
PEERED = {"undersized+peered": 8}
HEALTHY = Maps(
    fsid="",
    managers=(Service(name="a", host="a", state="active"),),
    osds=tuple(Osd(id=number, host=host, crush_weight=1) for number, host in enumerate("abc")),
    pools=(POOL,),
    pg_states={"active+clean": 8},
)


async def check(images, *, force=True, **state):
    """On a node that knows no guest and no storage."""
    client = Mock(maps=AsyncMock(return_value=replace(HEALTHY, **state)), images=AsyncMock(side_effect=images))
    await Pools(client, Mock(CephStorages, on_pool=lambda _: [])).check_destroy("vms", "", force=force)


@pytest.mark.parametrize("state", [{}, {"pg_states": PEERED}, {"pools": (replace(POOL, applications=("cephfs",)),)}])
async def test_force_keeps_the_image_of_an_unknown_guest(state):
    with pytest.raises(Conflict, match="disk images"):
        await check([["vm-100-disk-0"]], **state)


@pytest.mark.parametrize(
    "state",
    [
        {"flags": ("pause",)},
        {"pools": (replace(UNPLACEABLE, objects=3),), "pg_states": PEERED},
        {"pools": (POOL, replace(UNPLACEABLE, id=2, name="headers", objects=3)), "pg_states": PEERED},
        {"pools": (UNPLACEABLE,), "pg_states": PEERED, "managers": ()},
        *({"pools": (UNPLACEABLE,), "pg_states": {each: 8}} for each in ("unknown", "down", "stale+peered")),
    ],
)
async def test_force_keeps_a_pool_whose_images_cannot_be_listed(state):
    with pytest.raises(Unavailable, match="cannot be read"):
        await check([[]], **state)


@pytest.mark.parametrize("force", [False, True])
async def test_an_unplaceable_pool_that_never_held_data_can_be_deleted(force):
    await check(Unavailable("timed out"), force=force, pools=(UNPLACEABLE,), pg_states=PEERED)
    await check(
        Unavailable("timed out"), force=force, pools=(UNPLACEABLE,), creating_pools=(1,), pg_states={"unknown": 8}
    )
