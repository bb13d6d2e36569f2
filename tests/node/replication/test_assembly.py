"""Replication in a whole daemon, whose other nodes and storages are simulated."""

from __future__ import annotations

from pathlib import Path

import pytest

from cluster.control import replication_requests as ask
from cluster.errors import Conflict
from cluster.node.daemon import Daemon, Options
from cluster.node.replication.replicas import replica_times
from tests.node.alone import Alone
from tests.waiting import until


async def test_both_jobs_of_a_guest_run_by_themselves_in_a_simulated_cluster(tmp_path: Path) -> None:
    daemon = Daemon(Options("alpha", tmp_path, "127.0.0.1", engine="simulated"))
    await daemon.start()
    try:
        node = Alone(daemon)
        await node.has_keys()
        await until(lambda: sum(bool(each.online) for each in daemon.publisher.state.nodes) >= 3)
        others = sorted(each.name for each in daemon.publisher.state.nodes if not each.local)
        await daemon.guests.disks.empty(900, "local:900/vm-900-disk-0.raw", 1 << 20)
        await node.write("nodes/alpha/qemu-server/900.conf", "scsi0: local:900/vm-900-disk-0.raw\n")
        for number, target in enumerate(others):
            await node.ask(ask.AddReplication(f"900-{number}", target))
        await until(lambda: sorted(replica_times(daemon.local_store.tree, 900)) == others)
        assert [row["fail_count"] for row in await node.ask(ask.ReplicationJobs())] == [0, 0]

        await daemon.guests.disks.empty(901, "local:901/vm-901-disk-0.raw", 1 << 20)
        config = "rootfs: local:901/vm-901-disk-0.raw,size=1M\nmp0: /srv/data,mp=/data"
        await node.write("nodes/alpha/lxc/901.conf", f"{config}\n")
        with pytest.raises(Conflict, match=r"mp0.*replicate=0"):
            await node.ask(ask.AddReplication("901-0", others[0]))
        for number, option in enumerate(("replicate=0", "shared=1")):
            await node.write("nodes/alpha/lxc/901.conf", f"{config},{option}\n")
            await node.ask(ask.AddReplication(f"901-{number}", others[number]))
    finally:
        await daemon.stop()
