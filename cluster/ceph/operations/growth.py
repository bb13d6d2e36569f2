"""Plans a deployment, and the addition of disks and nodes."""

from __future__ import annotations

from collections.abc import Sequence

from cluster.ceph import networks, safety
from cluster.ceph.maps import MANAGER_POOLS, Daemon
from cluster.ceph.operations.preflight import Preflight, Selection, obstacle
from cluster.ceph.operations.record import Plan, Setup, Step
from cluster.ceph.operations.survey import Survey
from cluster.message import Message

HOSTS_MIN, METADATA_SERVERS, FILE_SYSTEM = 3, 3, "cephfs"
PGS_MIN, PGS_MAX, PGS_PER_OSD = 32, 1024, 60


def deploy(
    check: Preflight,
    *,
    network: str,
    cluster_network: str,
    disks: Sequence[str],
    pool: str,
    size: int,
    min_size: int,
    cephfs: bool,
    encrypted: bool,
    device_class: str = "",
) -> Plan:
    """Raises InvalidInput for a malformed network."""
    networks.parse(network)
    network, cluster_network = networks.normalized(network), networks.normalized(cluster_network, "cluster-network")
    selected = check.disks(disks)
    hosts = list(selected)
    _check_redundancy(check, len({each.partition(":")[0] for each in disks}), size, min_size)
    check.check_hosts(hosts, network, cluster_network)
    if pool in MANAGER_POOLS or (cephfs and pool in (FILE_SYSTEM, f"{FILE_SYSTEM}_data", f"{FILE_SYSTEM}_metadata")):
        check.refuse(Message("The name {name} is reserved. Choose another name for the pool.", name=pool))

    monitors, everywhere = hosts[: 5 if len(hosts) >= 5 else 3], hosts + _clients(check, hosts, network)
    first = next(iter(hosts), check.survey.local)
    osds = check.osd_steps(3, selected, encrypted, device_class)
    check.check_classes(osds)
    steps = [
        *(Step(0, node, "install") for node in everywhere),
        Step(1, first, "initialize"),
        *(Step(2, node, "create-daemon", daemon=Daemon("mon", node)) for node in monitors),
        *osds,
        *(Step(3, node, "create-daemon", daemon=metadata_server(node)) for node in hosts[:METADATA_SERVERS] if cephfs),
        Step(4, first, "create-pool", pool),
        # Loading a manager takes much CPU time, so only the first one starts with its monitor.
        *(Step(4, node, "create-daemon", daemon=Daemon("mgr", node)) for node in monitors),
        *([Step(4, first, "create-fs", FILE_SYSTEM)] if cephfs else []),
        *(Step(5, node, "verify", pool) for node in everywhere),
        *(Step(5, node, "verify", FILE_SYSTEM) for node in everywhere if cephfs),
    ]
    check.check_memory(steps)
    check.estimate(steps, copies=(size, min_size))
    setup = Setup(
        network=network,
        cluster_network=cluster_network,
        size=size,
        min_size=min_size,
        pg_num=min(1 << (max(len(osds) * PGS_PER_OSD // max(size, 1), PGS_MIN).bit_length() - 1), PGS_MAX),
        monitors={node: check.addresses[network].get(node, "") for node in monitors},
    )
    return Plan(kind="deploy", title=Message("Deploy Ceph"), steps=tuple(steps), setup=setup)


def add_disks(check: Preflight, *, disks: Sequence[str], encrypted: bool | None, device_class: str = "") -> Plan:
    selected = check.disks(disks)
    if not disks:
        check.refuse(Message("Select at least one disk."))
    for node in selected:
        if check.survey.has(node, "mon"):  # a node with only OSDs may just have lost its disks
            check.refuse(_lost_daemons(check.survey, node))
    new = [node for node in selected if not check.survey.has(node, "osd")]
    steps = _extend(check, selected, new, [], encrypted, device_class)
    return Plan(kind="add-disks", title=Message("Add disks to Ceph"), steps=steps)


def add_node(
    check: Preflight,
    *,
    name: str,
    disks: Sequence[str],
    monitor: bool | None,
    encrypted: bool | None,
    device_class: str = "",
) -> Plan:
    survey, selected = check.survey, check.disks(disks)
    if selected.keys() - {name}:
        check.refuse(Message("Select only disks of {node}.", node=name))
    if lost := _lost_daemons(survey, name):
        check.refuse(lost)
    elif survey.has(name, "osd"):
        check.refuse(Message("{node} already has OSDs. Add disks to it instead.", node=name))
    count, daemons = len(survey.maps.monitors), []
    if not survey.has(name, "mon") and ((count < HOSTS_MIN or count % 2 == 0) if monitor is None else monitor):
        daemons.append(Daemon("mon", name))
    servers = survey.maps.metadata_servers
    has_enough = len(servers) >= METADATA_SERVERS and any(each.is_up and "standby" in each.state for each in servers)
    if survey.maps.file_systems and not has_enough and not survey.has(name, "mds"):
        daemons.append(metadata_server(name))
    services = [Step(1, name, "create-daemon", daemon=each) for each in daemons]
    steps = _extend(check, selected, [name], services, encrypted, device_class)
    return Plan(kind="add-node", title=Message("Add {node} to Ceph", node=name), subject=name, steps=steps)


def metadata_server(node: str) -> Daemon:
    """Its name must not start with a digit."""
    return Daemon("mds", f"m{node}" if node[:1].isdigit() else node)


def _lost_daemons(survey: Survey, name: str) -> str:
    """The refusal for a reinstalled node, whose former daemons are still part of Ceph."""
    node, daemons = survey.nodes.get(name), survey.daemons_on(name)
    if not node or node.error or node.daemons or not daemons or any(safety.is_up(survey.maps, one) for one in daemons):
        return ""
    return Message(
        "{node} no longer has its Ceph daemons: {daemons}. If the node was reinstalled, retire it as permanently lost, "
        "and then add it again.",
        node=name,
        daemons=safety.names(sorted(daemons)),
    )


def _extend(
    check: Preflight,
    selected: Selection,
    new: Sequence[str],
    services: Sequence[Step],
    encrypted: bool | None,
    device_class: str,
) -> tuple[Step, ...]:
    survey = check.survey
    if new:
        check.check_hosts(new, survey.network, survey.cluster_network if selected else "")
    if encrypted is None:
        encrypted = any(
            osd.encrypted and osd.fsid == survey.maps.fsid for one in survey.nodes.values() for osd in one.osds
        )
    if selected:
        check.check_flags("noup", "noin")
        check.summary.append(Message("Ceph moves data to the new OSDs in the background."))
        if encrypted:
            check.summary.append(Message("The new OSDs are encrypted."))
    steps = (
        *(Step(0, node, "install") for node in new),
        *services,
        *check.osd_steps(2, selected, encrypted, device_class),
        *(Step(3, node, "verify", storage) for node, storage in survey.storages if node in new),
    )
    check.check_classes(steps)
    check.check_memory(steps)
    check.estimate(steps)
    return steps


def _check_redundancy(check: Preflight, hosts: int, size: int, min_size: int) -> None:
    survey = check.survey
    witnesses = sum(each.is_witness for each in survey.nodes.values())
    if hosts < HOSTS_MIN:
        check.refuse(
            safety.witness_obstacle(len(survey.nodes) - witnesses, has_witness=survey.has_qdevice or witnesses > 0)
            or Message("Ceph needs disks on at least three nodes to stay available when one of them fails.")
        )
    elif size > hosts:
        check.refuse(
            Message(
                "{size} replicas need disks on {size} nodes, but only {count} are selected.", size=size, count=hosts
            )
        )
    if min(size, min_size) < 2:
        check.refuse(Message("size and min_size must be at least 2. With a single copy, one failed disk loses data."))
    elif min_size > size:
        check.refuse(Message("min_size must not be greater than size."))
    elif min_size == size:
        check.warnings.append(Message("With min_size equal to size, guests freeze whenever a disk or a node is down."))


def _clients(check: Preflight, hosts: Sequence[str], network: str) -> list[str]:
    """The nodes without OSDs on which the storage is set up too."""
    others = [each for each in check.survey.nodes.values() if each.name not in hosts and not each.is_witness]
    fsid = check.survey.maps.fsid
    ready = [
        each.name for each in others if not obstacle(each, fsid) and networks.addresses_in(network, each.addresses)
    ]
    if skipped := safety.names(each.name for each in others if each.name not in ready):
        check.warnings.append(
            Message(
                "The storage may not work on these nodes, which are unavailable or have no address in {network}: "
                "{nodes}. Add them to Ceph later.",
                network=network,
                nodes=skipped,
            )
        )
    return ready
