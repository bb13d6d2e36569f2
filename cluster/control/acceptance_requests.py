"""Requests for the acceptance test."""

from __future__ import annotations

from typing import Literal, TypedDict

from cluster.control.request import Request
from cluster.control.responses import TaskStarted
from cluster.message import Message

Check = Literal[
    "host", "network", "kvm", "storage", "bridge", "backup", "migration", "watchdog", "failover", "reboot", "cleanup"
]
CheckStatus = Literal["ok", "skipped", "warning", "error"]
RunStatus = Literal["running", "passed", "failed", "stopped", "interrupted"]
CHECK_TITLES: dict[Check, str] = {
    "host": Message("Host checks"),
    "network": Message("Network"),
    "kvm": "KVM",
    "storage": Message("Storage"),
    "bridge": Message("Bridge"),
    "backup": Message("Backup and restore"),
    "migration": Message("Live migration"),
    "watchdog": Message("Watchdog"),
    "failover": Message("Failover"),
    "reboot": Message("Reboot"),
    "cleanup": Message("Cleanup"),
}


class AcceptanceResult(TypedDict):
    """`subject` is the storage, bridge or network. `node` is empty for the whole cluster. `advice` is the fix."""

    check: Check
    node: str
    subject: str
    status: CheckStatus
    message: str
    advice: str
    seconds: float


class AcceptanceRun(TypedDict):
    """`node` leads the test. `hosts` describes the hardware and software of each tested node."""

    upid: str
    node: str
    status: RunStatus
    starttime: int
    seconds: int
    step: str
    progress: float
    hosts: dict[str, str]
    results: list[AcceptanceResult]


class AcceptanceReport(AcceptanceRun):
    """`report` is plain text without secrets or addresses. `leftovers` are the temporary VMs that await deletion."""

    report: str
    leftovers: list[int]


class StartAcceptanceTest(Request[TaskStarted], tag="acceptance.start"):
    """Empty lists select everything. `reset` names an empty node that its watchdog is to reset."""

    nodes: list[str] = []
    storages: list[str] = []
    reset: str = ""
    user: str = "root@pam"


class PlanAcceptanceTest(Request[list[str]], tag="acceptance.plan"):
    """What `StartAcceptanceTest` would do. Raises its refusals."""

    nodes: list[str] = []
    storages: list[str] = []
    reset: str = ""
    user: str = "root@pam"


class ReadAcceptanceTest(Request[AcceptanceReport | None], tag="acceptance.read"):
    """The running or last test of the cluster."""

    user: str = "root@pam"


class CleanUpAcceptanceTest(Request[None], tag="acceptance.clean-up"):
    """Deletes what ended tests have left on this node. The daemon sends it to itself."""

    user: str = "root@pam"
