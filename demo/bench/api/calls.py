"""What is timed: single calls with their goals, and the polls of two monitoring tools."""

from __future__ import annotations

import random
import subprocess
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass
from typing import Any

from proxmoxer import ProxmoxAPI
from pve_exporter.collector import CollectorsOptions, collect_pve

from demo.bench.api.servers import TIMEOUT_S, USER, Connection, Server

CLIENTS, CALLS_PER_CLIENT = 20, 10


@dataclass(frozen=True)
class Case:
    """`goal` is relative to Proxmox VE. Without one, the case must be no slower than in the earlier release."""

    name: str
    run: Callable[[Server, Connection], object]
    repeats: int
    goal: float | None
    is_about_one_guest: bool = False


def _vm(server: Server) -> str:
    return f"/nodes/{server.node}/qemu/{random.choice(server.guests)}"


def _get(path: str) -> Callable[[Server, Connection], object]:
    return lambda server, connection: connection.call("GET", path.format(node=server.node, vm=_vm(server)))


def _change_config(server: Server, connection: Connection) -> None:
    connection.call("PUT", f"{_vm(server)}/config", description=f"change {random.random()}")


def _qm_list(server: Server, _connection: Connection) -> None:
    subprocess.run([*server.qm, "list"], check=True, stdout=subprocess.DEVNULL, timeout=TIMEOUT_S)


def _concurrent_clients(server: Server, _connection: Connection) -> None:
    def poll(_number: int) -> None:
        with server.connect() as connection:
            for _ in range(CALLS_PER_CLIENT):
                connection.call("GET", f"{_vm(server)}/status/current")

    with ThreadPoolExecutor(CLIENTS) as threads:
        list(threads.map(poll, range(CLIENTS)))


def _credentials(server: Server) -> dict[str, Any]:
    return {"user": USER, "token_name": server.token_name, "token_value": server.token, "verify_ssl": False}


def _home_assistant(server: Server, _connection: Connection) -> None:
    """The calls of its Proxmox VE integration, through the same library."""
    api = ProxmoxAPI(server.address, timeout=TIMEOUT_S, **_credentials(server))
    for row in api.nodes.get():
        node = api.nodes(row["node"])
        for path in ("qemu", "lxc", "storage"):
            node(path).get()
        node.tasks.get(typefilter="vzdump", limit=1)


def _prometheus_exporter(server: Server, _connection: Connection) -> None:
    """The real exporter with all its collectors. One of them reads the config of every guest."""
    collectors = CollectorsOptions(**dict.fromkeys(CollectorsOptions._fields, True))
    collect_pve(_credentials(server) | {"timeout": TIMEOUT_S}, server.address, True, True, collectors)


QM_LIST = Case("qm list", _qm_list, 10, None)
CASES = (
    Case("GET /version", _get("/version"), 300, 1.0),
    Case("a VM's config", _get("{vm}/config"), 300, 0.8, is_about_one_guest=True),
    Case("a VM's status", _get("{vm}/status/current"), 100, 0.15, is_about_one_guest=True),
    Case("/cluster/resources", _get("/cluster/resources"), 50, 0.3),
    Case("the node's VMs", _get("/nodes/{node}/qemu"), 50, 0.15),
    Case("change a config", _change_config, 100, 0.25, is_about_one_guest=True),
    QM_LIST,
    Case(f"{CLIENTS} clients, {CALLS_PER_CLIENT} statuses each", _concurrent_clients, 5, 1.0),
    Case("Home Assistant's poll", _home_assistant, 10, 1.0),
    Case("the Prometheus exporter's poll", _prometheus_exporter, 5, 1.0),
    Case("create a VM", Server.create_vm, 20, None, is_about_one_guest=True),  # last, because it adds guests
)
