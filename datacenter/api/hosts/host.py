"""/nodes/{node}/…: a host's time, DNS, services, packages, journal, certificates and config."""

from __future__ import annotations

from datetime import datetime
from typing import Any, Literal

from msgspec import UNSET, UnsetType

from cluster.control import host_requests as requests
from cluster.control.host_requests import Certificate, Clock, InstalledPackage, Names, PackageRow, Service
from cluster.control.store_requests import StoreRead
from cluster.control.task_requests import LogLine
from cluster.errors import InvalidInput, NotFound
from cluster.formats.bounds import is_whole
from cluster.formats.key_values import read_key_values
from cluster.secret import Secret
from datacenter import gateway
from datacenter.api.call import Call
from datacenter.api.endpoint import Endpoint, Listed, OpenRow, Parameters, Row
from datacenter.api.monitoring.nodes import NodeParameters
from datacenter.api.parameters import HEADLINE
from datacenter.api.pass_through import asks
from datacenter.api.permission import NODE_AUDIT, NODE_OR_CLUSTER_AUDIT, SIGNED_IN, perm
from datacenter.api.types import Count, Cursor, Filter, Moment, NodeName, Pem, ServiceName, Time

PACKAGES_TIMEOUT_S = 60.0  # on a busy host
SYSLOG = perm("/nodes/{node}", "Sys.Syslog")


class ServiceParameters(Parameters, kw_only=True):
    node: NodeName
    service: ServiceName


class SyslogParameters(Parameters, kw_only=True):
    node: NodeName
    start: Count = 0
    limit: Count = 50
    since: Moment | None = None
    until: Moment | None = None
    service: ServiceName | None = None


class ConfigParameters(Parameters, kw_only=True):
    node: NodeName
    property: Filter | None = None


class JournalParameters(Parameters, kw_only=True):
    node: NodeName
    lastentries: Count | None = None
    since: Time | None = None
    until: Time | None = None
    startcursor: Cursor = ""
    endcursor: Cursor = ""


class CustomCertificateParameters(NodeParameters, kw_only=True):
    """`certificates`: the node's own first, then its chain. `key` may be left out where only the certificate was
    renewed. `restart` is taken and means nothing: it is served at once."""

    certificates: Pem
    key: Pem | None = None
    force: bool = False
    restart: bool = False


class RestartParameters(NodeParameters, kw_only=True):
    restart: bool = False


class Dns(Row):
    search: str | UnsetType = UNSET
    dns1: str | UnsetType = UNSET
    dns2: str | UnsetType = UNSET
    dns3: str | UnsetType = UNSET


class Subscription(Row):
    status: Literal["notfound"]
    message: str


class NodeConfig(OpenRow):
    digest: str
    description: str | UnsetType = UNSET


async def service_state(_call: Call, asked: ServiceParameters) -> Service:
    rows = await gateway.call(requests.HostServices())
    found = next((row for row in rows if asked.service in (row["name"], row["service"])), None)
    if found is None:
        raise InvalidInput(HEADLINE, fields={"service": "is not a service of this list"})
    return found


async def syslog(call: Call, asked: SyslogParameters) -> Listed:
    wanted = requests.HostJournal(
        start=asked.start, limit=asked.limit, service=asked.service, user=call.user,
        since=_seconds("since", asked.since), until=_seconds("until", asked.until),
    )  # fmt: skip
    read = await gateway.call(wanted)
    lines = [{"n": number, "t": text} for number, text in enumerate(read["lines"], asked.start + 1)]
    return Listed(lines or [{"n": 1, "t": "no content"}], read["total"])


def _seconds(name: str, moment: str | None) -> int | None:
    """Of this host's clock, which is the one that was asked for."""
    try:
        return None if moment is None else int(datetime.fromisoformat(moment).timestamp())
    except (ValueError, OverflowError):
        raise InvalidInput(HEADLINE, fields={name: "is not a valid date"}) from None


async def journal(call: Call, asked: JournalParameters) -> list[str]:
    """The first and the last line are the cursors of what stands between, as clients expect."""
    wanted = requests.HostJournal(
        limit=0, last=asked.lastentries, since=asked.since, until=asked.until, after=asked.startcursor,
        before=asked.endcursor, user=call.user,
    )  # fmt: skip
    read = await gateway.call(wanted)
    return [read["first"], *read["lines"], read["last"]]


