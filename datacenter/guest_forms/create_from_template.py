"""Templates as images in Create VM. A template presets the fields, and only the differences are submitted."""

from __future__ import annotations

import asyncio
import math
from collections.abc import Sequence
from typing import Any
from urllib.parse import unquote

from django.utils.translation import gettext

from cluster.errors import wrong_field
from cluster.guests.keys import Kind
from cluster.guests.properties import parse_properties, render_properties
from datacenter.guest_forms import config, create_vm
from datacenter.guest_forms.config import Guest
from datacenter.guest_forms.lookups import GIB
from datacenter.guest_forms.vm_drives import CLOUD_INIT_DRIVE
from datacenter.guest_forms.volumes import gib
from datacenter.sheets.fields import Choices, Values
from datacenter.sheets.privileges import Privileges

PREFIX = "template/"  # followed by its ID
DEFAULT_MEMORY_MIB = "512"
OFFERED_MAX, CONCURRENCY = 200, 8
_FIELDS_BY_SNIPPET = {"user": ("sshkeys", "ciuser", "cipassword"), "network": ("address", "gateway", "nameserver")}


def offered(resources: Sequence[Values], privs: Privileges) -> list[Values]:
    """The rows of `/cluster/resources` for the VM templates that the user can clone now."""
    online = {each["node"] for each in resources if each["type"] == "node" and each["status"] == "online"}
    rows = (each for each in resources if each["type"] == "qemu" and each.get("template") and each["node"] in online)
    allowed = (each for each in rows if privs.holds("VM.Clone", f"/vms/{each['vmid']}"))
    return sorted(allowed, key=lambda each: (each["name"], each["vmid"]))[:OFFERED_MAX]


def choices(rows: Sequence[Values]) -> Choices:
    label = gettext("{name} (template {vmid})")
    return tuple((f"{PREFIX}{each['vmid']}", label.format(name=each["name"], vmid=each["vmid"])) for each in rows)


async def presets(request: Any, rows: Sequence[Values], networks: Choices, *, any_node: bool) -> dict[str, Values]:
    """Without `any_node`, the VM is created on the template's node, which a local storage requires."""
    slots = asyncio.Semaphore(CONCURRENCY)

    async def of(row: Values) -> tuple[str, Values]:
        async with slots:
            values = _fields((await config.of_guest(request, row["vmid"])).current)
        if values["net0"] not in dict(networks):
            del values["net0"]
        node = {} if any_node else {"node": row["node"]}
        return f"{PREFIX}{row['vmid']}", values | node | {"size": size_of(row), "cpu": ""}

    return dict(await asyncio.gather(*map(of, rows)))


def size_of(row: Values) -> str:
    return f"{max(math.ceil(row.get('maxdisk', 0) * 100 / GIB), 1) / 100:.10g}"


def settings(values: dict[str, Any], template: Guest, template_size: str) -> dict[str, Any]:
    """The dialog's input as parameters of `deploy`. Raises InvalidInput."""
    stored, preset = template.current, _fields(template.current)
    for name in ("firmware", "checksum"):
        if values.get(name):
            raise wrong_field(name, gettext("This does not apply to a template."))
    found = {name: values[name] for name in ("name", "pool", "cpu", "start", "ha-managed") if values.get(name)}
    found |= {"node": template.node, "vmid": template.vmid, "target": values["node"]}
    found |= {"newid": values["vmid"]} if "vmid" in values else {}
    found |= {"disk-size": f"{gib(values)}G"} if gib(values) != template_size else {}
    found |= {
        name: values.get(name, "") for name in ("cores", "memory", "tags") if values.get(name, "") != preset[name]
    }
    if values["onboot"] != (preset["onboot"] or "0"):
        found["onboot"] = values["onboot"]
    if "cores" in found:
        found |= {"sockets": "1"} | ({"vcpus": values["cores"]} if "vcpus" in stored else {})
    if "memory" in found and _number(stored.get("balloon", "")) > _number(values["memory"]):
        found["balloon"] = values["memory"]
    if (values["net0"], values["tag"]) != (preset["net0"], preset["tag"]):
        found["net0"] = _nic(stored.get("net0", "virtio,firewall=1"), create_vm.attachment(values))
    return found | _login(values, stored) | {"storage": create_vm.chosen_storage(values)}


def _fields(stored: Values) -> dict[str, str]:
    nic = parse_properties(stored.get("net0", ""), "model")
    return {
        "cores": str(math.prod(_number(stored.get(key, "")) or 1 for key in ("sockets", "cores"))),
        "memory": parse_properties(stored.get("memory", ""), "current").get("current", DEFAULT_MEMORY_MIB),
        "net0": nic.get("bridge", create_vm.NAT) if nic else "",
        "tag": nic.get("tag", ""),
        "tags": stored.get("tags", "").replace(";", ", "),
        "onboot": "1" if stored.get("onboot") == "1" else "",
    }


def _nic(stored: str, attachment: dict[str, str]) -> str:
    """The template's NIC on another network, and without its MAC address."""
    options = parse_properties(stored, "model")
    model = next((name for name, text in options.items() if text.count(":") == 5 and name != "macaddr"), "virtio")
    dropped = (model, "macaddr", "bridge", "tag", *(() if attachment else ("firewall", "trunks")))
    kept = {name: text for name, text in options.items() if name not in dropped}
    return render_properties({"model": model} | kept | attachment, "model")


def _login(values: dict[str, Any], stored: Values) -> dict[str, str]:
    """The template's SSH keys are kept. Its static address is not, because every VM would have it."""
    if not CLOUD_INIT_DRIVE.keys_in(Kind.MACHINE, stored):
        for name in ("sshkeys", "ciuser", "cipassword", "address", "gateway", "nameserver"):
            if values.get(name):
                raise wrong_field(name, gettext("The template has no Cloud-Init drive."))
        return {}
    snippets = parse_properties(stored.get("cicustom", ""))
    for name in (name for part in snippets for name in _FIELDS_BY_SNIPPET.get(part, ())):
        if values.get(name):
            raise wrong_field(name, gettext("The template's custom Cloud-Init snippet overrides this setting."))
    found = {name: values[name] for name in ("ciuser", "cipassword", "nameserver") if values.get(name)}
    if "user" not in snippets and (added := create_vm.all_keys(values)):
        found["sshkeys"] = "\n".join(
            dict.fromkeys([*added.splitlines(), *unquote(stored.get("sshkeys", "")).splitlines()])
        )
    if (address := create_vm.ip_config(values)) or "/" in stored.get("ipconfig0", ""):
        found["ipconfig0"] = _ip_config(stored.get("ipconfig0", ""), address)
    return found


def _ip_config(stored: str, address: str) -> str:
    """An address family that the template configures automatically stays that way, unless `address` is of it."""
    automatic = {name: text for name, text in parse_properties(stored).items() if text in ("dhcp", "auto")}
    options = automatic | parse_properties(address or "ip=dhcp")
    return ",".join(f"{name}={options[name]}" for name in ("ip", "gw", "ip6", "gw6") if name in options)


def _number(text: str) -> int:
    return int(text) if text.isdecimal() and len(text) < 12 else 0
