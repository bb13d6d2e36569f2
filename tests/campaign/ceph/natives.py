"""What happens without Quire: Ceph's own commands, dead disks and dead nodes. None of them loses data."""

import shutil
import signal

from demo.availability import boot
from demo.visitor import eventually
from lab import processes
from tests.campaign.ceph import invariants
from tests.campaign.ceph.world import POOL, SOON_S, STEADY
from tests.campaign.world import NotApplicable

NATIVES = {}
RULES = {
    "by-osd": {"type": "osd"},
    "by-rack": {"type": "rack"},
    "on-alpha": {"type": "host", "root": "alpha"},
    "on-hdd": {"type": "host", "class": "hdd"},
    "on-ssd": {"type": "host", "class": "ssd"},
}


def native(weight):
    def register(function):
        NATIVES[function.__name__.replace("_", "-")] = function, weight
        return function

    return register


def _expendable(world, facts, osds):
    """With `ok-to-stop`, every group keeps min_size copies."""
    running = [each for each in osds if each.is_up]
    return world.may_stop(running) and facts.copies([each.id for each in running]) >= facts.min_size


def _kill(world, osd, number):
    running = world.lab.processes(osd.node).items()
    for pid in (pid for pid, command in running if command.startswith(f"/usr/bin/ceph-osd -f --id {osd.id} ")):
        processes.send(pid, number)
        assert not processes.wait_gone([pid], SOON_S)
    world.lab.path(osd.node, f"/var/lib/ceph/enabled/osd.{osd.id}").unlink()
    world.ask("osd down", ids=[str(osd.id)])


@native(4)
def ceph_create_rule(world, facts):
    classes = {None, *(each.device_class for each in facts.osds if each.weight)}
    roots = {None, *(each.node for each in facts.osds)}
    possible = (name for name, rule in RULES.items() if rule.get("class") in classes and rule.get("root") in roots)
    name = world.pick(each for each in possible if each not in facts.rules)
    world.native("osd crush rule create-replicated", name=name, **{"root": "default"} | RULES[name])


@native(2)
def ceph_move_hosts(world, facts):
    racks = world.pick([1, 2, 3, 4])
    for index, node in enumerate(sorted({each.node for each in facts.osds})):
        rack = f"rack{index % racks}"
        world.native("osd crush add-bucket", name=rack, type="rack", args=["root=default"])
        world.native("osd crush move", name=node, args=[f"rack={rack}"])


@native(2)
def ceph_set_class(world, facts):
    osd = world.pick(facts.osds)
    world.native("osd crush rm-device-class", ids=[str(osd.id)])
    other = "ssd" if osd.device_class == "hdd" else "hdd"
    world.native("osd crush set-device-class", ids=[str(osd.id)], **{"class": other})


@native(1)
def ceph_set_size(world, _facts):
    world.native("osd pool set", pool=POOL, var="size", val=str(world.pick([2, 3, 3, 4])))


@native(2)
def ceph_set_rule(world, facts):
    world.native("osd pool set", pool=POOL, var="crush_rule", val=world.pick(facts.rules))


@native(1)
def ceph_mark_out(world, facts):
    osd = world.pick(
        each for each in facts.osds if each.is_in and facts.places(facts.rule, [each.id]) >= facts.min_size
    )
    world.native("osd out", ids=[str(osd.id)])


@native(1)
def ceph_reweight(world, facts):
    """At most one OSD at a time keeps so little that CRUSH gives up on it."""
    osd = world.pick([each for each in facts.osds if 0 < each.reweight < 1] or [one for one in facts.osds if one.is_in])
    world.native("osd reweight", id=osd.id, weight=1.0 if osd.reweight < 1 else world.pick([0.5, 0.01]))


