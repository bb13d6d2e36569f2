"""What is read and written in a container's files. Each runs as its root, with its root folder as `/`."""

from __future__ import annotations

import contextlib
import os
import re
from pathlib import Path

from cluster.errors import TaskFailed
from cluster.guests import container_files
from cluster.guests.config import Values
from cluster.guests.container_files import HOSTS, INTERFACES, NETWORK_SIGNS, SYSTEMD_DROP_INS

FILE_BYTES_MAX = 16 << 20
SYSTEMS = ("alpine", "archlinux", "centos", "debian", "devuan", "fedora", "gentoo", "nixos", "opensuse", "ubuntu")


def set_up(values: Values, host_resolver: str) -> bool:
    """Before each start; → whether the system sets its addresses itself."""
    is_nixos = "nixos" in (values.get("ostype"), system())  # its /etc has links into the read-only Nix store
    network = "" if "entrypoint" in values else "networkd" if is_nixos else _network()
    before = {path: _read(path) for path in (HOSTS, INTERFACES)}
    has_busybox_ifup = os.path.realpath("/sbin/ifup").endswith("/busybox")
    files = container_files.files(values, before, network, host_resolver, has_busybox_ifup=has_busybox_ifup)
    if not is_nixos and boots_systemd() and os.access("/etc", os.W_OK):
        files |= SYSTEMD_DROP_INS
    for path, text in files.items():
        _write(path, text, 0o600 if path.endswith(".nmconnection") else 0o644)
    if is_nixos:
        return bool(network)
    if any(path.endswith(".network") for path in files) and not os.path.lexists(wants := next(iter(NETWORK_SIGNS))):
        _link(wants, "/lib/systemd/system/systemd-networkd.service")
    if os.path.isfile(zone := f"/usr/share/zoneinfo/{values.get('timezone', '')}"):
        _link("/etc/localtime", zone)
    return bool(network)


def let_root_in(password_hash: str, ssh_keys: str) -> None:
    if password_hash:
        _write("/etc/shadow", container_files.with_root_password(_read("/etc/shadow"), password_hash), 0o600)
    if ssh_keys:
        os.makedirs("/root/.ssh", 0o700, exist_ok=True)
        _write("/root/.ssh/authorized_keys", "".join(f"{line}\n" for line in ssh_keys.strip().splitlines()), 0o600)


def renew_identity(host_keys: dict[str, str]) -> None:
    """No two containers share a machine id or keys of sshd."""
    if os.path.isfile("/etc/machine-id"):
        _write("/etc/machine-id", "", 0o444)
        Path("/var/lib/dbus/machine-id").unlink(missing_ok=True)
    for old in Path("/etc/ssh").glob("ssh_host_*_key*"):
        old.unlink()
    for name, text in host_keys.items():
        _write(f"/etc/ssh/{name}", text, 0o644 if name.endswith(".pub") else 0o600)


def system() -> str:
    """As `ostype` names it; empty for another."""
    said = re.findall(r"[a-z]+", " ".join(re.findall(r"(?m)^ID(?:_LIKE)?=(.*)", _read("/etc/os-release"))))
    if not said and os.path.isdir("/nix/store"):  # NixOS has no os-release before its first boot
        return "nixos"
    return next((each for word in said for each in (word, f"{word}linux") if each in SYSTEMS), "")


def boots_systemd() -> bool:
    return os.path.basename(os.path.realpath("/sbin/init")) == "systemd"


def _network() -> str:
    return next((name for sign, name in NETWORK_SIGNS.items() if os.path.exists(sign)), "")


def _read(path: str) -> str:
    if not os.path.isfile(path):
        return ""
    if os.path.getsize(path) > FILE_BYTES_MAX:
        raise TaskFailed(f"{path} is larger than {FILE_BYTES_MAX >> 20} MiB.")
    return Path(path).read_bytes().decode(errors="surrogateescape")


def _write(path: str, text: str, mode: int) -> None:
    """Whole or not at all. A file keeps its owner and mode; `.pve-ignore.<name>` beside it keeps it as it is."""
    file = Path(path)
    if file.with_name(f".pve-ignore.{file.name}").exists() or (file.is_file() and _read(path) == text):
        return
    file.parent.mkdir(parents=True, exist_ok=True)
    coming = file.with_name(f".{file.name}.new")
    coming.unlink(missing_ok=True)
    coming.touch(mode)
    coming.write_bytes(text.encode(errors="surrogateescape"))
    with contextlib.suppress(FileNotFoundError):
        old = file.stat()
        os.chown(coming, old.st_uid, old.st_gid)
        coming.chmod(old.st_mode)
    coming.replace(file)


def _link(path: str, target: str) -> None:
    Path(path).parent.mkdir(parents=True, exist_ok=True)
    Path(path).unlink(missing_ok=True)
    os.symlink(target, path)
