"""What an administrator does through Quire. Each action yields its `Intent`, and then acts."""

from dataclasses import dataclass

from cluster.control import store_requests
from demo.visitor import eventually
from lab.hosts import LINKS_NETWORK
from tests.campaign.ceph.world import POOL, SOON_S
from tests.campaign.world import NotApplicable
from tests.scenarios.evidence import ask

ACTIONS = {}
OSDS_MAX = 6  # each needs memory and processor time


@dataclass(frozen=True)
class Intent:
    """What a refusal may refer to: the OSDs that would leave or stop, the monitor, and the pool's new settings."""

    osds: tuple = ()
    monitor: str = ""
    rule: str = ""
    size: int = 0
    min_size: int = 0


def action(weight):
    def register(function):
        ACTIONS[function.__name__.replace("_", "-")] = function, weight
        return function

    return register


def _reachable(world, facts):
    return [each for each in facts.osds if each.node in world.living]


def _on(facts, node):
    return tuple(each.id for each in facts.osds if each.node == node)


def _members(facts):
    return {each.node for each in facts.osds} | set(facts.monitors)


def change_pool(world, **settings):
    world.task(world.api.put(f"/nodes/alpha/ceph/pool/{POOL}", **settings))


@action(4)
def change_rule(world, facts):
    rule = world.pick(each for each in facts.rules if each != facts.rule)
    yield Intent(rule=rule)
    change_pool(world, crush_rule=rule)
    assert world.facts().rule == rule


@action(3)
def change_size(world, facts):
    size, min_size = world.pick([(2, 1), (2, 2), (3, 2), (3, 2), (3, 2), (3, 3), (4, 2), (4, 4)])
    yield Intent(size=size, min_size=min_size)
    change_pool(world, size=size, min_size=min_size)
    assert ((now := world.facts()).size, now.min_size) == (size, min_size)


@action(3)
def mark_out(world, facts):
    osd = world.pick(each for each in facts.osds if each.is_in)
    yield Intent(osds=(osd.id,))
    world.api.post(f"/nodes/alpha/ceph/osd/{osd.id}/out")


@action(4)
def mark_in(world, facts):
    osd = world.pick(each for each in facts.osds if not each.is_in)
    yield Intent(osds=(osd.id,))
    world.api.post(f"/nodes/alpha/ceph/osd/{osd.id}/in")


@action(3)
def stop_osd(world, facts):
    osd = world.pick(each for each in facts.osds if each.is_up)
    yield Intent(osds=(osd.id,))
    world.task(world.api.post(f"/nodes/{osd.node}/ceph/stop", service=f"osd.{osd.id}"))


@action(5)
def start_osd(world, facts):
    osd = world.pick(each for each in _reachable(world, facts) if not each.is_up and each.uuid not in world.dead_disks)
    yield Intent()
    world.task(world.api.post(f"/nodes/{osd.node}/ceph/start", service=f"osd.{osd.id}"))


@action(3)
def delete_osd(world, facts):
    osd = world.pick(each for each in _reachable(world, facts) if not each.is_up)
    yield Intent(osds=(osd.id,))
    world.task(world.api.delete(f"/nodes/{osd.node}/ceph/osd/{osd.id}?cleanup=1"))


@action(6)
def add_disk(world, facts):
    counts = {each: len(_on(facts, each)) for each in world.living if len(facts.osds) < OSDS_MAX}
    node = world.pick(each for each, count in counts.items() if count <= min(counts.values()) + 1)
    disk = world.empty_disk(node)
    yield Intent()
    if node in _members(facts):
        world.operate("add-disks", disks=disk)
    else:
        world.operate("add-node", name=node, disks=disk)


@action(3)
def replace_disk(world, facts):
    osds = _reachable(world, facts)
    osd = world.pick([each for each in osds if each.uuid in world.dead_disks] or osds)
    disk = world.empty_disk(osd.node)
    yield Intent(osds=(osd.id,))
    world.operate("replace-disk", osdid=osd.id, disk=disk)
    (new,) = (each for each in world.settled().osds if each.id == osd.id)
    assert new.is_up and new.is_in and new.uuid != osd.uuid and new.node == osd.node, new


