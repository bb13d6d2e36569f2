"""Every endpoint of the API, gathered from the modules of each noun. The only list: what is not here does not exist.

Paths that only lead to others answer with the names below them, worked out from the list itself.
"""

from __future__ import annotations

import re
import typing
from functools import cache
from typing import Any

import msgspec

from datacenter.api import empty_lists
from datacenter.api.access import (
    openid,
    realm_sync_jobs,
    realms,
    rights,
    second_factors,
    sessions,
    tickets,
    user_tokens,
    users,
)
from datacenter.api.availability import ha, ha_status, what_if
from datacenter.api.backup import backup_jobs, missing_disks, replication, vzdump
from datacenter.api.call import Call
from datacenter.api.ceph import endpoints as ceph
from datacenter.api.config import conflicts, mappings, options, store
from datacenter.api.endpoint import Endpoint, NoParameters, Parameters, Row
from datacenter.api.guests import (
    adoption,
    agent_control,
    appliances,
    bulk_actions,
    capabilities,
    containers,
    deleted_guests,
    guest_agent,
    guest_cloud_init,
    guest_commands,
    guest_consoles,
    guest_disks,
    guest_settings,
    guest_snapshots,
    guest_usage,
    migration,
    node_guests,
    snapshot_lists,
    snapshot_schedules,
    suspend_all,
    vms,
)
from datacenter.api.hosts import acme, apt_repositories, hardware, host, host_actions, releases, report, updates
from datacenter.api.membership import (
    acceptance_test,
    answer_files,
    checks,
    expected,
    importing,
    join_tokens,
    key_rotation,
    links,
    membership,
    removal,
    renaming,
    witness,
)
from datacenter.api.monitoring import (
    alerts,
    events,
    health,
    history,
    log,
    metric_servers,
    metrics_export,
    nodes,
    notifications,
    status,
    tasks,
    version,
)
from datacenter.api.network import (
    bridges,
    firewall,
    firewall_effects,
    host_network,
    network_rollout,
    network_test,
    node_sdn,
    sdn,
)
from datacenter.api.permission import SIGNED_IN
from datacenter.api.storage import (
    downloads,
    host_disks,
    pools,
    storage_scan,
    storages,
    uploads,
    volume_copies,
    volumes,
)

_ANSWERING = (
    *version.ENDPOINTS,
    *vms.ENDPOINTS,
    *guest_cloud_init.ENDPOINTS,
    *guest_settings.ENDPOINTS,
    *guest_snapshots.ENDPOINTS,
    *guest_disks.ENDPOINTS,
    *guest_agent.ENDPOINTS,
    *agent_control.ENDPOINTS,
    *guest_commands.ENDPOINTS,
    *guest_usage.ENDPOINTS,
    *containers.ENDPOINTS,
    *node_guests.ENDPOINTS,
    *suspend_all.ENDPOINTS,
    *bulk_actions.ENDPOINTS,
    *capabilities.ENDPOINTS,
    *adoption.ENDPOINTS,
    *migration.ENDPOINTS,
    *deleted_guests.ENDPOINTS,
    *missing_disks.ENDPOINTS,
    *firewall.ENDPOINTS,
    *firewall_effects.ENDPOINTS,
    *bridges.ENDPOINTS,
    *host_network.ENDPOINTS,
    *network_rollout.ENDPOINTS,
    *sdn.ENDPOINTS,
    *node_sdn.ENDPOINTS,
    *network_test.ENDPOINTS,
    *guest_consoles.ENDPOINTS,
    *tickets.ENDPOINTS,
    *users.ENDPOINTS,
    *user_tokens.ENDPOINTS,
    *rights.ENDPOINTS,
    *second_factors.ENDPOINTS,
    *sessions.ENDPOINTS,
    *realms.ENDPOINTS,
    *realm_sync_jobs.ENDPOINTS,
    *openid.ENDPOINTS,
    *membership.ENDPOINTS,
    *checks.ENDPOINTS,
    *removal.ENDPOINTS,
    *renaming.ENDPOINTS,
    *key_rotation.ENDPOINTS,
    *acceptance_test.ENDPOINTS,
    *importing.ENDPOINTS,
    *join_tokens.ENDPOINTS,
    *answer_files.ENDPOINTS,
    *links.ENDPOINTS,
    *what_if.ENDPOINTS,
    *health.ENDPOINTS,
    *expected.ENDPOINTS,
    *witness.ENDPOINTS,
    *status.ENDPOINTS,
    *log.ENDPOINTS,
    *events.ENDPOINTS,
    *alerts.ENDPOINTS,
    *notifications.ENDPOINTS,
    *options.ENDPOINTS,
    *nodes.ENDPOINTS,
    *host.ENDPOINTS,
    *host_actions.ENDPOINTS,
    *updates.ENDPOINTS,
    *releases.ENDPOINTS,
    *apt_repositories.ENDPOINTS,
    *acme.ENDPOINTS,
    *history.ENDPOINTS,
    *metric_servers.ENDPOINTS,
    *metrics_export.ENDPOINTS,
    *report.ENDPOINTS,
    *tasks.ENDPOINTS,
    *storages.ENDPOINTS,
    *storage_scan.ENDPOINTS,
    *host_disks.ENDPOINTS,
    *pools.ENDPOINTS,
    *volumes.ENDPOINTS,
    *volume_copies.ENDPOINTS,
    *uploads.ENDPOINTS,
    *downloads.ENDPOINTS,
    *appliances.ENDPOINTS,
    *hardware.ENDPOINTS,
    *mappings.ENDPOINTS,
    *vzdump.ENDPOINTS,
    *backup_jobs.ENDPOINTS,
    *replication.ENDPOINTS,
    *snapshot_lists.ENDPOINTS,
    *snapshot_schedules.ENDPOINTS,
    *ha.ENDPOINTS,
    *ha_status.ENDPOINTS,
    *ceph.ENDPOINTS,
    *empty_lists.ENDPOINTS,
    *store.ENDPOINTS,
    *conflicts.ENDPOINTS,
)


