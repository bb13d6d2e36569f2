"""Requests about this host: its time, names, services, packages, journal and certificates."""

from __future__ import annotations

from typing import Literal, NotRequired, TypedDict

from cluster.control.request import Request
from cluster.secret import Secret

_UnitStates = TypedDict("_UnitStates", {"active-state": str, "unit-state": str})
_PublicKey = TypedDict("_PublicKey", {"public-key-type": str, "public-key-bits": int})


class Clock(TypedDict):
    time: int
    localtime: int
    timezone: str


class Names(TypedDict):
    data: str
    digest: str


class Service(_UnitStates):
    name: str
    service: str
    desc: str
    state: Literal["running", "dead"]


class _SecurityMark(TypedDict, total=False):
    Security: Literal[1]


class PackageRow(_SecurityMark):
    """A package. `Version` is the version that apt would install; `OldVersion` is the installed version."""

    Package: str
    Title: str
    Description: str
    Arch: str
    Section: str
    Priority: str
    Origin: str
    Version: str
    OldVersion: str


class KernelPackage(TypedDict, total=False):
    RunningKernel: str


class InstalledPackage(PackageRow, KernelPackage):
    CurrentState: Literal["Installed"]


class JournalPage(TypedDict):
    lines: list[str]
    total: int
    first: str  # the cursors of the first and the last line
    last: str


class Certificate(_PublicKey):
    filename: str
    subject: str
    issuer: str
    fingerprint: str
    notbefore: int
    notafter: int
    san: list[str]
    pem: str


class HostTime(Request[Clock], tag="host.time"):
    """The time and the time zone."""


class HostDns(Request[dict[str, str]], tag="host.dns"):
    """`search` and `dns1` to `dns3`, from resolv.conf."""


class SetTimeZone(Request[None], tag="host.time-set"):
    timezone: str
    user: str = "root@pam"


class SetDns(Request[None], tag="host.dns-set"):
    search: str = ""
    dns1: str = ""
    dns2: str = ""
    dns3: str = ""
    user: str = "root@pam"


class SetNodeConfig(Request[None], tag="node.config-set"):
    """An empty value deletes its key."""

    node: str
    values: dict[str, str]
    digest: str = ""
    user: str = "root@pam"


class AffectedGuest(TypedDict):
    vmid: int
    name: str
    effect: str


class PowerPlan(TypedDict):
    """The effect of a reboot or shutdown. `quorum` is a sentence, and is empty for a standalone node.

    `ceph` is the reason why Ceph cannot spare the node, if any. It is also one of the `warnings`."""

    keeps_quorum: bool
    quorum: str
    warnings: list[str]
    guests: list[AffectedGuest]
    ceph: NotRequired[str]


class PlanHostPower(Request[PowerPlan], tag="host.power-plan"):
    command: Literal["reboot", "shutdown"]
    user: str = "root@pam"


class HostPower(Request[None], tag="host.power"):
    command: Literal["reboot", "shutdown"]
    user: str = "root@pam"
    force: bool | None = None  # even if Ceph cannot spare the host; by default only for a shutdown


class WakeNode(Request[str], tag="node.wake"):
    """Returns the MAC address."""

    node: str
    user: str = "root@pam"


class HostNames(Request[Names], tag="host.names"):
    """/etc/hosts and its SHA-1."""


class HostServices(Request[list[Service]], tag="host.services"):
    """The services that the cluster depends on."""


class HostUpdates(Request[list[PackageRow]], tag="host.updates"):
    """The packages that can be upgraded."""


class HostVersions(Request[list[InstalledPackage]], tag="host.versions"):
    """The packages that the cluster depends on."""


class HostJournal(Request[JournalPage], tag="host.journal"):
    """Oldest first: the `last` lines, or up to `limit` lines from `start`. `after` and `before` are cursors."""

    start: int = 0
    limit: int = 50
    last: int | None = None
    since: int | None = None
    until: int | None = None
    service: str | None = None
    after: str = ""
    before: str = ""
    user: str = "root@pam"


class NodeCertificates(Request[list[Certificate]], tag="node.certificates"):
    """The cluster's CA certificate and this node's certificates."""


class CustomCertificateSet(Request[Certificate], tag="node.certificate-set"):
    """`certificates` is PEM, with the node's certificate first. Without `key`, the previous key is kept."""

    node: str
    certificates: str
    key: Secret | None = None
    force: bool = False
    user: str = "root@pam"


class CustomCertificateRemove(Request[None], tag="node.certificate-remove"):
    node: str
    user: str = "root@pam"


class QdeviceStatus(Request[dict[str, str]], tag="cluster.qdevice"):
    """The status of corosync-qdevice; empty if it is not running."""
