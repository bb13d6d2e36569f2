"""The dialog that makes a virtual machine: from nothing to a running system on one screen.

What it runs is chosen first: a cloud image, which is fetched when it is not here yet, or a disc to install from.
Everything else has a value that is good for most, and much of it stands behind *Advanced*.
"""

from __future__ import annotations

import asyncio
import re
from collections.abc import Iterable, Mapping, Sequence
from typing import Any

import msgspec
from django.utils.translation import gettext
from django.utils.translation import gettext_noop as _

from cluster.errors import InvalidInput, QuireError
from datacenter.api import internal_call
from datacenter.sheets.own import Own
from datacenter.sheets.sheet import Act, Choices, Field, Values
from datacenter.storage.library import algorithm_of, files

# Each makers' newest. Debian's "generic" has the drivers for every kind of disc, "genericcloud" has not.
CLOUD_IMAGES: Choices = (
    ("https://cloud.debian.org/images/cloud/trixie/latest/debian-13-generic-amd64.qcow2", "Debian 13"),
    ("https://cloud.debian.org/images/cloud/bookworm/latest/debian-12-generic-amd64.qcow2", "Debian 12"),
    ("https://cloud-images.ubuntu.com/noble/current/noble-server-cloudimg-amd64.img", "Ubuntu 24.04"),
    ("https://dl.rockylinux.org/pub/rocky/9/images/x86_64/Rocky-9-GenericCloud.latest.x86_64.qcow2", "Rocky Linux 9"),
)
COMMON_CPU = "x86-64-v2-AES"  # that nearly every host has, so that machines move between them
OWN_NETWORK = "nat"
GIB = 1 << 30
_DOCKER_BRIDGE = re.compile(r"(docker|podman|cni-podman)[0-9]+|br-[0-9a-f]{12}")  # without DHCP


async def choices(request: Any) -> dict[str, Choices]:
    """Nodes with the most free memory first, storages with the most room."""
    resources = msgspec.to_builtins(await internal_call.ask(request, "GET", "/cluster/resources"))
    nodes = [each for each in resources if each["type"] == "node" and each["status"] == "online"]
    nodes.sort(key=lambda each: each.get("mem", 0) - each.get("maxmem", 0))
    found, bridges = await asyncio.gather(files(request), _bridges(request, [each["node"] for each in nodes]))
    return {
        "nodes": tuple((each["node"], _node_words(each)) for each in nodes),
        "storages": _storages(resources, "images"), "roots": _storages(resources, "rootdir"),
        "templates": tuple({one["volume"]: one["file"] for one in found if one["content"] == "vztmpl"}.items()),
        "bridges": (*bridges, ("", _("Not connected"))),
        "systems": (
            *CLOUD_IMAGES, *{one["volume"]: one["file"] for one in found if one["content"] != "vztmpl"}.items(),
            ("", _("None: an empty disk")),
        ),
        "networks": (*bridges, (OWN_NETWORK, _("Its own, behind the node's address (NAT)"))),
    }  # fmt: skip


