"""`pveceph`: deploy and manage Ceph."""

from __future__ import annotations

import sys
from functools import partial

from cluster.cli.arguments import DRY_RUN, FORMAT, flag, option
from cluster.cli.ceph_output import operation_lines, review_lines, status_lines
from cluster.cli.dispatch import dispatch
from cluster.cli.endpoints import NODE, ApiCommands, Invocation, as_lines, as_table
from cluster.cli.local_api import LocalApi
from cluster.cli.output import OUTPUT, is_text, present, print_result
from cluster.cli.terminal import print_error

COMMANDS = ApiCommands("pveceph", LocalApi)
CEPH, CLUSTER = f"{NODE}/ceph", "/cluster/ceph"
POOL, OSD = f"{CEPH}/pool/{{name}}", f"{CEPH}/osd/{{osdid}}"
_POOL_COLUMNS = (
    "pool_name size min_size pg_num pg_num_min pg_num_final pg_autoscale_mode target_size target_size_ratio "
    "crush_rule_name percent_used bytes_used"
)


def create_service(key: str, call: Invocation) -> int:
    """It is named after the node by default."""
    if key not in call.parameters:
        nodes = call.api.request("GET /cluster/status", {})
        call.parameters[key] = next(each["name"] for each in nodes if each.get("local"))
    return call.run()


def create_file_system(call: Invocation) -> int:
    call.parameters.setdefault("name", "cephfs")
    return call.run()


def show_osd(call: Invocation) -> None:
    details = call.request()
    for device in details["devices"]:
        device["lv-info"] = call.api.request(f"GET {OSD}/lv-info", call.parameters | {"type": device["device"]})
    values = call.values | ({"output-format": "json-pretty"} if call.values.get("verbose") else {})
    devices = {
        each["device"]: f"Disk: {each['physical_device']}, Type: {each['type']}, "
        f"LV Size: {each['lv-info']['lv_size']}, LV Creation Time: {each['lv-info']['creation_time']}"
        for each in details["devices"]
    }
    print_result(values, details["osd"] | devices if is_text(values) else details)


def list_disks(call: Invocation) -> None:
    nodes = call.request()["nodes"]
    disks = [disk for node in nodes for disk in node["disks"]]
    print_result(call.values, disks, ("id", "node", "path", "size", "device_class", "serial", "obstacle"))
    for node in (each for each in nodes if each["error"]):
        print_error(f"{node['node']}: {node['error']}")


def change(call: Invocation) -> int:
    if not call.values.get("dry-run"):
        return call.run()
    review = call.api.request(f"{call.endpoint}/review", call.parameters)
    present(
        review,
        call.values,
        review_lines(review),
        [*(f"WARN: {each}" for each in review["warnings"]), *review["errors"]],
    )
    return 1 if review["errors"] else 0


COMMANDS.derive(
    "install", f"POST {CEPH}/install", Invocation.run, option("repository", ""), flag("allow-experimental", "")
)
for _name in ("init", "purge", "unlock", "start", "stop", "restart"):
    COMMANDS.derive(_name, f"POST {CEPH}/{_name}")
COMMANDS.derive("status", f"GET {CEPH}/status", as_lines(status_lines), FORMAT, text="Show Ceph's status.")
for _kind, _key in {"mon": "monid", "mgr": "id", "mds": "name"}.items():
    COMMANDS.derive(f"{_kind} create", f"POST {CEPH}/{_kind}/{{{_key}}}", partial(create_service, _key))
    COMMANDS.derive(f"{_kind} destroy <{_key}>", f"DELETE {CEPH}/{_kind}/{{{_key}}}")
COMMANDS.derive("osd create <dev>", f"POST {CEPH}/osd")
COMMANDS.derive("osd destroy <osdid>", f"DELETE {OSD}")
COMMANDS.derive("osd details <osdid>", f"GET {OSD}/metadata", show_osd, flag("verbose", "Print all as JSON"), *OUTPUT)
COMMANDS.derive("pool ls", f"GET {CEPH}/pool", as_table(_POOL_COLUMNS), *OUTPUT, text="List the pools.")
COMMANDS.derive("pool create <name>", f"POST {CEPH}/pool", text="Create a pool.")
COMMANDS.derive("pool get <name>", f"GET {POOL}/status", as_table(), *OUTPUT)
COMMANDS.derive("pool set <name>", f"PUT {POOL}")
COMMANDS.derive("pool destroy <name>", f"DELETE {POOL}", text="Delete an empty pool.")
COMMANDS.derive("fs create", f"POST {CEPH}/fs/{{name}}", create_file_system, text="Create a CephFS file system.")
COMMANDS.derive("fs destroy <name>", f"DELETE {CEPH}/fs/{{name}}", text="Delete an empty file system.")
for _kind in ("mon", "mgr", "osd", "pool"):
    for _name in ("create", "destroy"):
        COMMANDS.alias(f"{_name}{_kind}", f"{_kind} {_name}")
COMMANDS.alias("lspools", "pool ls")

COMMANDS.derive("disks", f"GET {CLUSTER}/candidates", list_disks, *OUTPUT, text="List all nodes' disks with their IDs.")
for _name in ("deploy", "add-disks", "add-node <name>", "replace-disk <osdid> <disk>", "retire-node <name>"):
    COMMANDS.derive(_name, f"POST {CLUSTER}/{_name.split()[0]}", change, DRY_RUN, FORMAT)
COMMANDS.derive("restart-bulk <service-type>", f"POST {CLUSTER}/restart-bulk")
COMMANDS.derive("operation status", f"GET {CLUSTER}/operation", as_lines(operation_lines), FORMAT)
for _name, _text in {"retry": "Retry the failed operation.", "cancel": "Cancel the operation."}.items():
    COMMANDS.derive(
        f"operation {_name}", f"PUT {CLUSTER}/operation", text=_text, fixed={"command": _name}, without="id"
    )


def main() -> int:
    return dispatch(COMMANDS)


if __name__ == "__main__":
    sys.exit(main())
