"""The steps that install Ceph, and create its daemons, pools and storages."""

from __future__ import annotations

from cluster.ceph import config, releases, safety
from cluster.ceph.operations.preflight import version_obstacle
from cluster.ceph.operations.record import LOCK_OWNER
from cluster.ceph.operations.survey import NodeFacts
from cluster.ceph.pools import PoolSettings, PoolSpec
from cluster.errors import Unavailable
from cluster.message import Message
from cluster.node.ceph.components.monitors import Manager
from cluster.node.ceph.operations.steps.run import Run
from cluster.node.ceph.operations.surveyor import Surveyor

VERIFY_S = 180.0


async def install(run: Run) -> None:
    """Refreshed package lists may have another release than the preflight saw."""
    ceph = run.ceph
    await ceph.host.install(run.log)
    if config.is_established(run.env.store.tree):
        own = NodeFacts(name=run.step.node, version=await ceph.host.installed_version())
        safety.refuse(version_obstacle([own], releases.running_versions(await ceph.wait.quorum())))
        await ceph.configuration.sync()


async def initialize(run: Run) -> None:
    setup, user = run.operation.plan.setup, run.operation.status.user
    assert setup
    hosts = {step.node for step in run.operation.plan.steps if step.spec}
    safety.refuse(version_obstacle(await Surveyor(run.env).nodes(hosts, disks=False)))
    await run.ceph.configuration.init(setup.network, setup.cluster_network, setup.size, setup.min_size, user)
    await run.ceph.monitors.found(setup.monitors)


async def create_daemon(run: Run) -> None:
    daemon = run.step.daemon
    assert daemon
    if daemon.kind == "mon":
        later = [each.node for each in run.operation.plan.steps if each.daemon and each.daemon.kind == "mgr"]
        manager: Manager = "await" if run.step.node not in later else "start" if run.step.node == later[0] else "skip"
        await run.ceph.monitors.create(daemon.id, run.log, owner=LOCK_OWNER, manager=manager)
    else:
        await run.ceph.services.create(daemon, run.log)


async def create_osd(run: Run) -> None:
    assert run.step.spec
    await run.ceph.wait.quorum()  # after a power loss, this daemon may start before the monitors
    await run.ceph.osds.create(run.step.spec, run.log)


async def create_pool(run: Run) -> None:
    setup = run.operation.plan.setup
    assert setup
    # Without a minimum, the autoscaler would shrink the empty pool, and move its data again as it fills.
    settings = PoolSettings(
        size=setup.size, min_size=setup.min_size, pg_num=setup.pg_num, pg_num_min=setup.pg_num, pg_autoscale_mode="on"
    )
    await run.ceph.wait.quorum()
    await run.ceph.pools.create(
        PoolSpec(run.step.target, settings, add_storage=True), run.operation.status.user, run.log
    )


async def create_file_system(run: Run) -> None:
    await run.ceph.wait.quorum()
    await run.ceph.file_systems.create(run.step.target, run.operation.status.user, run.log)


async def verify(run: Run) -> None:
    """The storage is active with its own key, this node reaches the OSDs, and all data can be written."""
    storages, name = run.env.storages, run.step.target

    async def works() -> None:
        if all(each.name != name for each in storages.enabled()):
            run.warn(f"Storage {name} was not checked, because it is no longer enabled on this node")
            return
        storage = storages.here(name)
        if storages.state(name) is None or not (await run.ceph.client.maps()).is_active:
            raise Unavailable(Message("Storage {storage} is not active yet.", storage=name))
        if storage.kind == "rbd":
            await run.ceph.client.images(storage.properties.get("pool", "rbd"))

    await run.retry(works, VERIFY_S)
