"""Plans the removal of a node from Ceph."""

from __future__ import annotations

from cluster.ceph import networks, safety
from cluster.ceph.maps import Daemon, Kind, Osd
from cluster.ceph.operations.growth import metadata_server
from cluster.ceph.operations.preflight import Preflight, obstacle
from cluster.ceph.operations.record import Plan, Step
from cluster.ceph.operations.replacement import RECOVERY_FLAGS, draining_obstacle
from cluster.message import Message, joined

MONITORS_MIN = 3


def retire_node(check: Preflight, *, name: str, dead: bool, degraded: bool) -> Plan:
    survey, maps = check.survey, check.survey.maps
    daemons = survey.daemons_on(name)
    osds = [each for each in maps.osds if Daemon("osd", str(each.id)) in daemons]
    if not daemons:
        check.refuse(Message("{node} runs no Ceph daemons.", node=name))
    if degraded and not dead:
        check.refuse(Message("Missing replicas can be accepted only for a node that is permanently lost."))
    successors = _successors(check, name)
    leaving = [each for each in daemons if each.kind == "mon"]
    arriving = sum(step.daemon is not None and step.daemon.kind == "mon" for step in successors)
    monitors = sum(Daemon("mon", each.name) not in leaving for each in maps.monitors) + arriving
    for each in leaving if dead or not arriving else ():
        check.refuse(safety.service_removal_obstacle(maps, each))
    if leaving and monitors < MONITORS_MIN:
        text = Message("Fewer than three monitors would remain, so Ceph would stop if one of them fails. Add a node.")
        (check.warnings.append if dead else check.refuse)(text)
    steps = _dead(check, name, osds, successors, degraded) if dead else _alive(check, name, osds, successors)
    check.estimate(successors, without=[each.id for each in osds], leaving=name)
    title = Message("Retire {node} from Ceph", node=name)
    return Plan(kind="retire-node", title=title, subject=name, steps=tuple(sorted(steps, key=lambda step: step.stage)))


def _alive(check: Preflight, name: str, osds: list[Osd], successors: list[Step]) -> list[Step]:
    if (node := check.survey.nodes.get(name)) and not node.is_online:
        check.refuse(Message("{node} is offline. Start it, or confirm that it is permanently lost.", node=name))
    else:
        check.node(name)
    steps = [*successors, Step(4, name, "remove-node", name, osds=tuple(osds))]
    if osds:
        check.check_flags(*RECOVERY_FLAGS)
        check.refuse(draining_obstacle(check, osds))
        if shortage := check.shortage_without(osds):
            check.refuse(joined([shortage, Message("Add a node or disks first.")]))
        check.summary.append(
            Message("The data moves to the other nodes. Then the OSD disks of {node} are wiped.", node=name)
        )
        steps += [Step(3, name, "drain", osds=tuple(osds)), Step(3, name, "stop-osds", osds=tuple(osds))]
    return steps


def _dead(check: Preflight, name: str, osds: list[Osd], successors: list[Step], degraded: bool) -> list[Step]:
    """A node that was reinstalled is online again, but has no daemons."""
    survey, maps = check.survey, check.survey.maps
    node = survey.nodes.get(name)
    is_present = node is not None and node.is_online and bool(node.daemons or node.error)
    if is_present or any(safety.is_up(maps, each) for each in survey.daemons_on(name)):
        check.refuse(Message("{node} or its Ceph daemons are still running, so it is not permanently lost.", node=name))
        return []
    for each in osds:
        check.refuse(safety.osd_removal_obstacle(maps, each.id))
    shortage = check.shortage_without(osds) if osds else ""
    if shortage and degraded:
        check.warnings.append(joined([shortage, Message("Replicas are missing until you add a node or disks.")]))
    elif shortage:
        check.refuse(joined([shortage, Message("Add a node or disks first, or accept missing replicas.")]))
    check.summary.append(
        Message("The daemons of {node} are removed from Ceph, and its disks can never rejoin.", node=name)
    )
    actor = next((each for each in survey.members() if each != name and not survey.nodes[each].error), survey.local)
    # The dead monitor goes first: another one would raise the number that a quorum needs.
    steps = [Step(0, actor, "remove-node", name, osds=tuple(osds)), *successors]
    return [*steps, Step(3, actor, "recover")] if osds and not shortage else steps


def _successors(check: Preflight, name: str) -> list[Step]:
    """The steps that create the node's monitor, manager and metadata server elsewhere, if too few would remain."""
    survey, maps = check.survey, check.survey.maps
    usable = [
        each.name
        for each in sorted(survey.nodes.values(), key=lambda each: not survey.daemons_on(each.name))
        if each.name != name
        and not obstacle(each, maps.fsid)
        and len(networks.addresses_in(survey.network, each.addresses)) == 1
    ]
    # An odd number of monitors stays odd.
    wanted: dict[Kind, int] = {
        "mon": max((len(maps.monitors) - 1) | 1, MONITORS_MIN),
        "mgr": 2,
        "mds": max(len(maps.metadata_servers), len(maps.file_systems) + 1),
    }
    steps: list[Step] = []
    for kind, count in wanted.items():
        staying = sum(each.host != name for each in safety.services(maps, kind))
        if not survey.has(name, kind) or staying >= count or (kind == "mgr" and steps):  # a monitor brings a manager
            continue
        if target := next((each for each in usable if not survey.has(each, kind)), ""):
            daemon = metadata_server(target) if kind == "mds" else Daemon(kind, target)
            steps.append(Step(2, target, "create-daemon", daemon=daemon))
            check.summary.append(Message("{daemon} is created as a replacement.", daemon=daemon))
    if targets := sorted({step.node for step in steps}):
        check.check_hosts(targets, survey.network, "")
    return [*(Step(1, each, "install") for each in targets if not survey.nodes[each].is_installed), *steps]