async def set_certificate(call: Call, asked: CustomCertificateParameters) -> Certificate:
    key = None if asked.key is None else Secret(asked.key)
    return await gateway.call(
        requests.CustomCertificateSet(asked.node, asked.certificates, key, asked.force, call.user)
    )


async def remove_certificate(call: Call, asked: RestartParameters) -> None:
    await gateway.call(requests.CustomCertificateRemove(asked.node, call.user))


async def subscription(_call: Call, _asked: NodeParameters) -> Subscription:
    return Subscription(status="notfound", message="Quire needs no subscription.")


async def config(call: Call, asked: ConfigParameters) -> dict[str, Any]:
    try:
        read = await gateway.call(StoreRead(f"nodes/{asked.node}/config", user=call.user))
    except NotFound:
        return {"digest": ""}
    kept = read_key_values(read["data"])
    described = {"description": kept.description} if read["data"] else {}
    chosen = {name: value for name, value in {**kept.values, **described}.items() if asked.property in (None, name)}
    numbers = {
        name: int(chosen[name])
        for name in ("ballooning-target", "startall-onboot-delay")
        if is_whole(chosen.get(name, ""))
    }
    return {**chosen, **numbers, "digest": read["digest"]}


def _on_node(
    path: str, summary: str, handler: Any, permission: Any, returns: Any, parameters: Any = NodeParameters
) -> Any:
    return Endpoint("GET", f"/nodes/{{node}}/{path}", summary, handler, permission, parameters, returns, on_node=True)


_CUSTOM = "/nodes/{node}/certificates/custom"
_CHANGE = perm("/nodes/{node}", "Sys.Modify")
ENDPOINTS = (
    Endpoint(
        "POST", _CUSTOM, "Install a custom TLS certificate.", set_certificate, _CHANGE, CustomCertificateParameters,
        Certificate,
    ),
    Endpoint(
        "DELETE", _CUSTOM, "Delete the custom TLS certificate and revert to the cluster's certificate.",
        remove_certificate, _CHANGE, RestartParameters,
    ),
    _on_node("time", "Get the time and time zone of a node.", asks(requests.HostTime), NODE_AUDIT, Clock),
    _on_node("dns", "Get the DNS settings of a node.", asks(requests.HostDns), NODE_AUDIT, Dns),
    _on_node("hosts", "Get the contents of /etc/hosts on a node.", asks(requests.HostNames),
             NODE_OR_CLUSTER_AUDIT, Names),
    _on_node("services", "List the system services that the cluster depends on.", asks(requests.HostServices),
             NODE_AUDIT, list[Service]),
    _on_node(
        "services/{service}/state", "Get the state of a service.", service_state, NODE_AUDIT, Service,
        ServiceParameters,
    ),
    _on_node(
        "apt/update", "List the available package updates.", asks(requests.HostUpdates, PACKAGES_TIMEOUT_S), _CHANGE,
        list[PackageRow],
    ),
    _on_node(
        "apt/versions", "List the versions of the packages that the cluster depends on.",
        asks(requests.HostVersions, PACKAGES_TIMEOUT_S), NODE_AUDIT, list[InstalledPackage],
    ),
    _on_node("syslog", "Read the system journal with pagination.", syslog, SYSLOG, list[LogLine], SyslogParameters),
    _on_node("journal", "Read the system journal.", journal, SYSLOG, list[str], JournalParameters),
    _on_node("certificates/info", "List the certificates of a node.", asks(requests.NodeCertificates), SIGNED_IN,
             list[Certificate]),
    _on_node(
        "subscription",
        "Get the subscription status. Always `notfound`, because Quire does not require a subscription.", subscription,
        SIGNED_IN, Subscription,
    ),
    Endpoint(
        "GET", "/nodes/{node}/config", "Get the configuration of a node.", config, NODE_OR_CLUSTER_AUDIT,
        ConfigParameters, NodeConfig,
    ),
)  # fmt: skip
