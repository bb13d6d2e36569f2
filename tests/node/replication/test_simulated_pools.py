"""Replication on a node with simulated hardware, as in the showcase."""

from tests.security.populated import populated
from tests.waiting import until


async def test_a_simulated_zfs_pool_has_no_replicas_to_remove(tmp_path, settings):
    async with populated(tmp_path, settings) as site:
        await site.append("storage.cfg", "\nzfspool: tank\n\tpool tank\n")
        await until(lambda: site.daemon.storages.room("tank") is not None)
        sweeper = site.daemon.replication._sweeper
        await sweeper.sweep(lambda guest_id: False)
        assert sweeper._local.known["tank"] == set()
