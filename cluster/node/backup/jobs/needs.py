"""Who may ask what about backup jobs. What a job's own settings take is looked at in `changes.py`."""

from __future__ import annotations

from cluster.control import job_requests as ask
from cluster.control.request import Request
from cluster.node.access.demands import Need, root

NEEDS: dict[type[Request], Need] = {
    ask.Rescue: root,
}
