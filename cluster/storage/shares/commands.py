"""The command that mounts a share. Secrets go into private files, never into its arguments."""

from __future__ import annotations

import contextlib
import pwd
from pathlib import Path

from cluster.process.base import SYSTEM_PATH, require_program
from cluster.storage.ceph import credentials, protocol
from cluster.storage.definition import Storage
from cluster.storage.kinds import DISKS
from cluster.storage.runtime import write_private
from cluster.storage.secrets import PASSWORD

QEMU_USER = "libvirt-qemu"
SYSTEMD = Path("/run/systemd/system")
_SAFE = ("nosuid", "nodev")


def mount_command(storage: Storage) -> list[str]:
    """`storage` has its secrets. Blocking. Raises Unavailable."""
    is_fuse = storage.kind == "cephfs" and storage.is_on("fuse")
    kind = "ceph" if storage.kind == "cephfs" else storage.kind
    require_program("ceph-fuse" if is_fuse else f"mount.{kind}", SYSTEM_PATH)
    own = [*filter(None, storage.properties.get("options", "").split(","))]
    if is_fuse:
        return _ceph_fuse(storage, own)
    source, options = {"nfs": _nfs, "cifs": _cifs, "ceph": _cephfs}[kind](storage)
    return ["mount", "-t", kind, "-o", ",".join([*options, *own, *_SAFE]), "--", source, storage.path]


def _nfs(storage: Storage) -> tuple[str, list[str]]:
    """mount.nfs would retry for two minutes."""
    server = storage.properties.get("server", "")
    return f"{f'[{server}]' if ':' in server else server}:{storage.properties.get('export', '')}", ["retry=0"]


def _cifs(storage: Storage) -> tuple[str, list[str]]:
    settings, options = storage.properties, ["guest"]
    if settings.get("username"):
        file = Path(storage.runtime, f"{storage.name}.cred")
        write_private(
            file, "".join(f"{key}={settings[key]}\n" for key in ("username", PASSWORD, "domain") if key in settings)
        )
        options = [f"credentials={file}"]
    options += [f"vers={settings.get('smbversion', 'default')}", "file_mode=0660", "dir_mode=0771"]
    if set(DISKS) & set(storage.content):
        # SMB's byte-range locks are mandatory, so QEMU's own would keep it from writing an image's first sector.
        options += ["hard", "nobrl"]
        with contextlib.suppress(KeyError):  # libvirt cannot change the owner of a file there
            user = pwd.getpwnam(QEMU_USER)
            options += [f"uid={user.pw_uid}", f"gid={user.pw_gid}"]
    return f"//{settings.get('server', '')}/{settings.get('share', '')}{settings.get('subdir', '')}", options


def _cephfs(storage: Storage) -> tuple[str, list[str]]:
    files, name = credentials.written(storage), storage.properties.get("fs-name")
    options = [f"name={files.user}", f"conf={files.conf}", "mount_timeout=15", "recover_session=clean"]
    options += [f"secretfile={files.key_file}"] if files.key_file else []
    options += [f"mds_namespace={name}"] if name else []
    monitors = files.mon_host
    if protocol.needs_msgr2(files.stated_monitors):
        monitors, options = protocol.with_msgr2_ports(monitors), [*options, protocol.MS_MODE]
    return f"{monitors}:{storage.properties.get('subdir', '/')}", options


def _ceph_fuse(storage: Storage, options: list[str]) -> list[str]:
    """Under systemd it gets a scope of its own, so that it outlives the daemon. Its requests must not time out."""
    files, name = credentials.written(storage), storage.properties.get("fs-name")
    scope = ["systemd-run", "--quiet", "--scope", "--collect", "--property=Before=quire-node.service"]
    scope.append("--property=After=remote-fs-pre.target")  # so that it stops before this host's Ceph daemons
    return [
        *(scope if SYSTEMD.is_dir() else ()),
        "ceph-fuse",
        *("--conf", files.conf, "--id", files.user, "--client_mountpoint", storage.properties.get("subdir", "/")),
        *("--rados_osd_op_timeout=0", "--rados_mon_op_timeout=0", "--client_reconnect_stale=true", "--admin_socket="),
        *(("--client_fs", name) if name else ()),
        *("-o", ",".join([*options, *_SAFE])),
        storage.path,
    ]
