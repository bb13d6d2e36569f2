"""Superseded by `handlers.py`."""

from cluster.control.request import Request
from cluster.node.access.demands import Need

NEEDS: dict[type[Request], Need] = {}
