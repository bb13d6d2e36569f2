"""/nodes/{node}/…: reboot, shutdown, wake-on-LAN, the shell, and changes to time zone, DNS and the node's config."""

from __future__ import annotations

from typing import Annotated, Literal

import msgspec

from cluster.control import host_requests as requests
from cluster.control.console_requests import OfferShell
from cluster.errors import wrong_field
from datacenter import gateway
from datacenter.api.call import Call
from datacenter.api.endpoint import Endpoint
from datacenter.api.guests.guest_consoles import Port, Terminal, no_socket
from datacenter.api.monitoring.nodes import NodeParameters
from datacenter.api.parameter_tables import texts
from datacenter.api.pass_through import asks, listed
from datacenter.api.permission import perm
from datacenter.api.types import FileDigest, Filter, OptionText, Text, WordList

NODE = "/nodes/{node}"
POWER, MODIFY, CONSOLE = (perm(NODE, each) for each in ("Sys.PowerMgmt", "Sys.Modify", "Sys.Console"))
TIMEOUT_S = 60.0


class PowerParameters(NodeParameters, kw_only=True):
    command: Literal["reboot", "shutdown"]


class PowerActionParameters(PowerParameters, kw_only=True):
    """With `force`, the node goes down even if Ceph cannot spare it, or must be upgraded first.

    That is the default for a shutdown."""

    force: bool | None = None


class TimeZoneParameters(NodeParameters, kw_only=True):
    timezone: Filter


class DnsParameters(NodeParameters, kw_only=True):
    search: Text
    dns1: Text = ""
    dns2: Text = ""
    dns3: Text = ""


class NodeConfigParameters(NodeParameters, kw_only=True):
    description: OptionText | None = None
    wakeonlan: Text | None = None
    ballooning_target: int | None = msgspec.field(default=None, name="ballooning-target")
    boot_delay_s: int | None = msgspec.field(default=None, name="startall-onboot-delay")
    location: Text | None = None
    acme: Text | None = None
    acmedomain0: Text | None = None
    acmedomain1: Text | None = None
    acmedomain2: Text | None = None
    acmedomain3: Text | None = None
    acmedomain4: Text | None = None
    acmedomain5: Text | None = None
    delete: WordList = ""
    digest: FileDigest = ""


class ShellParameters(NodeParameters, kw_only=True):
    cmd: Literal["login"] = "login"


class ShellSocketParameters(NodeParameters, kw_only=True):
    port: Annotated[int, msgspec.Meta(ge=5900, le=5999)]
    vncticket: Annotated[str, msgspec.Meta(max_length=512)]


async def set_config(call: Call, params: NodeConfigParameters) -> None:
    values = {key: value for key, value in texts(params).items() if key not in ("node", "delete", "digest")}
    deleted = dict.fromkeys(listed(params.delete), "")
    if values.keys() & deleted:
        raise wrong_field("delete", "names a setting that is also being set")
    await gateway.call(requests.SetNodeConfig(params.node, values | deleted, params.digest, call.user))


async def shell(call: Call, params: ShellParameters) -> Terminal:
    return Terminal(user=call.user, **await gateway.call(OfferShell(params.node, call.user)))


ENDPOINTS = (
    Endpoint(
        "POST",
        f"{NODE}/status",
        "Reboot or shut down a node.",
        asks(requests.HostPower, TIMEOUT_S),
        POWER,
        PowerActionParameters,
        on_node=True,
    ),
    Endpoint(
        "GET",
        f"{NODE}/power-plan",
        "Preview the effect of a reboot or shutdown on quorum and guests.",
        asks(requests.PlanHostPower, TIMEOUT_S),
        POWER,
        PowerParameters,
        requests.PowerPlan,
        on_node=True,
    ),
    Endpoint(
        "POST",
        f"{NODE}/wakeonlan",
        "Send a wake-on-LAN packet to a node, and return its MAC address.",
        asks(requests.WakeNode),
        POWER,
        NodeParameters,
        str,
    ),
    Endpoint(
        "PUT",
        f"{NODE}/time",
        "Set the time zone of a node.",
        asks(requests.SetTimeZone, TIMEOUT_S),
        MODIFY,
        TimeZoneParameters,
        on_node=True,
    ),
    Endpoint(
        "PUT",
        f"{NODE}/dns",
        "Set the DNS settings of a node.",
        asks(requests.SetDns),
        MODIFY,
        DnsParameters,
        on_node=True,
    ),
    Endpoint(
        "PUT",
        f"{NODE}/config",
        "Set the notes, wake-on-LAN address and ACME domains of a node.",
        set_config,
        perm("/", "Sys.Modify"),
        NodeConfigParameters,
    ),
    Endpoint(
        "POST",
        f"{NODE}/termproxy",
        "Create a ticket for a node's shell. Everyone but root@pam gets a login prompt.",
        shell,
        CONSOLE,
        ShellParameters,
        Terminal,
        secret=True,
    ),
    Endpoint(
        "GET",
        f"{NODE}/vncwebsocket",
        "Open the WebSocket for a shell ticket.",
        no_socket,
        CONSOLE,
        ShellSocketParameters,
        Port,
    ),
)