def _storages(resources: list[dict[str, Any]], content: str) -> Choices:
    room: dict[str, int] = {}
    for each in resources:
        if each["type"] == "storage" and each["status"] == "available" and content in each["content"].split(","):
            room[each["storage"]] = max(room.get(each["storage"], 0), each["maxdisk"] - each["disk"])
    return tuple(
        (name, gettext("%(storage)s, %(free)s GiB free") % {"storage": name, "free": left // GIB})
        for name, left in sorted(room.items(), key=lambda one: (-one[1], one[0]))
    )


def _node_words(node: Mapping[str, Any]) -> str:
    free = max(0, node.get("maxmem", 0) - node.get("mem", 0))
    return gettext("%(node)s, %(free)s GiB of memory free") % {"node": node["node"], "free": round(free / GIB, 1)}


async def _bridges(request: Any, nodes: Iterable[str]) -> Choices:
    async def of(node: str) -> list[Values]:
        try:
            asked = {"node": node, "type": "bridge"}
            return list(await internal_call.ask(request, "GET", "/nodes/{node}/network", asked))
        except QuireError:
            return []

    return bridge_choices(await asyncio.gather(*map(of, nodes)))


def bridge_choices(by_node: Sequence[Sequence[Values]]) -> Choices:
    """The bridges that every node has. The first is preselected, so those that are private to a node come last."""
    common = set.intersection(*({each["iface"] for each in rows} for rows in by_node)) if by_node else set()
    nat = {each["iface"] for rows in by_node for each in rows if each.get("nat")}

    def order(name: str) -> tuple[bool, bool, bool, str]:
        return bool(_DOCKER_BRIDGE.fullmatch(name)), name in nat, not name.startswith("vmbr"), name

    label = gettext("%(bridge)s (NAT, private to the node)")
    return tuple((name, label % {"bridge": name} if name in nat else name) for name in sorted(common, key=order))


def made(values: dict[str, Any]) -> dict[str, Any]:
    """What was chosen, as the settings of a machine."""
    storage, size, system = values.pop("storage"), values.pop("scsi0"), values.pop("system", "")
    system = values.pop("url", "") or system
    network, checksum = values.pop("net0", OWN_NETWORK), values.pop("checksum", "")
    if not storage:
        raise InvalidInput("no storage", fields={"storage": gettext("needs a storage for disks of virtual machines")})
    if not size.isdecimal() or not int(size):
        raise InvalidInput("no size", fields={"scsi0": gettext("must be a whole number")})
    algorithm = algorithm_of(checksum) if checksum else ""
    is_disc = ":iso/" in system or system.lower().partition("?")[0].endswith(".iso")
    disk = f"{storage}:{size}" if is_disc or not system else f"{storage}:0,import-from={_quoted(system)},size={size}G"
    checked = f",checksum={algorithm}:{checksum}" if checksum and "://" in system else ""
    disk += "" if is_disc else checked
    whole = {
        **values, "scsi0": f"{disk},format=qcow2,discard=on", "scsihw": "virtio-scsi-pci", "agent": "1",
        "ostype": "l26", "serial0": "socket",
        "net0": "virtio" if network == OWN_NETWORK else f"virtio,bridge={network},firewall=1",
    }  # fmt: skip
    if is_disc:
        whole["ide2"] = f"{_quoted(system)},media=cdrom{checked}"
    elif system:
        whole["scsi1"] = f"{storage}:cloudinit"  # newer systems have no drivers for IDE
    return whole


def _quoted(system: str) -> str:
    """Commas divide properties."""
    return system.replace(",", "%2C") if "://" in system else system


def _may(own: Own, _row: Values) -> bool:
    return own.somewhere("VM.Allocate", "/vms")


CREATE = Act(
    "create", _("Create"), _("Create a virtual machine"), "POST", "/nodes/{node}/qemu",
    (
        Field("name", _("Name"), hint=_("Letters, digits and dashes.")),
        Field("system", _("System"), "choice", choices="systems", value=CLOUD_IMAGES[0][0]),
        Field("url", _("Or another cloud image, ISO image or disk"), optional=True,
              hint=_("Its address on the web, or a disk to copy, like local:100/vm-100-disk-0.qcow2.")),
        Field(
            "sshkeys", _("Your public SSH key"), "area", optional=True,
            hint=_("A cloud image lets you in by it, or by the password, as the user debian, ubuntu … or another."),
        ),
        Field("cipassword", _("Password"), "password", optional=True, autocomplete="new-password"),
        Field("cores", _("Cores"), "number", value="2", beside=True),
        Field("memory", _("Memory in MiB"), "number", value="2048", beside=True),
        Field("scsi0", _("Disk in GiB"), "number", value="32", beside=True),
        Field("start", _("Start it at once"), "check", value="1"),
        Field("node", _("Node"), "choice", choices="nodes", advanced=True),
        Field("storage", _("Storage"), "choice", choices="storages", advanced=True),
        Field("net0", _("Network"), "choice", choices="networks", advanced=True),
        Field("ciuser", _("User"), optional=True, advanced=True, hint=_("Empty: the one that the image has.")),
        Field("checksum", _("Checksum"), optional=True, advanced=True,
              hint=_("As the image's maker tells it; the file is refused when it is another.")),
        Field("cpu", _("Processor"), value=COMMON_CPU, optional=True, advanced=True,
              hint=_("What nearly every host has, so that the machine can move. host: all that this node's has.")),
    ),
    given=made, may=_may, why=_("This needs VM.Allocate on /vms."),
)  # fmt: skip
