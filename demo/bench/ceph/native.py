"""A manual deployment with Ceph's own commands: three monitors, one manager, three OSDs and an RBD pool."""

from __future__ import annotations

import json
import os
import shutil
import time
import uuid
from collections.abc import Callable, Sequence

from cluster.node.ceph.host.processes import AS_CEPH, STUBS
from cluster.process.base import SYSTEM_ENVIRONMENT
from demo.ceph import LINK, NETWORK, POOL, SOON_S
from lab import ceph_nodes
from lab.ceph_tools import CephTools
from lab.hosts import Lab
from lab.kernel import until

MONITOR_KEYS, MONITOR_MAP = "/run/ceph/first.keyring", "/run/ceph/first.map"


def deployment_s() -> float:
    """On three new nodes, until the pool is clean."""
    lab = Lab(f"ceph{os.getpid()}")
    lab.ceph_disks = 1
    lab.up(links=2, private=ceph_nodes.PRIVATE)
    try:
        began_s = time.monotonic()
        _deploy([CephTools(lab, name) for name in lab.nodes])
        return time.monotonic() - began_s
    finally:
        lab.down()


def _deploy(nodes: Sequence[CephTools]) -> None:
    first = nodes[0]
    _create_monitors(nodes)
    _wait(lambda: len(first.ceph("quorum_status")["quorum"]) == len(nodes))
    capabilities = ("mon", "allow profile mgr", "osd", "allow *", "mds", "allow *")
    keyring = first.run("ceph", "auth", "get-or-create", f"mgr.{first.node}", *capabilities)
    _write(first, f"/var/lib/ceph/mgr/ceph-{first.node}/keyring", keyring.decode())
    _start(first, "mgr", first.node)
    _wait(lambda: first.ceph("mgr", "stat")["available"])
    for node in nodes:
        _create_osd(node)
    _wait(lambda: first.ceph("osd", "stat")["num_up_osds"] == len(nodes))
    first.ceph("osd", "pool", "create", POOL, 32)
    first.run("rbd", "pool", "init", POOL)
    _wait(first.is_clean)


def _create_monitors(nodes: Sequence[CephTools]) -> None:
    addresses = {each.node: each.lab.address(each.node, LINK) for each in nodes}
    settings = {
        "fsid": uuid.uuid4(),
        "mon_host": " ".join(addresses.values()),
        "public_network": NETWORK,
        "auth_allow_insecure_global_id_reclaim": "false",
        "mgr_initial_modules": "iostat",
        **ceph_nodes.SETTINGS,
    }
    admin = _keyring("client.admin", _new_key(nodes[0]), "mon", "mgr", "osd", "mds")
    keys = _keyring("mon.", _new_key(nodes[0]), "mon") + admin
    members = [word for name, ip in addresses.items() for word in ("--addv", name, f"[v2:{ip}:3300,v1:{ip}:6789]")]
    for node in nodes:
        _write(node, "/etc/ceph/ceph.conf", "[global]\n" + "".join(f"{key} = {settings[key]}\n" for key in settings))
        _write(node, "/etc/ceph/ceph.client.admin.keyring", admin)
        _write(node, MONITOR_KEYS, keys)
        node.run("monmaptool", "--create", "--fsid", settings["fsid"], *members, MONITOR_MAP)
        node.run("ceph-mon", "--mkfs", "--id", node.node, "--monmap", MONITOR_MAP, "--keyring", MONITOR_KEYS, *AS_CEPH)
        _start(node, "mon", node.node)


def _create_osd(node: CephTools) -> None:
    key, identity = _new_key(node), uuid.uuid4()
    osd_id = node.ceph("osd", "new", identity, "-i", "-", given=json.dumps({"cephx_secret": key}).encode())["osdid"]
    data = f"/var/lib/ceph/osd/ceph-{osd_id}"
    _write(node, f"{data}/keyring", _keyring(f"osd.{osd_id}", key))
    node.lab.path(node.node, f"{data}/block").symlink_to(f"{ceph_nodes.DEVICES}/sdb")
    node.run("ceph-osd", "--mkfs", "--id", osd_id, "--osd-uuid", identity, *AS_CEPH)
    _start(node, "osd", str(osd_id))


def _new_key(node: CephTools) -> str:
    return node.run("ceph-authtool", "--gen-print-key").decode().strip()


def _keyring(name: str, key: str, *allowed: str) -> str:
    return f"[{name}]\nkey = {key}\n" + "".join(f'caps {each} = "allow *"\n' for each in allowed)


def _write(node: CephTools, inside: str, text: str) -> None:
    path = node.lab.path(node.node, inside)
    path.parent.mkdir(exist_ok=True)
    path.write_text(text)
    for each in (path.parent, path):
        shutil.chown(each, "ceph", "ceph")


def _start(node: CephTools, kind: str, name: str) -> None:
    environment = {**os.environ, **SYSTEM_ENVIRONMENT, "PYTHONPATH": str(STUBS)}
    node.lab.spawn(node.node, [f"ceph-{kind}", "-f", "--id", name, *AS_CEPH], env=environment)


def _wait(is_done: Callable[[], object]) -> None:
    until(is_done, SOON_S, "the manual deployment of Ceph did not finish", pause_s=1)
