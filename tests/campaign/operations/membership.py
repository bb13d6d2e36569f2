"""Operations that change the members, their links and their votes."""

import re
import signal
import ssl

from demo.places import MOUNT, PORT
from demo.visitor import ROOT
from lab import processes
from tests.campaign import facts
from tests.campaign.advice import KEY, edit_configuration
from tests.campaign.hosts import PASSWORD, QDEVICE
from tests.campaign.invariants import WRITABLE_S, write
from tests.campaign.operations.table import administrator, operation, subject
from tests.campaign.world import NotApplicable

# A short token, so that faults are noticed in seconds, and which rests soon, so that idle rings cost little.
TOTEM = "  token: 1000\n  seqno_unchanged_const: 2\n"


def links(world, host):
    """The host's addresses on the links that the cluster uses."""
    return dict(list(host.links.items())[: len(world.facts["links", world.members[0].name])])


def entry(world, host, name):
    """The facts of a member. Without a name, those of a host that is none."""
    values = (name, 1, tuple(links(world, host).values())) if name else (None, None, None)
    return dict(zip(((kind, host.name) for kind in ("member", "votes", "links")), values, strict=True))


def found_cluster(world, host):
    world.task(host, "/cluster/config", clustername="office", **host.links)
    edit_configuration(host, lambda text: text.replace("totem {\n", f"totem {{\n{TOTEM}"))
    host.command("corosync-cfgtool", "-R")
    world.observe(host)
    world.allowed = {key: {value} for key, value in world.facts.items()}


def contact(world):
    """A member to join through. One that has just joined changes its certificate a few seconds later."""
    host = administrator(world)

    def serves_its_certificate():
        stored = host.path(f"{MOUNT}/local/pve-ssl.pem").read_text()
        served = ssl.get_server_certificate((host.address("mgmt0"), PORT), timeout=10)
        return ssl.PEM_cert_to_DER_cert(served) == ssl.PEM_cert_to_DER_cert(stored)

    world.until(serves_its_certificate, 15)
    return host


def join_with(world, host, changes=(), **parameters):
    """The part of a join after its `yield`."""
    address = world.contact.address("mgmt0")
    peer = next(row for row in world.contact.get("/cluster/config/join")["nodelist"] if row["pve_addr"] == address)
    login = {"hostname": address, "fingerprint": peer["pve_fp"], "password": PASSWORD}
    with world.promising(entry(world, host, host.node) | dict(changes)):
        world.task(host, "/cluster/config/join", **login, **links(world, host), **parameters)


@operation("create")
def create(world):
    host = world.spare()
    yield host
    world.separate.add(host)
    world.task(host, "/cluster/config", clustername="annex", **host.links)
    world.require(8, "the new cluster accepts a write", lambda: writes_alone(world, host), 60)


def writes_alone(world, host):
    return world.is_afflicted(host) or (host.is_clustered and host.put("/quire/store/file", path="new", content=""))


@operation("join")
def join(world):
    world.contact, host = contact(world), world.spare()
    yield host
    join_with(world, host)


@operation("join-with-token")
def join_with_token(world):
    world.contact, host = contact(world), world.spare()
    invitation = world.contact.post("/cluster/config/tokens", name=f"join{world.number()}")["invitation"]
    yield host
    with world.promising(entry(world, host, host.node)):
        host.run_tool(
            "pvecm", "join", invitation, *(f"--{link}={address}" for link, address in links(world, host).items())
        )


@operation("join-as-witness")
def join_as_witness(world):
    if world.witnesses & set(world.members):
        raise NotApplicable
    world.contact, host = contact(world), world.spare()
    yield host
    world.witnesses.add(host)
    join_with(world, host, witness=1)


@operation("join-with-import")
def join_with_import(world):
    world.contact, host, vmid = contact(world), world.spare(), world.number()
    world.task(host, "/nodes/localhost/qemu", vmid=vmid, memory=32, scsi0="local:0.001,format=qcow2")
    yield host
    join_with(world, host, {("guest", vmid): host.name}, **{"import": 1})


def departure(world, host):
    """The promises of a removal. The corosync key of the node is revoked once it has succeeded."""
    if len(world.members) < 3:
        raise NotApplicable
    world.may_move(world.guests(host))
    world.may_lose(host)
    return world.promising(entry(world, host, None))


@operation("leave")
def leave(world):
    host = world.pick(world.healthy if len(world.members) > 2 else ())
    key = host.path(KEY).read_bytes()
    yield host
    with departure(world, host):
        world.task(host, "/cluster/config/leave", evacuate=1)
    world.revoked_keys.add(key)


@operation("remove")
def remove(world):
    actor = world.pick(world.healthy if len(world.members) > 2 else ())
    key = actor.path(KEY).read_bytes()
    yield actor
    host = subject(world, set(world.members) - {actor})
    evacuate = int(not world.impaired[host])
    with departure(world, host):
        world.task(actor, f"/cluster/config/nodes/{world.name_of(host)}/removal", evacuate=evacuate)
    world.revoked_keys.add(key)


