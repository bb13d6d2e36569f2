"""Ceph's status, installation, configuration, log and flags."""

from __future__ import annotations

from typing import Annotated, Any, Literal, get_args

import msgspec
from msgspec import Meta

from cluster import codec
from cluster.control import ceph_requests as requests
from cluster.control.ceph_requests import CephReport
from datacenter import gateway
from datacenter.api.call import Call
from datacenter.api.ceph.common import (
    MAY_AUDIT,
    MODIFY,
    NODE,
    WHICH,
    CrushName,
    OfCeph,
    OfCephNode,
    Replicas,
    on_node,
    report,
    view,
)
from datacenter.api.endpoint import Endpoint, Listed, OpenRow, Parameters, Row
from datacenter.api.pass_through import asks
from datacenter.api.permission import AUDIT, ROOT, perm
from datacenter.api.types import Count, Flag
from datacenter.gateway import COMMAND_TIMEOUT_S

FLAGS = "/cluster/ceph/flags"
_KEY = r"[A-Za-z0-9_.-]+:[A-Za-z0-9_-]+"
Network = Annotated[str, Meta(max_length=128, description="a network in CIDR notation, like 10.0.0.0/24")]
ConfigKeys = Annotated[
    str,
    Meta(
        max_length=4096,
        pattern=rf"\A{_KEY}(?:[;, ]{_KEY})*\Z",
        description="a list like global:fsid,osd:osd_memory_target",
    ),
]


class CephInitParameters(OfCephNode, kw_only=True):
    """`pg_bits` has no effect, as in Proxmox VE."""

    network: Network = ""
    cluster_network: Network = msgspec.field(default="", name="cluster-network")
    size: Replicas | None = None
    min_size: Replicas | None = None
    disable_cephx: bool = False
    pg_bits: Annotated[int, Meta(ge=6, le=14, description="a whole number from 6 to 14")] | None = None


class CephInstallParameters(OfCephNode, kw_only=True):
    """With `version`, such as reef, any other release is refused."""

    version: CrushName | None = None


class CephPurgeParameters(OfCephNode, kw_only=True):
    """If Ceph has no quorum, `force` deletes it with all of its data on every node. No storage or guest may use it."""

    logs: bool = False
    crash: bool = False
    force: bool = False


class CephUnlockParameters(OfCephNode, kw_only=True):
    """`gone-for-good` declares that the former cluster will never run again. Otherwise, no storage may use its Ceph."""

    gone_for_good: bool = msgspec.field(default=False, name="gone-for-good")


class CephValueParameters(OfCephNode, kw_only=True):
    names: ConfigKeys = msgspec.field(name="config-keys")


class CephLogParameters(OfCephNode, kw_only=True):
    start: Count = 0
    limit: Count = 50


class CephMetadataParameters(Parameters, kw_only=True):
    scope: Literal["all", "versions"] = "all"


class OfCephFlag(Parameters, kw_only=True):
    flag: requests.FlagName


class CephFlagParameters(OfCephFlag, kw_only=True):
    value: bool


_FLAG_FIELDS: Any = [(name.replace("-", "_"), bool | None, None) for name in get_args(requests.FlagName)]
CephFlagsParameters: Any = msgspec.defstruct(
    "CephFlagsParameters", _FLAG_FIELDS, bases=(Parameters,), kw_only=True, rename="kebab"
)


class CephStatus(OpenRow):
    """The output of `ceph status`, with the details of the health checks and the whole monitor map."""

    fsid: str
    health: dict[str, Any]


class CephSetting(OpenRow):
    section: str
    name: str
    value: str
    level: str
    mask: str
    can_update_at_runtime: Flag


class CephReleaseRow(Row, rename="kebab"):
    """Only the release that apt would install is `available`. One that is `unsupported` is past its end of life."""

    release: str
    version: str
    available: Flag
    is_default: Flag
    unsupported: Flag


class CephRule(Row):
    name: str


class CephLogLine(Row):
    n: int
    t: str


async def init(call: Call, params: CephInitParameters) -> None:
    await asks(requests.InitCeph, COMMAND_TIMEOUT_S)(call, msgspec.structs.replace(params, pg_bits=None))


