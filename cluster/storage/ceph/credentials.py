"""The files from which Ceph's tools and libraries read a storage's monitors and key."""

from __future__ import annotations

from dataclasses import dataclass
from pathlib import Path

from cluster.errors import Unavailable
from cluster.formats import ceph_monitors
from cluster.message import Message
from cluster.storage.definition import Storage
from cluster.storage.runtime import write_private
from cluster.storage.secrets import KEYRING, ceph_user

# Ceph's defaults are five minutes and no limit. A VM's own connection keeps them: a timeout would be a disk error.
MONITOR_S, OSD_S = 5, 20


@dataclass(frozen=True, slots=True)
class Credentials:
    """`key_file` holds the bare key, and is empty if the cluster has no authentication."""

    conf: str
    user: str
    mon_host: str
    key_file: str
    stated_monitors: str  # as in storage.cfg, where they may name their protocols


def written(storage: Storage) -> Credentials:
    """`storage` has its secrets. Raises Unavailable."""
    stated = storage.properties.get("monhost", "")
    try:
        mon_host = ceph_monitors.mon_host(stated)
    except ValueError:
        raise Unavailable(Message("The storage has no valid monitor addresses. Set monhost.")) from None
    conf, key = Path(storage.runtime, f"{storage.name}.conf"), storage.properties.get(KEYRING, "")
    key_file = conf.with_suffix(".key")
    settings = {
        "mon_host": mon_host,
        "keyring": "/dev/null",
        "client_mount_timeout": MONITOR_S,
        "rados_mon_op_timeout": MONITOR_S,
        "rados_osd_op_timeout": OSD_S,
        "rbd_default_clone_format": 2,  # clones of unprotected snapshots
        "log_to_stderr": "false",
        "err_to_stderr": "false",
        "log_file": "/dev/null",
        **({"keyfile": key_file} if key else {"auth_client_required": "none"}),
    }
    if key:
        write_private(key_file, key)
    write_private(conf, "[global]\n" + "".join(f"{name} = {value}\n" for name, value in settings.items()))
    return Credentials(str(conf), ceph_user(storage.properties), mon_host, str(key_file) if key else "", stated)