@operation("remove-and-undo")
def remove_and_undo(world):
    actor = world.pick(world.healthy if len(world.members) > 2 else ())
    host = world.pick(each for each in world.members if each is not actor and not world.guests(each))
    name, before = world.name_of(host), {key: world.facts[key] for key in entry(world, host, None)}
    with departure(world, host):
        actor.run_tool("pvecm", "delnode", name)
    yield actor
    with world.promising(before):
        actor.run_tool("pvecm", "undo", "removal", name)
    world.allow(("votes", host.name), None)  # it votes only once a member with quorum has readmitted it


@operation("replace")
def replace(world):
    if len(world.members) < 3:
        raise NotApplicable
    world.contact = contact(world)
    others = set(world.healthy) - {world.contact} - world.witnesses
    host = world.pick(each for each in others if world.name_of(each) == each.name and not world.guests(each))
    if not world.is_majority(set(world.healthy) - {host}) or world.is_afflicted(host):
        raise NotApplicable
    key, votes = host.path(KEY).read_bytes(), world.facts["votes", host.name]
    for deleted in host.path(f"{MOUNT}/local").glob("deleted-guests/*.conf"):  # its disks are erased with the host
        deleted.unlink()
    world.may_lose(host)
    host.erase()
    world.impaired[host] += 1

    def is_gone():
        ring = world.contact.command("corosync-quorumtool", "-l").stdout
        return "Nodeid" in ring and host.name not in ring and host.name not in world.contact.online()

    def complete():
        if not host.is_clustered:
            world.contact = contact(world)
            join_with(world, host, {("votes", host.name): votes}, replace=1)
        world.revoked_keys.add(key)
        world.impaired[host] -= 1

    with world.completed_by(f"the replacement of {host} is repeated", complete):
        world.boot(host)
        world.until(is_gone, 30)
        yield host
        complete()


@operation("rename-node")
def rename_node(world):
    actor = administrator(world)
    yield actor
    protected = facts.of_kind(world.facts, "ha").keys()
    host = subject(world, (each for each in world.members if protected.isdisjoint(world.guests(each))))
    old = world.name_of(host)
    name = f"node{world.number()}" if old == host.name else host.name
    with world.promising({("member", host.name): name}):
        actor.run_tool("pvecm", "rename", "node", old, name)
    if world.is_calm:  # the task announces this restart, during which the node has no vote
        world.require(8, f"{host} writes as {name}", lambda: host.node == name and write(world, host), WRITABLE_S)


@operation("rename-cluster")
def rename_cluster(world):
    actor, name = world.pick(() if ("corosync", "model") in world.facts else world.healthy), f"office{world.number()}"
    yield actor
    with world.promising({("corosync", "cluster_name"): name}):
        actor.run_tool("pvecm", "rename", "cluster", name)


@operation("change-links")
def change_links(world):
    actor = administrator(world)
    yield actor
    is_removal = len(world.facts["links", actor.name]) == 2
    addresses = ",".join(f"{world.name_of(host)}={host.links['link1']}" for host in world.members)
    changes = {("links", host.name): tuple(host.links.values())[: 2 - is_removal] for host in world.members}
    parameters = {"link1": "remove" if is_removal else addresses, "at-once": 1, "confirm-s": 20}
    with world.promising(changes):
        world.finish(actor, actor.put("/cluster/config/links", **parameters))


@operation("change-votes")
def change_votes(world):
    actor = world.pick(() if ("corosync", "model") in world.facts else world.healthy)
    yield actor
    heavy = [host for host in world.members if world.facts["votes", host.name] > 1]
    host = subject(world, heavy or world.members)
    votes, pattern = 1 if heavy else 2, rf"(name: {world.name_of(host)}\n[^}}]*quorum_votes:) \d+"
    with world.promising({("votes", host.name): votes}):
        edit_configuration(actor, lambda text: re.sub(pattern, rf"\1 {votes}", text))
    actor.command("corosync-cfgtool", "-R")


@operation("edit-corosync-conf")
def edit_by_hand(world):
    actor, token = administrator(world), str(1000 + world.number() % 200)
    yield actor
    with world.promising({("corosync", "token"): token}):
        edit_configuration(actor, lambda text: re.sub(r"\btoken: \d+", f"token: {token}", text))
    actor.command("corosync-cfgtool", "-R")


@operation("change-qdevice")
def change_qdevice(world):
    """Sets one up, or removes it."""
    actor, lab = administrator(world), world.lab
    if ("corosync", "model") in world.facts:
        yield actor
        with world.promising({("corosync", "model"): None}):
            world.finish(actor, actor.delete("/cluster/config/qdevice"))
        return
    if set(facts.of_kind(world.facts, "votes").values()) != {1} or len(world.members) < 2:
        raise NotApplicable
    log = world.site.folder / f"qdevice{world.number()}.log"
    for pid, command in lab.processes(QDEVICE).items():
        if "agent.py" in command:
            processes.send(pid, signal.SIGKILL)
    lab.spawn(QDEVICE, [str(ROOT / "script/witness"), "--address", lab.address(QDEVICE)], str(log))
    token = world.require(
        8, "the QDevice host prints a token", lambda: re.search(r"quire-witness:\S+", log.read_text()), 60
    )
    yield actor
    with world.promising({("corosync", "model"): "net"}):
        world.task(actor, "/cluster/config/qdevice", invitation=token[0], force=len(world.members) % 2)
