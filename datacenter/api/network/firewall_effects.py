"""The firewall's log, and Quire's own `status`, `trials`, `reach` and `try` endpoints."""

from __future__ import annotations

import time
from typing import Annotated, Any

import msgspec

from cluster.control import firewall_requests as requests
from datacenter import gateway
from datacenter.api.call import Call
from datacenter.api.endpoint import Endpoint, Listed, OpenRow, Parameters
from datacenter.api.guests.vms import TASK_TIMEOUT_S
from datacenter.api.network.firewall import CLUSTER, GUESTS, NODE, endpoint
from datacenter.api.pass_through import asks
from datacenter.api.permission import AUDIT, SIGNED_IN, Within, perm
from datacenter.api.types import Address, Count, Filter, GuestId, ObjectPath, Text, Time

Port = Annotated[int, msgspec.Meta(ge=1, le=65535, description="a number from 1 to 65535")]
LOG = {"start": Count, "limit": Count, "since": Time, "until": Time, "newest": bool}
CHANGE = Within("Sys.Modify on the path given in `place`, or VM.Config.Network if the path is a guest.")
CONNECT = Within(
    "Sys.AccessNetwork on the node, or both Sys.Audit and Sys.Modify on /. Connecting from a container"
    " requires VM.Console on the container."
)
_DETAILS = {"SRC": "source", "DST": "dest", "PROTO": "proto", "SPT": "sport", "DPT": "dport"}


class ReachParameters(Parameters, kw_only=True):
    """Each end is a node, a guest's id or an address; after a node or a guest may stand its address."""

    sender: Text = msgspec.field(name="from")
    to: Text
    proto: Filter = "tcp"
    dport: Text = ""


async def log(call: Call, asked: Any) -> Listed:
    """With `newest`, those first."""
    lines = await gateway.call(requests.FirewallLog(getattr(asked, "vmid", 0), call.user))
    since_s, until_s, limit = asked.since or 0, asked.until or 1 << 40, 50 if asked.limit is None else asked.limit
    rows = list(enumerate((each for each in lines if since_s <= each["time"] <= until_s), 1))
    chosen = rows[:: -1 if asked.newest else 1][asked.start or 0 :][: limit or None]
    return Listed([{"n": number, "t": _text(line), **line} for number, line in chosen], len(rows))


def _text(line: requests.LoggedPacket) -> str:
    when = time.strftime("%d/%b/%Y:%H:%M:%S +0000", time.gmtime(line["time"]))
    details = " ".join(f"{word}={line.get(key)}".upper() for word, key in _DETAILS.items() if key in line)
    return f"{line['vmid']} {line['level']} {line['way']} {when} {line['verdict']}: {details}"


async def confirm(call: Call, asked: Any) -> None:
    await gateway.call(requests.EndFirewallTrial(asked.place or "/", True, call.user))


async def revert(call: Call, asked: Any) -> None:
    await gateway.call(requests.EndFirewallTrial(asked.place or "/", False, call.user))


async def reach(call: Call, asked: ReachParameters) -> requests.Reachability:
    return await gateway.call(requests.ExplainReach(asked.sender, asked.to, asked.proto, asked.dport, call.user))


ENDPOINTS = (
    *(
        endpoint(scope, "GET", "/log", "Read the firewall log.", log, LOG, list[OpenRow],
                 perm(scope.place, "Sys.Syslog" if scope is NODE else "VM.Console"), on_node=True)
        for scope in (NODE, *GUESTS)
    ),
    endpoint(
        NODE, "GET", "/status", "Check whether the firewall rules are active on a node.",
        asks(requests.FirewallStatus, TASK_TIMEOUT_S), {}, OpenRow, on_node=True,
    ),
    endpoint(NODE, "POST", "/try", "Test a TCP connection from a node or one of its containers.",
             asks(requests.TryReach, TASK_TIMEOUT_S),
             {"dest*": Address, "dport*": Port, "vmid": GuestId}, str, CONNECT, on_node=True),
    endpoint(
        CLUSTER, "GET", "/trials", "List the firewall changes that are pending confirmation.",
        asks(requests.FirewallTrials), {}, list[OpenRow], SIGNED_IN,
    ),
    endpoint(
        CLUSTER, "POST", "/trials", "Confirm a pending firewall change.", confirm, {"place": ObjectPath}, None, CHANGE,
    ),
    endpoint(
        CLUSTER, "DELETE", "/trials", "Revert a pending firewall change immediately.", revert, {"place": ObjectPath},
        None, CHANGE,
    ),
    Endpoint(
        "GET", f"{CLUSTER.path}/reach",
        "Check whether the firewall allows traffic from a source to a destination, and which rule applies.", reach,
        AUDIT, ReachParameters, OpenRow,
    ),
)  # fmt: skip
