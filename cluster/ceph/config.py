"""Ceph's configuration in the store: `ceph.conf`, the keyrings, and the record that Quire deployed this cluster."""

from __future__ import annotations

from collections.abc import Mapping

import msgspec
from msgspec.structs import replace

from cluster.ceph import placement
from cluster.errors import Conflict
from cluster.formats import ceph_conf, ceph_monitors
from cluster.formats.text import read_text
from cluster.message import Message
from cluster.replica.tree import Tree

FOLDER = "ceph"
CONF, DEPLOYMENT = ceph_conf.PATH, ceph_conf.DEPLOYMENT_PATH
ADMIN_KEYRING = "priv/ceph.client.admin.keyring"
MON_KEYRING = "priv/ceph.mon.keyring"
BOOTSTRAP_KEYRING = "priv/ceph.client.bootstrap-osd.keyring"
CRASH_KEYRING = "ceph/ceph.client.crash.keyring"
STORAGE_KEYS = "priv/ceph-storage-keys.json"
LOCATION_HOOK = "etc/ceph/quire-crush-location"  # on each host
KEYRINGS = {
    "mon.": MON_KEYRING,
    "client.admin": ADMIN_KEYRING,
    "client.bootstrap-osd": BOOTSTRAP_KEYRING,
    "client.crash": CRASH_KEYRING,
}
NOT_INITIALIZED = Message("pveceph configuration not initialized")  # clients match Proxmox VE's wording
FOREIGN = Message(
    "/etc/pve has the configuration of a Ceph cluster that this cluster did not deploy. "
    "Manage it with Ceph's own tools, or delete ceph.conf and its keyrings if they are unused."
)
DEFAULTS = {
    "auth_allow_insecure_global_id_reclaim": "false",
    "auth_client_required": "cephx",
    "auth_cluster_required": "cephx",
    "auth_service_required": "cephx",
    "mgr_initial_modules": "iostat",  # without restful, which fails to load on Debian 13
    "mon_allow_pool_delete": "true",
    "osd_pool_default_min_size": "2",
    "osd_pool_default_size": "3",
}


class Deployment(msgspec.Struct, frozen=True):
    """`founders` has the address of each first monitor. Until they have formed a quorum, Ceph cannot hold data.

    `mon_host` is that of the last valid `ceph.conf`."""

    fsid: str
    founders: dict[str, str] = {}
    is_established: bool = False
    mon_host: str = ""


def deployment(tree: Tree) -> Deployment | None:
    data = tree.read(DEPLOYMENT)
    try:
        found = msgspec.json.decode(data, type=Deployment) if data else None
    except msgspec.DecodeError:
        return Deployment(setting(tree, "fsid"), is_established=True)  # keeps every safeguard in force
    if found is None or found.is_established:
        return found
    # The record may have been restored from before the first quorum, and would then permit a purge without checks.
    entries = (each for node in placement.nodes(tree) for each in placement.entries_of(tree, node))
    return replace(found, is_established=any(each.state in ("ready", "destroying") for each in entries))


def is_deployed(tree: Tree) -> bool:
    """Whether Quire has initialized Ceph. It may have no monitor yet."""
    return bool(tree.read(DEPLOYMENT))


def is_established(tree: Tree) -> bool:
    """Whether the monitors have ever had a quorum."""
    found = deployment(tree)
    return found is not None and found.is_established


def is_foreign(tree: Tree) -> bool:
    """Whether the store has another Ceph cluster's files, from Proxmox VE for example. Quire never changes those."""
    return not is_deployed(tree) and any(text(tree, path).strip() for path in (CONF, *KEYRINGS.values()))


def check_deployed(tree: Tree) -> Deployment:
    """Raises Conflict."""
    if found := deployment(tree):
        return found
    raise Conflict(FOREIGN if is_foreign(tree) else NOT_INITIALIZED)


def text(tree: Tree, path: str = CONF) -> str:
    return read_text(tree.read(path) or b"", "cp1252").text


def sections(tree: Tree) -> ceph_conf.Sections:
    return ceph_conf.parse(text(tree))


def setting(tree: Tree, key: str) -> str:
    """From the section `global`, or empty."""
    return sections(tree).get("global", {}).get(key, "")


def fsid_in(conf: bytes | None) -> str:
    return ceph_conf.fsid_of(ceph_conf.parse(read_text(conf or b"", "cp1252").text))


def mon_host(tree: Tree) -> str:
    return ceph_conf.monitors_of(sections(tree), "admin")


def admin_key(tree: Tree) -> str:
    return ceph_conf.parse(text(tree, ADMIN_KEYRING)).get("client.admin", {}).get("key", "")


def fault(conf: str, deployed: Deployment) -> str:
    """Why Ceph's daemons would not start with this `ceph.conf`, if so."""
    parsed = ceph_conf.parse(conf)
    if line := ceph_conf.invalid_line(conf):
        return Message("Line {line} of /etc/pve/ceph.conf is neither a section nor a setting. Correct it.", line=line)
    if ceph_conf.fsid_of(parsed) != deployed.fsid:
        return Message("/etc/pve/ceph.conf must have the fsid {fsid}. Restore it from its history.", fsid=deployed.fsid)
    if deployed.is_established and not ceph_conf.monitors_of(parsed, "admin"):
        return Message("/etc/pve/ceph.conf has no mon_host. Restore it from its history.")
    return ""


def with_settings(conf: str, section: str, settings: Mapping[str, str]) -> str:
    for key, value in settings.items():
        conf = ceph_conf.with_value(conf, section, key, value)
    return conf


def with_monitor(conf: str, name: str, address: str) -> str:
    hosts = ceph_monitors.with_host(ceph_conf.monitors_of(ceph_conf.parse(conf), "admin"), address)
    conf = ceph_conf.with_value(conf, "global", "mon_host", hosts)
    return ceph_conf.with_value(conf, f"mon.{name}", "public_addr", address)


def without_monitor(conf: str, name: str, address: str) -> str:
    hosts = ceph_monitors.without_host(ceph_conf.monitors_of(ceph_conf.parse(conf), "admin"), address)
    conf = ceph_conf.without_keys(conf, f"mon.{name}", "public_addr", "mon_addr", "host")
    if not hosts:
        return ceph_conf.without_keys(conf, "global", "mon_host")
    return ceph_conf.with_value(conf, "global", "mon_host", hosts)


def for_host(conf: str) -> str:
    """A host's copy. Ceph would name the CRUSH bucket after the host name, which need not be the node's name.

    Unlike `crush_location` in this file, a hook yields to that setting in the configuration database."""
    parsed = ceph_conf.parse(conf)
    if any(key.startswith("crush_location") for name in ("global", "osd") for key in parsed.get(name, {})):
        return conf.removesuffix("\n") + "\n"
    return with_settings(conf, "osd", {"crush_location_hook": f"/{LOCATION_HOOK}", "crush_location_hook_timeout": "60"})
