"""The Summary section of a guest's page: tiles, details and a screenshot of the console."""

from __future__ import annotations

import base64
import contextlib
from typing import Any

from django.utils.translation import gettext_noop as _

from cluster.control.console_requests import OpenConsole
from cluster.control.guest_requests import GuestConfig, GuestSnapshots
from cluster.errors import QuireError
from cluster.model import FileSystem, NodeState
from datacenter import gateway
from datacenter.api import internal_call
from datacenter.api.availability.ha import PATH as HA
from datacenter.backups.guests import STANDINGS
from datacenter.consoles import picture as console
from datacenter.guest_forms.labels import OS_TYPES
from datacenter.live.snapshot import Snapshot
from datacenter.machines import devices, listed
from datacenter.machines.inventory import Guest
from datacenter.machines.snapshots import CURRENT
from datacenter.sheets.fields import Values
from datacenter.sheets.privileges import Privileges

OS_NAME_CHARS_MAX = 100
HA_STATES = {
    **dict.fromkeys(("disabled", "ignored"), (_("Disabled"), "plain")),
    **dict.fromkeys(("fence", "recovery"), (_("Failover in progress"), "warning")),
    "freeze": (_("Frozen"), "warning"),
    "error": (_("Error"), "bad"),
    "": (_("Not enabled"), "plain"),
}


async def tiles(request: Any, guest: Guest, node: NodeState | None) -> dict[str, Any]:
    config = await _config(request, guest)
    state = next((each for each in node.machines if each.guest_id == guest.vmid), None) if node else None
    file_system = state.file_system if state else None
    if file_system and guest.type == "qemu":
        privs = await Privileges.of(request)
        if not any(privs.holds(f"VM.GuestAgent.{each}", f"/vms/{guest.vmid}") for each in ("Audit", "Unrestricted")):
            file_system = None
    elif not file_system and state and state.root_used and guest.maxdisk:  # from a node with Quire 0.3.0
        file_system = FileSystem("/", state.root_used, guest.maxdisk)
    return {
        "memory": guest.mem / guest.maxmem if guest.started_s and guest.maxmem else None,
        "host_memory": state.memory_host if state else 0,
        "file_system": file_system,
        "storages": sorted({each["volume"].partition(":")[0] for each in devices.disks(config)}),
        "nic": next(iter(devices.cards(config)), None),
    }


async def details(request: Any, guest: Guest, privs: Privileges, snapshot: Snapshot) -> dict[str, Any]:
    config, node = await _config(request, guest), snapshot.cluster.node(guest.node)
    ostype = config.get("ostype", "")
    return {
        "os": OS_TYPES.get(ostype or ("other" if guest.type == "qemu" else ""), ostype),
        "has_agent": guest.type == "qemu" and "agent" in config and guest.status == "running",
        "started_s": guest.started_s,
        "ha": HA_STATES.get(guest.ha, (_("Enabled"), "good")),
        "failover": await _failover(request, guest) if guest.ha and privs.holds("Sys.Audit") else None,
        "backup_s": guest.backup_s,
        "backup": STANDINGS.get(guest.backup_status),
        "snapshots": await _snapshots(request, guest),
        "start_at_boot": config.get("onboot") == "1",
        "order": devices.parts(config.get("startup", "")).get("order", ""),
        "waiting": dict(node.waiting).get(guest.vmid, "") if node else "",
        "unprivileged": config.get("unprivileged") == "1",
        "protected": config.get("protection") == "1",
        "notes": config.get("description", "").strip(),
        "may_edit": privs.holds("VM.Config.Options", f"/vms/{guest.vmid}"),
    }


async def screenshot(request: Any, vmid: int) -> str:
    """A PNG in Base64. Empty if the guest has no display or the user may not open its console."""
    try:
        line = await gateway.line(OpenConsole(vmid, user=request.quire_user.username))
        return base64.b64encode(await console.picture(line)).decode()
    except QuireError:
        return ""


async def reported_os(request: Any, vmid: int) -> str:
    """The name that the guest agent reports, if any. The agent can return anything."""
    try:
        _row, guest = await listed.machine(request, vmid)
        params = {"node": guest.node, "vmid": vmid}
        info = await internal_call.ask(request, "GET", "/nodes/{node}/qemu/{vmid}/agent/get-osinfo", params)
        return str(info["result"]["pretty-name"])[:OS_NAME_CHARS_MAX]
    except (QuireError, TypeError, KeyError):
        return ""


async def _config(request: Any, guest: Guest) -> Values:
    """Read from this node's copy of the store, which also works while the guest's node is offline."""
    values: Values = (await gateway.call(GuestConfig(guest.vmid, user=request.quire_user.username)))["values"]
    return values


async def _snapshots(request: Any, guest: Guest) -> list[str] | None:
    """Oldest first; None if they cannot be read."""
    with contextlib.suppress(QuireError):
        rows = await gateway.call(GuestSnapshots(guest.vmid, user=request.quire_user.username))
        parents = {row.get("parent") for row in rows if row["name"] != CURRENT}  # older within the same second
        ordered = sorted(rows, key=lambda row: (row.get("snaptime", 0), row["name"] not in parents))
        return [row["name"] for row in ordered if row["name"] != CURRENT]
    return None


async def _failover(request: Any, guest: Guest) -> Values | None:
    """What would happen to the guest if its node failed."""
    with contextlib.suppress(QuireError):
        services = (await internal_call.ask(request, "GET", f"{HA}/status/overview"))["services"]
        return next((each["fate"] for each in services if each["sid"].partition(":")[2] == str(guest.vmid)), None)
    return None
