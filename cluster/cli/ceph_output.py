"""The text output of `pveceph`."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterator

from cluster.cli.arguments import Values


def status_lines(status: Values) -> Iterator[str]:
    """In the layout of `ceph status`."""
    health, osds, pgs, managers = (status[key] for key in ("health", "osdmap", "pgmap", "mgrmap"))
    pgs = defaultdict(int, pgs)  # Ceph omits some figures that are zero
    yield from ("  cluster:", f"    id:     {status['fsid']}", f"    health: {health['status']}")
    yield from (f"{'':12}{each['summary']['message']}" for each in health["checks"].values() if not each.get("muted"))
    yield from ("", "  services:")
    yield f"    mon: {len(status['monmap']['mons'])} daemons, quorum {','.join(status['quorum_names'])}"
    active = f"{managers.get('active_name', '')}(active)" if managers["available"] else "no daemons active"
    standbys = ", ".join(each["name"] for each in managers.get("standbys", ()))
    yield f"    mgr: {active}" + (f", standbys: {standbys}" if standbys else "")
    if ranks := status.get("fsmap", {}).get("by_rank"):
        yield "    mds: " + ", ".join(f"{each['name']}({each['status']})" for each in ranks)
    yield f"    osd: {osds['num_osds']} osds: {osds['num_up_osds']} up, {osds['num_in_osds']} in"
    yield from ("", "  data:", f"    pools:   {pgs['num_pools']} pools, {pgs['num_pgs']} pgs")
    yield f"    objects: {pgs['num_objects']} objects, {_size(pgs['data_bytes'])}"
    used, available, total = (_size(pgs[f"bytes_{key}"]) for key in ("used", "avail", "total"))
    yield f"    usage:   {used} used, {available} / {total} avail"
    for position, each in enumerate(pgs["pgs_by_state"]):
        yield f"    {'' if position else 'pgs:':9}{each['count']} {each['state_name']}"
    read, written, recovered = (pgs[key] for key in ("read_bytes_sec", "write_bytes_sec", "recovering_bytes_per_sec"))
    if read or written or recovered:
        yield from ("", "  io:", f"    client:   {_size(read)}/s rd, {_size(written)}/s wr")
        yield from [f"    recovery: {_size(recovered)}/s"] if recovered else ()


def review_lines(review: Values) -> Iterator[str]:
    if review["raw"] and not review["errors"]:
        yield f"Usable capacity: {_size(review['usable'])} ({_size(review['raw'])} raw)"
    yield from review["summary"]
    for node in (each for each in review["nodes"] if each["services"] or each["disks"]):
        disks = (f"OSD on {each['path']} ({_size(each['size'])})" for each in node["disks"])
        yield f"{node['node']}: {', '.join([*node['services'], *disks])}"


def operation_lines(operation: Values | None) -> Iterator[str]:
    if operation is None:
        yield "No Ceph operation has run."
        return
    yield f"{operation['title']}: {operation['state']}, {operation['percent']}%"
    yield from filter(None, [operation["message"]])
    for node in operation["nodes"]:
        yield "  " + ": ".join(filter(None, (node[key] for key in ("node", "state", "step", "message"))))


def _size(size: float) -> str:
    power = min(max(int(size).bit_length() - 1, 0) // 10, 5)
    return f"{size / 1024**power:.1f} {' KMGTP'[power]}iB" if power else f"{size:.0f} B"