@action(3)
def wipe_disk(world, facts):
    """Any disk of an OSD that Ceph no longer has."""
    uuids = {each.uuid for each in facts.osds}
    volumes = ((node, each) for node in world.living for each in world.volumes(node))
    node, volume = world.pick((node, each) for node, each in volumes if each["uuid"] not in uuids)
    (path,) = volume["volumes"][0]["devices"]
    if not world.lab.path(node, path).exists():
        raise NotApplicable
    yield Intent()
    world.task(world.api.put(f"/nodes/{node}/disks/wipedisk", disk=path))
    with world.lab.path(node, path).open("rb") as disk:
        assert disk.read(4096) == bytes(4096)


@action(2)
def restart_node(world, facts):
    node = world.pick(each for each in world.living if each in _members(facts))
    if any(each.uuid in world.dead_disks for each in facts.osds if each.node == node):
        raise NotApplicable
    yield Intent(osds=_on(facts, node), monitor=node)
    world.task(world.api.post(f"/nodes/{node}/ceph/restart"))


@action(2)
def retire_node(world, facts):
    members = sorted(_members(facts))
    node = world.pick([each for each in members if each in world.dead_nodes] or members)
    yield Intent(osds=_on(facts, node), monitor=node)
    world.operate("retire-node", name=node, **({"dead": 1, "degraded": 1} if node in world.dead_nodes else {}))
    assert node not in _members(world.settled())


@action(1)
def replace_monitor(world, facts):
    node = world.pick(each for each in facts.monitors if each in world.living)
    yield Intent(monitor=node)
    world.task(world.api.delete(f"/nodes/{node}/ceph/mon/{node}"))
    world.task(world.api.post(f"/nodes/{node}/ceph/mon/{node}"))


@action(2)
def migrate(world, _facts):
    target = world.pick(each for each in world.living if each != world.guest_node)
    yield Intent()
    world.guest.migrate(world.hosts[target])
    world.guest_node = target


@action(1)
def change_network(world, facts):
    """The manual's steps. Afterwards, the guest must still migrate, and resume from its saved RAM."""
    are_up = all(each.is_up for each in facts.osds) and all(facts.monitors.values()) and not world.dead_nodes
    if not (are_up and facts.is_clean and len(facts.monitors) >= 3 and facts.size > facts.min_size):
        raise NotApplicable
    old, number = world.network, 1 - int(world.network.split(".")[2])
    new = f"{LINKS_NETWORK}.{number}.0/24"

    def move_monitor(node):
        address = f"{LINKS_NETWORK}.{number}.{world.lab.number(node)}"
        world.task(world.api.delete(f"/nodes/{node}/ceph/mon/{node}"))
        world.task(world.api.post(f"/nodes/{node}/ceph/mon/{node}", **{"mon-address": address}))

    yield Intent()
    world.guest.do("snapshot", snapname="before", vmstate=1)
    _set_network(world, f"{old},{new}")
    *others, last = facts.monitors
    for node in others:
        move_monitor(node)
    _set_network(world, new)
    world.network = new
    world.settled()
    world.operate("restart-bulk", force=1, **{"service-type": "all"})
    move_monitor(last)
    prefix = new.removesuffix("0/24")
    assert all(each["public_addr"].startswith(prefix) for each in world.ask("osd dump")["osds"])
    target = world.pick(each for each in world.living if each != world.guest_node)
    world.guest.migrate(world.hosts[target])
    world.guest_node = target
    world.guest.do("snapshot/before/rollback")
    world.guest.done(world.guest.node.delete(f"{world.guest.path}/snapshot/before"))
    world.writer.count = 0


def _set_network(world, network):
    before = ask(world.api, store_requests.StoreRead("ceph.conf"))
    lines = before["data"].decode().splitlines()
    text = "".join(f"\tpublic_network = {network}\n" if "public_network" in each else f"{each}\n" for each in lines)
    ask(world.api, store_requests.StoreWrite("ceph.conf", text.encode(), before["digest"]))
    copies = [world.lab.path(each, "/etc/ceph/ceph.conf") for each in world.living]
    eventually("every node has it", lambda: all(f"= {network}\n" in each.read_text() for each in copies), SOON_S)
