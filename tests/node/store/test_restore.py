"""Restoring the backup that a node made before it joined a cluster."""

from pathlib import Path

from cluster.node.certificates.first_start import certificate_paths
from cluster.replica.operations import Remove
from tests.node.alone import alone


async def test_a_backup_without_a_certificate_can_be_restored(tmp_path: Path) -> None:
    async with alone(tmp_path / "alpha") as node:
        host, local_store = node.daemon.host, node.daemon.local_store
        await node.change(*(Remove(path) for path in certificate_paths("alpha")))
        kept = await host.backup_store()
        await node.write("datacenter.cfg", "keyboard: de\n")
        await host.restore_store(kept, keep=True)
        assert local_store.tree.find("datacenter.cfg") is None


async def test_the_store_is_complete_when_the_restore_returns(tmp_path: Path) -> None:
    async with alone(tmp_path / "alpha") as node:
        host, local_store = node.daemon.host, node.daemon.local_store
        await node.write("datacenter.cfg", "keyboard: de\n")
        kept = await host.backup_store()
        await node.write("datacenter.cfg", "keyboard: fr\n")
        await host.restore_store(kept, keep=True)
        assert local_store.tree.read("datacenter.cfg") == b"keyboard: de\n" and local_store.replica.writable
