"""Operations that take a node out of service for a while."""

from demo.places import MOUNT
from demo.visitor import Refused
from tests.campaign import invariants
from tests.campaign.operations.table import administrator, operation, subject
from tests.campaign.world import DISTURBED_TASK_S, TASK_S, NotApplicable, Unfinished


def is_in_maintenance(reader, node):
    """Raises OSError while the reader, which may be rebooting, has no mount."""
    return any(each.name == "maintenance" for each in reader.path(f"{MOUNT}/nodes/{node}").iterdir())


@operation("maintenance-mode")
def maintenance_mode(world):
    host = world.pick(set(world.healthy) - world.witnesses)
    if world.guests(host) and set(world.members) - world.witnesses == {host}:
        raise NotApplicable  # no other node can run its guests
    yield host
    world.may_move(world.guests())

    def end():
        # After the write, the host has applied a request that it could not confirm.
        if host in world.members and invariants.write(world, host) and is_in_maintenance(host, host.node):
            world.finish(host, host.delete("/nodes/localhost/maintenance"))

    with world.completed_by(f"{host} exits maintenance mode", end):
        world.task(host, "/nodes/localhost/maintenance")
        end()


@operation("reboot")
def reboot(world):
    host = administrator(world)
    yield host
    boot = world.lab.init_pid(host.name)
    world.may_move(world.guests())
    world.finish(host, host.post("/nodes/localhost/status", command="reboot", force=1))
    if not world.until(lambda: world.lab.init_pid(host.name) not in (boot, None), DISTURBED_TASK_S):
        raise Unfinished(f"{host} has not rebooted")
    world.await_daemons(host)


@operation("rolling-update")
def rolling_update(world):
    if not all(world.is_majority(set(world.members) - {host}) for host in world.members):
        raise NotApplicable
    actor = administrator(world)
    yield actor
    world.may_move(world.guests())

    def result():
        update = world.members[0].get("/cluster/updates/rolling")
        return update if update and update["state"] in ("done", "failed", "paused", "canceled") else None

    def cancel():
        invariants.write(world, world.members[0])  # until then, it may not know of the update
        if (update := world.members[0].get("/cluster/updates/rolling")) and update["state"] not in ("done", "canceled"):
            world.members[0].put("/cluster/updates/rolling", command="cancel")
        for host in world.members:
            if is_in_maintenance(world.members[0], world.name_of(host)):
                world.finish(host, host.delete("/nodes/localhost/maintenance"))

    with world.completed_by("the rolling update is canceled", cancel):
        actor.post("/cluster/updates/rolling", reboot="always", shutdown=1)
        world.until(lambda: not result(), 5)
        update = world.until(result, TASK_S * len(world.members) if world.is_calm else DISTURBED_TASK_S)
        if not update:
            raise Unfinished("the rolling update has not ended")
        if update["state"] != "done":
            raise Refused(0, update["message"], {})


@operation("acceptance-test")
def acceptance_test(world):
    """The test may rightly report any condition. `invariants.cleaned_up` checks what it leaves."""
    actor = world.pick(each for each in world.healthy if each not in world.witnesses)
    yield actor
    nodes = {world.name_of(actor), world.name_of(subject(world, world.members))}
    try:
        world.task(actor, "/cluster/acceptance-test", nodes=",".join(nodes), storages="nas")
    except Refused as refused:
        if not (world.excuses and "Failed checks" in str(refused)):
            raise
