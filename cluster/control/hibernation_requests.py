"""The request that hibernates several VMs of a node."""

from __future__ import annotations

from cluster.control.request import Request
from cluster.control.responses import TaskStarted


class HibernateGuests(Request[TaskStarted], tag="guest.hibernate-all"):
    """All running VMs, or `vmids`. Without `workers`, the datacenter's `max_workers` applies."""

    vmids: list[int] = []
    workers: int | None = None
    user: str = "root@pam"
