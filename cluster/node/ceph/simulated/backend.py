"""Constructs the simulated host and client."""

from __future__ import annotations

from cluster.node.ceph.simulated.client import SimulatedCephClient
from cluster.node.ceph.simulated.files import Files
from cluster.node.ceph.simulated.host import SimulatedCephHost
from cluster.node.options import Options


def simulated_backend(options: Options) -> tuple[SimulatedCephHost, SimulatedCephClient]:
    files = Files(options)
    return SimulatedCephHost(options.name, options.address, files), SimulatedCephClient(files)
