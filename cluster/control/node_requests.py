"""Requests about nodes as machines: where a node is, a call carried to it, and what this host tells of itself.

Like `requests.py`, whose manner and rules hold here too; apart from it so that each fits a reader's head.
"""

from __future__ import annotations

from cluster.control.requests import Request
from cluster.secret import Secret

# --- other nodes ----------------------------------------------------------------------------------------------------


class LocateNode(Request, tag="node.locate"):
    """A committed node by its name, or this one as `localhost`. → {name, local}. Raises NotFound."""

    node: str


class ForwardCall(Request, tag="node.forward"):
    """Carry an API call to another committed node, over TLS pinned to the certificate it announced.
    → {status, reason, content_type, body: bytes}: what it answered. `target` is path and query below /api2/,
    `credentials` the headers that say who asks. Raises NotFound, PeerError with the reason when it cannot be reached,
    FingerprintMismatch, Busy."""

    node: str
    http_method: str
    target: str
    credentials: dict[str, Secret]
    content_type: str = ""
    body: bytes = b""


class RootSession(Request, tag="access.root-session"):
    """→ {file, address, port, fingerprint}: where this node's site is, and a file that only root can read, with a
    ticket of root@pam and its anti-forgery token: {ticket, CSRFPreventionToken}. Who reads it removes it."""

    user: str = "root@pam"


class NodeHistory(Request, tag="node.history"):
    """A committed node's figures over time, as this node heard them. `frame` is recent (five minutes), hour, day, week,
    month, year or decade.
    → [{time, figure: value}]: a row per step, oldest first; what was not measured is absent. Raises NotFound."""

    node: str
    frame: str
    maximum: bool = False


class NodeCounts(Request, tag="node.counts"):
    """→ {store: {phase, bytes, bytes_max, entries, scrub: {time_s, took_s, rows, findings: [str]}|null}, tasks: {ok,
    warnings, failed}}: what this node has counted and `Status` has not. `entries` are those of the log, `tasks` those
    of this node that have ended since it started. Read from memory, so that it may be asked every few seconds."""


# --- this host ------------------------------------------------------------------------------------------------------


class HostTime(Request, tag="host.time"):
    """→ {time, localtime, timezone}: seconds since 1970, the same plus the zone's offset, and the zone's name."""


class HostShutdown(Request, tag="host.shutdown"):
    """If the host is shutting down, migrate or shut down its guests. → {upid}, which is empty otherwise."""

    user: str = "root@pam"


class HostDns(Request, tag="host.dns"):
    """→ {search?, dns1?, dns2?, dns3?}: what resolv.conf says."""


class HostNames(Request, tag="host.names"):
    """→ {data, digest}: /etc/hosts and its SHA-1."""


class HostServices(Request, tag="host.services"):
    """→ [{name, service, desc, state, active-state, unit-state}]: the services a cluster leans on."""


class HostUpdates(Request, tag="host.updates"):
    """→ [{Package, Title, Version, OldVersion, Origin, …}]: those that wait for a newer version. Raises Unavailable."""


class HostVersions(Request, tag="host.versions"):
    """→ [{Package, Version, OldVersion, CurrentState, …}]: those a cluster leans on. Raises Unavailable."""


class HostJournal(Request, tag="host.journal"):
    """→ {lines: [str], total, first, last}: the host's journal, oldest first; `since` and `until` are seconds since
    1970. With `last` so many of the end; else from `start` on, at most `limit`. `first` and `last` of the answer are
    cursors, to be given as `before` or `after` the next time. Raises Unavailable where none is kept."""

    start: int = 0
    limit: int = 50
    last: int | None = None
    since: int | None = None
    until: int | None = None
    service: str | None = None
    after: str = ""
    before: str = ""
    user: str = "root@pam"


class NodeCertificates(Request, tag="node.certificates"):
    """→ [{filename, subject, issuer, fingerprint, notbefore, notafter, san, public-key-type, public-key-bits, pem}]."""


class CustomCertificateSet(Request, tag="node.certificate-set"):
    """→ a row as `NodeCertificates` has them. Serve this on the node's web port: PEM text, the node's own certificate
    first. Without `key` that of the one before stays. Raises InvalidInput; Conflict without `force` where there is
    one already."""

    node: str
    certificates: str
    key: Secret | None = None
    force: bool = False
    user: str = "root@pam"


class CustomCertificateRemove(Request, tag="node.certificate-remove"):
    """→ null. Serve the cluster's own certificate again."""

    node: str
    user: str = "root@pam"


class QdeviceStatus(Request, tag="cluster.qdevice"):
    """→ {key: text}: what corosync-qdevice says of itself; {} where none runs."""


class ClusterTasks(Request, tag="task.cluster"):
    """→ [TaskState]: recent tasks of all nodes, newest first, of nodes that are away as last heard."""


class BridgeList(Request, tag="bridges"):
    """→ [{bridge, ports: [name], own: 0|1, until?}]: `own` ones are kept by this node, one with `until` is on trial."""

    user: str


class BridgeMake(Request, tag="bridge.make"):
    """→ {upid}: it is there, and goes again unless confirmed in time. Raises InvalidInput, Conflict, Unavailable."""

    user: str
    bridge: str
    port: str
    confirm_s: int


class BridgeConfirm(Request, tag="bridge.confirm"):
    """→ null. Raises NotFound."""

    user: str
    bridge: str


class BridgeRemove(Request, tag="bridge.remove"):
    """→ null. Raises NotFound, and Conflict while machines are on it."""

    user: str
    bridge: str