async def log(call: Call, params: CephLogParameters) -> Listed:
    lines = await gateway.call(requests.ReadCephLog(call.user, params.node), COMMAND_TIMEOUT_S)
    chosen = lines[params.start :][: params.limit or None]
    return Listed([CephLogLine(n=n, t=line) for n, line in enumerate(chosen, params.start + 1)], len(lines))


async def metadata(call: Call, params: CephMetadataParameters) -> Any:
    request = requests.ReadCeph(call.user, "metadata" if params.scope == "all" else "versions")
    return await gateway.call(request, COMMAND_TIMEOUT_S)


async def get_flag(call: Call, params: OfCephFlag) -> int:
    flags = await gateway.call(requests.ReadCephFlags(call.user), COMMAND_TIMEOUT_S)
    return int(any(each["name"] == params.flag and each["value"] for each in flags))


async def set_flags(call: Call, params: Parameters) -> str:
    flags = {name: value for name, value in codec.to_builtins(params).items() if value is not None}
    return await gateway.call(requests.SetCephFlags(call.user, flags), COMMAND_TIMEOUT_S)


ENDPOINTS = (
    Endpoint(
        "GET",
        "/cluster/ceph/status",
        f"Get Ceph's status.{WHICH}",
        asks(CephReport, COMMAND_TIMEOUT_S, report="status"),
        MAY_AUDIT,
        OfCeph,
        CephStatus,
    ),
    Endpoint(
        "GET",
        "/cluster/ceph/metadata",
        "Get the metadata of Ceph's daemons, and the version that each node runs.",
        metadata,
        MAY_AUDIT,
        CephMetadataParameters,
        dict[str, Any],
    ),
    Endpoint(
        "GET",
        FLAGS,
        "List Ceph's flags. The list is empty unless Ceph is deployed.",
        asks(requests.ReadCephFlags, COMMAND_TIMEOUT_S),
        AUDIT,
        returns=list[requests.CephFlag],
    ),
    Endpoint("PUT", FLAGS, "Set or clear several Ceph flags.", set_flags, MODIFY, CephFlagsParameters, str),
    Endpoint("GET", f"{FLAGS}/{{flag}}", "Get a Ceph flag.", get_flag, AUDIT, OfCephFlag, Flag),
    Endpoint(
        "PUT",
        f"{FLAGS}/{{flag}}",
        "Set or clear a Ceph flag.",
        asks(requests.SetCephFlag, COMMAND_TIMEOUT_S),
        MODIFY,
        CephFlagParameters,
    ),
    report("status", "Get Ceph's status.", CephStatus),
    view("releases", "List Ceph's releases.", list[CephReleaseRow]),
    on_node(
        "POST",
        "install",
        "Install Ceph's packages from the node's apt repositories.",
        requests.InstallCeph,
        CephInstallParameters,
        permission=ROOT,
    ),
    Endpoint(
        "POST",
        f"{NODE}/init",
        "Create Ceph's configuration and keys. It can be repeated.",
        init,
        MODIFY,
        CephInitParameters,
        on_node=True,
    ),
    on_node(
        "POST",
        "purge",
        "Remove an empty Ceph from the node. The configuration and keys are deleted with the last monitor.",
        requests.PurgeCeph,
        CephPurgeParameters,
        permission=ROOT,
    ),
    on_node(
        "POST",
        "unlock",
        "Allow a node to use Ceph again after leaving its cluster or restoring its configuration.",
        requests.UnlockCeph,
        CephUnlockParameters,
        None,
        permission=ROOT,
    ),
    view("cfg/raw", "Get ceph.conf, without keys and passwords.", str),
    view(
        "cfg/db", "List the settings in Ceph's configuration database, without keys and passwords.", list[CephSetting]
    ),
    on_node(
        "GET",
        "cfg/value",
        "Get settings from ceph.conf, or else from the configuration database.",
        requests.ReadCephValues,
        CephValueParameters,
        dict[str, dict[str, str]],
        AUDIT,
    ),
    view("crush", "Get the CRUSH map as text.", str),
    view("rules", "List the CRUSH rules.", list[CephRule]),
    Endpoint(
        "GET",
        f"{NODE}/log",
        "Read the recent lines of Ceph's cluster log.",
        log,
        perm("/nodes/{node}", "Sys.Syslog"),
        CephLogParameters,
        list[CephLogLine],
        on_node=True,
    ),
)
