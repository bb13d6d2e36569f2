"""/nodes/{node}/vzdump: making backups, their drills, and what is known of each guest's.

Pruning and single files are `backup_content.py`. A guest is restored where it is made: `guest_settings.py`.
"""

from __future__ import annotations

import base64
from typing import Annotated, Any, Literal

import msgspec
from msgspec import Meta

from cluster.control import backup_requests as ask
from datacenter import gateway
from datacenter.api.backup import backup_content
from datacenter.api.backup.backup_content import READ, Keep
from datacenter.api.call import Call
from datacenter.api.endpoint import Endpoint, OpenRow, Parameters, Row
from datacenter.api.guests.vms import GUEST, TASK_TIMEOUT_S, OfGuest, OfNode, begun
from datacenter.api.pass_through import asks
from datacenter.api.permission import SIGNED_IN, Within, perm
from datacenter.api.storage.volumes import VolumeName
from datacenter.api.types import Count, EmailList, Filter, NodeName, PoolId, StorageId, Text, Upid

PATH = "/nodes/{node}/vzdump"
GuestIds = Annotated[
    str, Meta(max_length=65536, description="a comma-separated list of guest IDs", extra={"list": True})
]
Seconds = Annotated[int, Meta(ge=1, le=86400, description="a number of seconds from 1 to 86400")]
NUMBERS = ("all", "bwlimit", "ionice", "lockwait", "maxfiles", "pigz", "protected", "quiet", "remove", "stall-timeout",
           "stdexcludes", "stop", "stopwait", "zstd")  # fmt: skip


class BackupParameters(Parameters, kw_only=True, rename="kebab"):
    """What is left out is as the node's vzdump.conf says."""

    vmid: GuestIds | None = None
    all: bool | None = None
    exclude: GuestIds | None = None
    pool: PoolId | None = None
    storage: StorageId | None = None
    dumpdir: Text | None = None
    tmpdir: Text | None = None
    script: Text | None = None
    mode: Literal["snapshot", "suspend", "stop"] | None = None
    compress: Literal["0", "1", "gzip", "lzo", "zstd"] | None = None
    zstd: Count | None = None
    pigz: Count | None = None
    bwlimit: Count | None = None
    ionice: Count | None = None
    lockwait: Count | None = None
    stopwait: Count | None = None
    stall_timeout: Seconds | None = None
    prune_backups: Keep | None = None
    maxfiles: Count | None = None
    remove: bool | None = None
    protected: bool | None = None
    notes_template: Text | None = None
    fleecing: Text | None = None
    performance: Text | None = None
    exclude_path: list[Text] | None = None
    stdexcludes: bool | None = None
    stop: bool | None = None
    quiet: bool | None = None
    notification_mode: Literal["auto", "legacy-sendmail", "notification-system"] | None = None
    mailto: EmailList | None = None
    mailnotification: Literal["always", "failure"] | None = None
    pbs_change_detection_mode: Literal["legacy", "data", "metadata"] | None = None


class RunParameters(BackupParameters, kw_only=True):
    node: NodeName
    job_id: Filter | None = None


class DefaultsParameters(OfNode, kw_only=True):
    storage: StorageId | None = None


class OfBackup(OfNode, kw_only=True):
    volume: VolumeName


class DrillParameters(OfGuest, kw_only=True):
    """Without `volume` of the guest's last backup. It is up when its screen stands `still` for seconds."""

    volume: VolumeName | None = None
    storage: StorageId | None = None
    timeout: Seconds = 600
    still: Seconds = 20


class DiskParameters(OfGuest, kw_only=True):
    """It becomes an unused disk. With `replace` it takes its former place, and what is there becomes one."""

    archive: VolumeName
    disk: Filter
    storage: StorageId | None = None
    replace: bool = False


class DefaultsRow(OpenRow, kw_only=True):
    mode: str


class DrillPicture(Row, kw_only=True):
    """A screenshot of a VM as a base64-encoded PNG, or the terminal output of a container."""

    picture: str
    text: str


def values_of(asked: BackupParameters) -> dict[str, str]:
    """As files have them; a line for each path of `exclude-path`."""
    given = {each.encode_name: getattr(asked, each.name) for each in msgspec.structs.fields(BackupParameters)}
    return {
        name: "\n".join(value) if isinstance(value, list) else str(int(value) if isinstance(value, bool) else value)
        for name, value in given.items()
        if value is not None and value != []
    }


async def back_up(call: Call, asked: RunParameters) -> str:
    values = values_of(asked) | ({"job-id": asked.job_id} if asked.job_id else {})
    return (await gateway.call(ask.BackUp(values, call.user)))["upid"] or "OK"


async def defaults(call: Call, asked: DefaultsParameters) -> dict[str, Any]:
    found = await gateway.call(ask.BackupDefaults(asked.storage or "", call.user))
    return {
        key: int(value) if key in NUMBERS else value.split("\n") if key == "exclude-path" else value
        for key, value in found.items()
    }


async def drill(call: Call, asked: DrillParameters) -> str:
    return await begun(
        ask.RunRestoreTest(asked.vmid, asked.volume or "", asked.storage or "", asked.timeout, asked.still, call.user)
    )


async def picture(call: Call, asked: OfGuest) -> DrillPicture:
    found = await gateway.call(ask.RestoreTestScreenshot(asked.vmid, call.user))
    return DrillPicture(picture=base64.b64encode(found["picture"]).decode(), text=found["text"])


async def restore_disk(call: Call, asked: DiskParameters) -> str:
    return await begun(
        ask.RestoreDisk(asked.vmid, asked.archive, asked.disk, asked.storage or "", asked.replace, call.user)
    )


_RUN = Within("VM.Backup on each guest, and Datastore.AllocateSpace on the storage.")
_SEES = Within("Datastore.Audit or Datastore.AllocateSpace on the storage.")
_PICTURE = Within("VM.Backup or VM.Console on the guest.")

ENDPOINTS: tuple[Endpoint, ...] = (
    Endpoint("POST", PATH, "Back up guests.", back_up, _RUN, RunParameters, str, on_node=True),
    Endpoint("GET", f"{PATH}/defaults", "Get the default backup settings.", defaults, _SEES,
             DefaultsParameters, DefaultsRow, on_node=True),
    Endpoint(
        "GET", f"{PATH}/extractconfig", "Get the guest configuration stored in a backup.",
        asks(ask.BackupSettings, TASK_TIMEOUT_S), READ, OfBackup, str, on_node=True,
    ),
    Endpoint(
        "POST", f"{PATH}/drill",
        "Run a restore test: restore a backup to a temporary guest, start it in isolation, then delete the guest.",
        drill, _RUN, DrillParameters, Upid, on_node=True,
    ),
    Endpoint(
        "GET", f"{PATH}/drill", "Get the screenshot or console output from a guest's last restore test.", picture,
        _PICTURE, OfGuest, DrillPicture, on_node=True,
    ),
    Endpoint(
        "GET", "/cluster/backup-info/guests", "List the last backup and restore test of each guest.",
        asks(ask.BackupRecords), SIGNED_IN, returns=list[ask.BackupRecord],
    ),
    Endpoint("POST", f"{GUEST}/restore-disk", "Restore a single VM disk from a backup.", restore_disk,
             perm("/vms/{vmid}", "VM.Backup", "VM.Config.Disk"), DiskParameters, Upid, on_node=True),
    *backup_content.ENDPOINTS,
)  # fmt: skip
