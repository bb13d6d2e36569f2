"""Requests about this host: its time, names, services, packages, journal and certificates."""

from __future__ import annotations

from cluster.control.request import Request
from cluster.secret import Secret


class HostTime(Request, tag="host.time"):
    """→ {time, localtime, timezone}: seconds since 1970, the same plus the zone's offset, and the zone's name."""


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
