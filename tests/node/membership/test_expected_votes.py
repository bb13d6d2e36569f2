"""Restoring the expected votes, which reloads corosync on all members."""

from unittest.mock import AsyncMock, patch

from cluster.control.link_requests import SetExpected
from cluster.membership.keys import KEY_BYTES, KEY_NEXT
from cluster.node.membership.key_rotation import KeyRotation
from tests.node.ceph.rig import cluster
from tests.waiting import until


async def test_the_reload_waits_for_a_key_rotation(made_trio, tmp_path):
    async with cluster(made_trio, tmp_path) as rig:
        alpha = rig["alpha"]
        await rig.stop("gamma")
        await rig.ask(SetExpected(2, force=True))
        await alpha.host.store_write_all({KEY_NEXT: b"k" * KEY_BYTES})
        with patch.object(KeyRotation, "_lead", AsyncMock()):
            await rig.start("gamma")
            await alpha.expected.check()
            assert alpha.expected.lowered is not None
        await until(lambda: alpha.expected.lowered is None)