class Name(Row):
    name: str


class Subdirectory(Row):
    subdir: str


class Identifier(Row):
    id: str


class NamedSubdirectory(Name):
    subdir: str


class NamedMethod(Name):
    method: str


class NamedCommand(Name):
    cmd: str


class NamedType(Name):
    type: str


# The field in which clients look for the names; it is `name` where nothing else is said.
_FIELDS: dict[str, type[Row]] = {
    "/": Subdirectory,
    "/access": Subdirectory,
    "/access/openid": Subdirectory,
    "/cluster/backup-info": Subdirectory,
    "/cluster/ha": Identifier,
    "/cluster/jobs": Subdirectory,
    "/cluster/sdn": Identifier,
    "/nodes/{node}/apt": Identifier,
    "/nodes/{node}/services/{service}": Subdirectory,
    # Release 0.3.0 returned only `name` for these.
    "/nodes/{node}/hardware": NamedType,
    "/nodes/{node}/hardware/pci/{pciid}": NamedMethod,
    "/nodes/{node}/lxc/{vmid}": NamedSubdirectory,
    "/nodes/{node}/lxc/{vmid}/snapshot/{snapname}": NamedCommand,
    "/nodes/{node}/lxc/{vmid}/status": NamedSubdirectory,
    "/nodes/{node}/qemu/{vmid}": NamedSubdirectory,
    "/nodes/{node}/qemu/{vmid}/snapshot/{snapname}": NamedCommand,
    "/nodes/{node}/qemu/{vmid}/status": NamedSubdirectory,
    "/nodes/{node}/scan": NamedMethod,
    "/nodes/{node}/sdn/zones/{zone}": NamedSubdirectory,
    "/nodes/{node}/storage/{storage}": NamedSubdirectory,
}


def names_below(path: str) -> list[str]:
    """The first step of every path that goes on from `path`, without parameters."""
    start = path.rstrip("/") + "/"
    steps = (each.path.removeprefix(start).split("/")[0] for each in _ANSWERING if each.path.startswith(start))
    return sorted({step for step in steps if step and not step.startswith("{")})


def _index(path: str) -> Endpoint:
    row = _FIELDS.get(path, Name)

    async def index(_call: Call, _asked: Any) -> list[Row]:
        return [row(**dict.fromkeys(row.__struct_fields__, name)) for name in names_below(path)]

    in_path = re.findall(r"{(\w+)}", path)
    kind: Any = NoParameters
    if in_path:
        title = "".join(step.strip("{}").capitalize() for step in path.split("/"))
        kind = msgspec.defstruct(
            f"{title}IndexParameters", [(name, _type_of(name)) for name in in_path], bases=(Parameters,), kw_only=True
        )
    returns = list[row]  # type: ignore[valid-type]
    return Endpoint("GET", path, "List the subpaths of this path.", index, SIGNED_IN, kind, returns)


@cache
def _type_of(name: str) -> Any:
    """A parameter's type, as the endpoint that has it in its path says."""
    having = next(each for each in _ANSWERING if f"{{{name}}}" in each.path)
    return typing.get_type_hints(having.parameters, include_extras=True)[name]


def _leading() -> list[str]:
    """Every beginning of a path that answers nothing itself."""
    steps = [each.path.split("/") for each in _ANSWERING]
    beginnings = {"/".join(parts[:length]) or "/" for parts in steps for length in range(1, len(parts))}
    return sorted(beginnings - {each.path for each in _ANSWERING if each.method == "GET"})


ENDPOINTS: tuple[Endpoint, ...] = (*map(vms.of_its_kind, _ANSWERING), *map(_index, _leading()))
