"""The calls that the leading node sends to the tested ones."""

from __future__ import annotations

import msgspec

from cluster.control.backup_requests import BackUp, RestoreBackup, RunRestoreTest
from cluster.control.check_requests import CheckResult
from cluster.control.guest_requests import CreateGuest, EndGuest
from cluster.control.migration_requests import MigrateGuest
from cluster.control.storage_requests import StorageStatus

VmRequest = CreateGuest | EndGuest | MigrateGuest | BackUp | RunRestoreTest | RestoreBackup


class Survey(msgspec.Struct, frozen=True):
    """`bridges` has each one's problem, if any. `image` is the path from which a new VM imports its guest."""

    description: str
    findings: list[CheckResult]
    storages: list[StorageStatus]
    bridges: dict[str, str]
    image: str
    has_kvm: bool
    expects_emulation: bool


class SurveyHost(msgspec.Struct, frozen=True, tag="acceptance.survey"):
    """Returns a Survey."""


class RunRequest(msgspec.Struct, frozen=True, tag="acceptance.request"):
    """Waits for the request's task, and stops it if the caller leaves."""

    vmid: int
    request: VmRequest


class ListBackups(msgspec.Struct, frozen=True, tag="acceptance.backups"):
    """Returns their volume IDs."""

    vmid: int
    storage: str


class DeleteVm(msgspec.Struct, frozen=True, tag="acceptance.delete"):
    vmid: int


class CheckReset(msgspec.Struct, frozen=True, tag="acceptance.check-reset"):
    """Raises Conflict if the node must not be reset. With `vmid`, also waits until the watchdog guards that VM."""

    vmid: int = 0


class ResetHost(msgspec.Struct, frozen=True, tag="acceptance.reset"):
    """Only ever ends with an error: the connection is lost, or the host was not reset."""

    vmid: int


class HasRebooted(msgspec.Struct, frozen=True, tag="acceptance.rebooted"):
    """Since the last ResetHost."""


AcceptanceCall = SurveyHost | RunRequest | ListBackups | DeleteVm | CheckReset | ResetHost | HasRebooted