@native(3)
def ceph_purge_osd(world, facts):
    """Ceph's own procedure, which leaves the disk as it is."""
    osds = (each for each in facts.osds if each.node in world.living and each.uuid not in world.dead_disks)
    osd = world.pick(each for each in osds if each.is_up and _expendable(world, facts, [each]))
    _kill(world, osd, signal.SIGTERM)
    world.ask("osd purge-actual", id=osd.id, yes_i_really_mean_it=True)
    if world.pick([True, False]):
        shutil.rmtree(world.lab.path(osd.node, f"/var/lib/ceph/osd/ceph-{osd.id}"))


@native(1)
def ceph_fill(world, facts):
    """The OSDs are full, so the administrator deletes a volume."""
    if not facts.is_clean:
        raise NotApplicable
    content = f"/nodes/{STEADY}/storage/{POOL}/content"
    volume = world.api.post(content, vmid=999, filename="vm-999-disk-0", size="8M")
    for level in ("nearfull", "backfillfull", "full"):
        world.ask(f"osd set-{level}-ratio", ratio=0.0001)
    eventually("the pool is full", lambda: not world.probe(2)["can_write"], SOON_S)
    invariants.check_page(world, facts, can_write=False)
    if upid := world.api.delete(f"{content}/{volume}"):
        world.task(upid)
    assert b"vm-999" not in world.tools.run("rbd", "ls", POOL)
    for level, ratio in (("full", 0.95), ("backfillfull", 0.9), ("nearfull", 0.85)):
        world.ask(f"osd set-{level}-ratio", ratio=ratio)
    eventually("the pool accepts writes", lambda: world.probe(2)["can_write"], SOON_S)


@native(2)
def dead_disk(world, facts):
    osd = world.pick(each for each in facts.osds if each.is_up and _expendable(world, facts, [each]))
    (volume,) = (each for each in world.volumes(osd.node) if each["uuid"] == osd.uuid)
    world.dead_disks.add(osd.uuid)
    _kill(world, osd, signal.SIGKILL)
    world.lab.path(osd.node, volume["volumes"][0]["devices"][0]).unlink()


@native(2)
def dead_node(world, facts):
    def is_expendable(node):
        others = [is_up for name, is_up in facts.monitors.items() if name != node]
        has_quorum = 2 * sum(others) > len(facts.monitors) and set(facts.managers) != {node}
        return has_quorum and _expendable(world, facts, [each for each in facts.osds if each.node == node])

    candidates = (each for each in world.living if each not in (STEADY, world.guest_node) and not world.dead_nodes)
    node = world.pick(filter(is_expendable, candidates))
    world.dead_nodes.add(node)
    world.lab.kill(node)

    def is_noticed():
        now = world.facts()
        are_down = not any(each.is_up for each in now.osds if each.node == node)
        return are_down and not now.monitors.get(node) and node not in now.managers

    eventually("Ceph notices it", lambda: world.attempt(is_noticed), SOON_S, pause_s=2)


@native(5)
def node_returns(world, facts):
    node = world.pick(world.dead_nodes)
    boot(world.hosts, node)
    world.hosts.await_online(len(world.hosts.nodes), list(world.hosts.nodes.values()), SOON_S)
    world.dead_nodes.remove(node)
    enabled = world.lab.path(node, "/var/lib/ceph/enabled")
    awaited = {each.id for each in facts.osds if each.node == node and (enabled / f"osd.{each.id}").exists()}

    def is_back():
        now = world.facts()
        return awaited <= {each.id for each in now.osds if each.is_up} and now.monitors.get(node, True)

    eventually("its daemons are up", lambda: world.attempt(is_back), SOON_S, pause_s=2)
    uuids = {each.uuid for each in facts.osds}
    record = world.lab.path(STEADY, f"/etc/pve/nodes/{node}/ceph.json")
    if not any(each["uuid"] in uuids for each in world.volumes(node)):
        eventually(
            "it has deleted retired daemons", lambda: not record.exists() or "removed" not in record.read_text(), SOON_S
        )
