"""The choices that depend on the cluster: storages, bridges, images and host devices."""

from __future__ import annotations

import asyncio
import re
from collections import Counter
from collections.abc import Iterable, Sequence
from typing import Any

from django.utils.translation import gettext

from cluster import codec
from cluster.errors import QuireError
from cluster.storage.kinds import KINDS
from datacenter.api import internal_call
from datacenter.guest_forms import boot
from datacenter.guest_forms.config import Guest
from datacenter.guest_forms.host_devices import pci_choices, usb_choices
from datacenter.machines import devices
from datacenter.sheets import consequences
from datacenter.sheets.fields import Choices, Values
from datacenter.sheets.privileges import Privileges

GIB = 1 << 30
_DOCKER_BRIDGE = re.compile(r"(docker|podman|cni-podman)[0-9]+|br-[0-9a-f]{12}")  # without DHCP


def is_opening(request: Any) -> bool:
    return request.method == "GET" and not consequences.is_requested(request)


async def for_guest(request: Any, guest: Guest, names: Iterable[str]) -> dict[str, Choices]:
    """Checking or submitting a dialog needs none of them."""
    wanted = sorted(set(names) - {""}) if is_opening(request) else []
    return dict(zip(wanted, await asyncio.gather(*(_lookup(request, guest, name) for name in wanted)), strict=True))


async def bridges(request: Any, nodes: Iterable[str]) -> Choices:
    found = (_rows(request, "/nodes/{node}/network", node=node, type="any_bridge") for node in nodes)
    return bridge_choices(await asyncio.gather(*found))


def bridge_choices(by_node: Sequence[Sequence[Values]]) -> Choices:
    """The bridges and VNets that the user may use on every node. The first is preselected, so host bridges come first,
    and those that are private to a node last."""
    usable = [{each["iface"] for each in rows if each.get("usable", 1)} for rows in by_node]
    found = {each["iface"]: each for rows in by_node for each in rows}
    nat = {each["iface"] for rows in by_node for each in rows if each.get("nat")}
    vnets = {name for name, row in found.items() if row.get("type") == "vnet"}

    def order(name: str) -> tuple[bool, bool, bool, bool, str]:
        is_docker = bool(_DOCKER_BRIDGE.fullmatch(name))
        return is_docker, name in nat and name not in vnets, name in vnets, not name.startswith("vmbr"), name

    def label(name: str) -> str:
        if name in vnets:
            details = ("NAT VNet" if name in nat else "VNet", found[name].get("comments", "").strip())
            return f"{name} ({', '.join(filter(None, details))})"
        return gettext("%(bridge)s (NAT, private to the node)") % {"bridge": name} if name in nat else name

    return tuple((name, label(name)) for name in sorted(set.intersection(*usable) if usable else (), key=order))


async def storages(request: Any, node: str, content: str) -> Choices:
    rows = await _rows(request, "/nodes/{node}/storage", node=node, content=content, enabled="1")
    if content == "iso":
        return storage_choices(rows)
    return storage_choices(allocatable(rows, await Privileges.of(request)))


def allocatable(rows: Iterable[Values], privs: Privileges) -> list[Values]:
    return [each for each in rows if privs.holds("Datastore.AllocateSpace", f"/storage/{each['storage']}")]


def storage_choices(rows: Iterable[Values]) -> Choices:
    """The first is preselected: shared storage, which allows failover, unless it is full; then by free space."""

    def order(row: Values) -> tuple[bool, bool, int, str]:
        return row.get("avail", 0) < GIB, not row.get("shared"), -row.get("avail", 0), row["storage"]

    def label(row: Values) -> str:
        shared, local = gettext("{storage} (shared, {free} GiB free)"), gettext("{storage} (local, {free} GiB free)")
        return (shared if row.get("shared") else local).format(storage=row["storage"], free=row.get("avail", 0) // GIB)

    return tuple((row["storage"], label(row)) for row in sorted(rows, key=order))


async def catalog(request: Any) -> list[dict[str, Any]]:
    return await _rows(request, "/nodes/{node}/aplinfo", node="localhost")


async def storage_types(request: Any) -> dict[str, bool]:
    """By name, whether each storage is a pool, which has no image formats."""
    rows = await _rows(request, "/cluster/resources", type="storage")
    return {row["storage"]: row["plugintype"] in KINDS and KINDS[row["plugintype"]].is_pool for row in rows}


async def _lookup(request: Any, guest: Guest, name: str) -> Choices:
    if name == "boot":
        return boot.choices(guest.config)
    if name == "bridges":
        return await bridges(request, [guest.node])
    if name in ("pci", "usb"):
        rows = await _rows(request, f"/nodes/{{node}}/hardware/{name}", node=guest.node)
        return pci_choices(rows) if name == "pci" else usb_choices(rows)
    if name.startswith("mapping/"):
        rows = await _rows(request, f"/cluster/{name}")
        return tuple((row["id"], " · ".join(filter(None, (row["id"], row.get("description"))))) for row in rows)
    choices = await storages(request, guest.node, name)
    if name != "iso":  # beside the guest's other disks, a new one keeps its failover and replication working
        used = Counter(each["volume"].partition(":")[0] for each in devices.disks(guest.config))
        return tuple(sorted(choices, key=lambda each: -used[each[0]]))
    path = "/nodes/{node}/storage/{storage}/content"
    found = (_rows(request, path, node=guest.node, storage=each, content="iso") for each, _ in choices)
    volumes = sorted(each["volid"] for rows in await asyncio.gather(*found) for each in rows)
    images = ((volume, f"{volume.rpartition('/')[2]} ({volume.partition(':')[0]})") for volume in volumes)
    return (*images, ("cdrom", gettext("Physical drive of the host")))


async def _rows(request: Any, path: str, **parameters: str) -> list[dict[str, Any]]:
    """A node or storage that is unavailable, or that the user may not list, offers no choices."""
    try:
        return list(codec.to_builtins(await internal_call.ask(request, "GET", path, parameters)))
    except QuireError:
        return []
