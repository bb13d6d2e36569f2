"""/cluster/metrics/server: the InfluxDB and Graphite servers that the nodes send their metrics to."""

from __future__ import annotations

from typing import Annotated, Literal

import msgspec

from cluster.control.metrics_requests import MetricServerList, RemoveMetricServer, SetMetricServer
from cluster.errors import NotFound
from cluster.message import Message
from cluster.secret import Secret
from datacenter import gateway
from datacenter.api.call import Call
from datacenter.api.endpoint import Endpoint, NoParameters, OpenRow, Parameters
from datacenter.api.pass_through import asks, listed
from datacenter.api.permission import AUDIT, perm
from datacenter.api.types import Count, Digest, Flag, Host, Text, WordList

SERVERS, SERVER = "/cluster/metrics/server", "/cluster/metrics/server/{id}"
MODIFY = perm("/", "Sys.Modify")
SAVE_TIMEOUT_S = 40.0  # includes the connection check
_NOT_OPTIONS = ("id", "type", "token", "delete", "digest")

ServerId = Annotated[
    str,
    msgspec.Meta(
        description="a name of 2 to 64 characters that starts with a letter (letters, digits, - _)",
        max_length=64,
        pattern=r"\A[A-Za-z][A-Za-z0-9_\-]+\Z",
    ),
]
ServerType = Annotated[
    str,
    msgspec.Meta(
        description="graphite or influxdb; Quire does not support opentelemetry",
        max_length=16,
        pattern=r"\A(?:graphite|influxdb)\Z",
    ),
]


class MetricServerParameters(Parameters, kw_only=True):
    id: ServerId


class MetricServerSettings(MetricServerParameters, kw_only=True, rename="kebab"):
    """`proto` and `path` are for Graphite. `mtu`, `timeout` and `disable` are for both types, the rest for InfluxDB."""

    disable: bool | None = None
    mtu: Count | None = None
    timeout: Count | None = None
    proto: Literal["udp", "tcp"] | None = None
    path: Text | None = None
    influxdbproto: Literal["udp", "http", "https"] | None = None
    organization: Text | None = None
    bucket: Text | None = None
    token: Text | None = None
    api_path_prefix: Text | None = None
    max_body_size: Count | None = None
    verify_certificate: bool | None = None


class NewMetricServer(MetricServerSettings, kw_only=True):
    type: ServerType
    server: Host
    port: Count


class MetricServerChange(MetricServerSettings, kw_only=True):
    server: Host | None = None
    port: Count | None = None
    delete: WordList = ""
    digest: Digest | None = None


class MetricServerRow(OpenRow, kw_only=True):
    id: str
    type: str
    disable: Flag
    server: str
    port: int


class MetricServerOptions(OpenRow, kw_only=True):
    """The stored options, without the token."""

    type: str


async def list_servers(call: Call, params: NoParameters) -> list[dict[str, str | int]]:
    return [
        {
            "id": name,
            "type": each["type"],
            "disable": each.get("disable", 0),
            "server": each.get("server", ""),
            "port": port if isinstance(port := each.get("port", 2003 if each["type"] == "graphite" else 0), int) else 0,
        }
        for name, each in (await gateway.call(MetricServerList(call.user))).items()
    ]


async def show(call: Call, params: MetricServerParameters) -> dict[str, str | int]:
    if (found := (await gateway.call(MetricServerList(call.user))).get(params.id)) is None:
        raise NotFound(Message("status server entry '{name}' does not exist", name=params.id))
    return found


async def add(call: Call, params: NewMetricServer) -> None:
    request = SetMetricServer(call.user, params.id, _values(params), _token(params), type=params.type)
    await gateway.call(request, SAVE_TIMEOUT_S)


async def change(call: Call, params: MetricServerChange) -> None:
    deleted, digest = listed(params.delete), params.digest or ""
    request = SetMetricServer(call.user, params.id, _values(params), _token(params), delete=deleted, digest=digest)
    await gateway.call(request, SAVE_TIMEOUT_S)


def _token(params: MetricServerSettings) -> Secret | None:
    return None if params.token is None else Secret(params.token)


def _values(params: MetricServerSettings) -> dict[str, str]:
    return {
        name.replace("_", "-"): value.strip() if isinstance(value, str) else str(int(value))
        for name, value in msgspec.structs.asdict(params).items()
        if value is not None and name not in _NOT_OPTIONS
    }


ENDPOINTS = (
    Endpoint("GET", SERVERS, "List the metric servers.", list_servers, AUDIT, returns=list[MetricServerRow]),
    Endpoint("GET", SERVER, "Get a metric server.", show, AUDIT, MetricServerParameters, MetricServerOptions),
    Endpoint("POST", SERVER, "Add an InfluxDB or Graphite server.", add, MODIFY, NewMetricServer),
    Endpoint("PUT", SERVER, "Update a metric server.", change, MODIFY, MetricServerChange),
    Endpoint("DELETE", SERVER, "Remove a metric server.", asks(RemoveMetricServer), MODIFY, MetricServerParameters),
)
