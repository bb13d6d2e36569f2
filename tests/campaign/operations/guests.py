"""Operations on guests. Each creates the guest that it needs, unless the cluster has one."""

from tests.campaign import facts
from tests.campaign.node import running_copies
from tests.campaign.operations.table import operation, subject
from tests.campaign.world import Violation

GUESTS_MAX = 3


def hypervisors(world, hosts):
    return [host for host in hosts if host not in world.witnesses]


def path(vmid):
    return f"/nodes/localhost/qemu/{vmid}"


def is_running(world, vmid):
    return bool(running_copies(world.site.folder, f"{vmid}.*"))


def create_on(world, host, storage, **settings):
    vmid = world.number()
    world.storages[vmid] = storage
    with world.promising({("guest", vmid): host.name}):
        disk = f"{storage}:0.001,format=qcow2"
        world.task(host, "/nodes/localhost/qemu", vmid=vmid, memory=32, scsi0=disk, **settings)
    return vmid


def guest(world, storage=None, *, ha=False, running=None):
    """A guest on a healthy node, and that node."""
    fitting = [
        vmid
        for vmid in (world.guests(*world.healthy) if world.healthy else ())
        if storage in (None, world.storages.get(vmid))
        and world.allowed.get(("ha", vmid), {None}) == {ha or None}
        and world.allowed.get(("replication", vmid), {None}) == {None}
        and running in (None, is_running(world, vmid))
        and (running or vmid not in world.restarting)
    ]
    if fitting:
        vmid = world.pick(fitting)
        return vmid, world.owner(vmid)
    host = world.pick(hypervisors(world, world.healthy))
    vmid = create_on(world, host, storage or world.pick(["local", "nas"]), start=int(bool(running)))
    if ha:
        protect(world, host, vmid)
    return vmid, host


def protect(world, host, vmid):
    with world.promising({("ha", vmid): True}):
        host.post("/cluster/ha/resources", sid=vmid)

    def is_started():
        services = host.get("/cluster/ha/status/manager_status")["manager_status"]["service_status"]
        return services.get(f"vm:{vmid}", {}).get("running")

    world.until(is_started, 30 if world.is_calm else 5)


def expect_copies(world, vmid, *hosts):
    copies = [host for _, host in running_copies(world.site.folder, f"{vmid}.*")]
    if copies != [host.name for host in hosts] and not any(map(world.is_afflicted, hosts)):
        raise Violation(8, f"guest {vmid} runs on {copies}, and not on {hosts}")


@operation("create-guest")
def create(world):
    host = world.pick(hypervisors(world, world.healthy))
    yield host
    create_on(world, host, world.pick(["local", "nas"]), onboot=world.random.randrange(2))


@operation("start-guest")
def start(world):
    vmid, host = guest(world, running=False)
    yield host
    world.task(host, f"{path(vmid)}/status/start")
    expect_copies(world, vmid, host)


@operation("stop-guest")
def stop(world):
    vmid, host = guest(world, running=True)
    yield host
    world.task(host, f"{path(vmid)}/status/stop")
    if not world.is_afflicted(host):
        expect_copies(world, vmid)


def migrating(storage, **kind):
    def migrate(world):
        vmid, host = guest(world, storage, **kind)
        others = [each for each in hypervisors(world, world.members) if each is not host]
        world.pick(others)
        yield host
        target, online = subject(world, others), int(is_running(world, vmid))
        if online:
            world.restarting.add(vmid)
        with world.promising({("guest", vmid): target.name}):
            world.task(host, f"{path(vmid)}/migrate", target=world.name_of(target), online=online)
        if online:
            world.restarting.discard(vmid)
            expect_copies(world, vmid, target)

    return migrate


operation("migrate-live")(migrating("nas", running=True))
operation("migrate-ha")(migrating("nas", running=True, ha=True))
operation("migrate-disks")(migrating("local", running=False))


@operation("snapshot")
def snapshot(world):
    (vmid, host), name = guest(world, "nas", running=False), f"snap{world.number()}"
    yield host
    with world.promising({("snapshot", (vmid, name)): True}):
        world.task(host, f"{path(vmid)}/snapshot", snapname=name)


def back_up(world, host, vmid):
    def archives():
        return {each for each in world.site.folder.glob(f"nas/dump/vzdump-qemu-{vmid}-*") if each.suffix != ".log"}

    before = archives()
    world.task(host, "/nodes/localhost/vzdump", vmid=vmid, storage="nas", remove=0)
    if not (created := archives() - before):
        raise Violation(8, f"the backup of guest {vmid} has no archive")
    archive = min(created, key=lambda each: len(each.name))
    world.backups[archive] = vmid
    return archive


@operation("back-up")
def backup(world):
    vmid, host = guest(world, running=False)
    yield host
    back_up(world, host, vmid)


@operation("restore-guest")
def restore(world):
    vmid, host = guest(world, running=False)
    archive = next(iter(world.backups), None) or back_up(world, host, vmid)
    yield host
    vmid = world.number()
    world.storages[vmid] = "nas"
    with world.promising({("guest", vmid): host.name}):
        world.task(host, "/nodes/localhost/qemu", vmid=vmid, archive=f"nas:backup/{archive.name}", storage="nas")


def move_to_trash(world, host, vmid):
    with world.promising({("guest", vmid): facts.TRASH}):
        world.finish(host, host.delete(path(vmid)))


@operation("delete-guest")
def delete(world):
    vmid, host = guest(world, running=False)
    yield host
    move_to_trash(world, host, vmid)


@operation("undelete-guest")
def undelete(world):
    vmid, host = guest(world, running=False)
    move_to_trash(world, host, vmid)
    yield host
    with world.promising({("guest", vmid): host.name}):
        world.task(host, f"/nodes/localhost/deleted-guests/{vmid}/restore")


@operation("enable-ha")
def enable_ha(world):
    vmid, host = guest(world, "nas")
    yield host
    protect(world, host, vmid)


@operation("replicate")
def replicate(world):
    vmid, host = guest(world, "local", running=False)
    others = [each for each in hypervisors(world, world.members) if each is not host]
    world.pick(others)
    yield host
    target = world.name_of(subject(world, others))
    with world.promising({("replication", vmid): True}):
        host.post("/cluster/replication", id=f"{vmid}-0", type="local", target=target, schedule="03:00")

    def has_replica():
        return host.get(f"/nodes/localhost/replication/{vmid}-0/status")["last_sync"]

    if world.is_calm:
        world.require(8, f"guest {vmid} is replicated", has_replica, 90)


@operation("purge-guests")
def purge(world):
    """Also keeps the cluster of a long run small."""
    actor = world.pick(world.healthy)
    yield actor
    for vmid in world.guests(*world.healthy):
        host = world.owner(vmid)
        if ("ha", vmid) in world.facts:
            with world.promising({("ha", vmid): None}):
                host.delete(f"/cluster/ha/resources/vm:{vmid}")
            world.until(lambda host=host, vmid=vmid: not host.get(f"{path(vmid)}/status/current")["ha"]["managed"], 10)
        if is_running(world, vmid):
            world.task(host, f"{path(vmid)}/status/stop")
        gone = [key for key in world.allowed if key[0] == "snapshot" and key[1][0] == vmid]
        with world.promising(dict.fromkeys([("guest", vmid), ("replication", vmid), *gone])):
            world.finish(host, host.delete(f"{path(vmid)}?purge=1&for-good=1"))
