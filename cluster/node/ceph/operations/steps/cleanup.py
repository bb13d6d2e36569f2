"""The steps that remove what a canceled operation has left."""

from __future__ import annotations

from msgspec.structs import replace

from cluster.ceph import config, placement, safety
from cluster.message import Message
from cluster.node.ceph.operations.steps.run import Run


async def halt(run: Run) -> None:
    """The interrupted step has ended by now. The recovery service may be working on its OSD."""
    async with run.ceph.context.changing("osd"):
        pass


async def discard_osds(run: Run) -> None:
    async with run.ceph.context.changing("osd"):
        for entry in placement.entries_of(run.env.store.tree, run.env.node):
            if entry.kind == "osd" and entry.state != "ready":
                await run.ceph.osds.recover(entry, run.log)


async def purge(run: Run) -> None:
    """Marks all daemons as removed. Each node then deletes its own, an offline node when it returns."""
    store, records = run.env.store, run.ceph.context.records
    if not config.is_deployed(store.tree):
        return
    entries = [(node, each) for node in placement.nodes(store.tree) for each in placement.entries_of(store.tree, node)]
    osds = [(node, each) for node, each in entries if each.kind == "osd"]
    # An administrator may have finished the deployment by hand.
    if osds and (pools := safety.names(each.name for each in (await run.ceph.wait.quorum()).data_pools)):
        safety.refuse(Message("Ceph has pools by now: {pools}. Cancel again to keep it.", pools=pools))
    for node, entry in osds:
        await records.put(node, replace(entry, state="ready", wipe=True))
    await run.retry(lambda: records.purge(config.check_deployed(store.tree)))


async def clean_host(run: Run) -> None:
    context = run.ceph.context
    for entry in reversed(placement.entries_of(run.env.store.tree, run.env.node)):
        async with context.changing(entry.kind):
            if entry.state == "removed" and context.records.find(run.env.node, entry.key):
                await context.discard(run.env.node, entry, run.log)
    await run.ceph.configuration.sync()
