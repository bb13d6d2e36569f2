"""Ceph's files on a host: the configuration, the keys and the data of monitors, managers and metadata servers."""

from __future__ import annotations

import asyncio
import contextlib
import os
import pwd
import shlex
import shutil
import tempfile
from collections.abc import Mapping
from pathlib import Path

from cluster.ceph.config import LOCATION_HOOK
from cluster.ceph.maps import RESTART_ORDER, Daemon
from cluster.errors import Conflict
from cluster.formats import ceph_conf
from cluster.message import Message
from cluster.node.ceph.host.programs import run
from cluster.node.host.files import text_of
from cluster.storage import durable

KEYRINGS = {
    "client.admin": "etc/ceph/ceph.client.admin.keyring",
    "client.bootstrap-osd": "var/lib/ceph/bootstrap-osd/ceph.keyring",
    "client.crash": "etc/ceph/ceph.client.crash.keyring",
}


class CephFiles:
    """Implements these methods of `CephHost` below `root`. `user` runs the daemons."""

    def __init__(self, root: Path = Path("/"), user: str = "ceph") -> None:
        self._root, self._user = root, user
        self.conf, self._lib = root / "etc/ceph/ceph.conf", root / "var/lib/ceph"

    def data_of(self, daemon: Daemon) -> Path:
        if "/" in daemon.id:
            raise ValueError(f"{daemon} is not the name of a daemon")
        return self._lib / daemon.kind / f"ceph-{daemon.id}"

    def daemons(self) -> list[Daemon]:
        found = ((kind, each) for kind in RESTART_ORDER for each in sorted((self._lib / kind).glob("ceph-*")))
        return [Daemon(kind, each.name.removeprefix("ceph-")) for kind, each in found if each.is_dir()]

    async def fsid(self) -> str:
        # The file may be a link into /etc/pve, which this event loop serves.
        return _fsid_in(await asyncio.to_thread(text_of, self.conf))

    async def configure(self, conf: str, keyrings: Mapping[str, str], bucket: str) -> None:
        await asyncio.to_thread(self._configure, conf, keyrings, bucket)

    async def create_monitor(self, name: str, fsid: str, members: Mapping[str, str], keyring: str) -> None:
        """The data gets its final name only when it is complete."""
        data = self.data_of(Daemon("mon", name))
        if (data / "store.db").exists():
            return
        draft = data.with_name(f".new-{name}")
        await asyncio.to_thread(_delete, draft)
        self._make_directory(data.parent)
        draft.mkdir(mode=0o700)
        try:
            (draft / "keyring").write_text(keyring)
            added = [word for each, address in members.items() for word in ("--addv", each, _endpoints(address))]
            await run("monmaptool", "--conf", str(self.conf), "--create", "--fsid", fsid, *added, f"{draft}/map")
            await run(
                *("ceph-mon", "--conf", str(self.conf), "--mkfs", "--id", name, "--mon-data", f"{draft}/data"),
                *("--monmap", f"{draft}/map", "--keyring", f"{draft}/keyring", "--run-dir", str(draft)),
                *("--log-file=", "--admin-socket="),  # the monitor could not open a log that root has created
            )
            await asyncio.to_thread(self._publish, draft / "data", data)
        finally:
            await asyncio.to_thread(_delete, draft)

    async def create_service(self, daemon: Daemon, keyring: str) -> None:
        self._make_directory(data := self.data_of(daemon))
        await asyncio.to_thread(write, data / "keyring", keyring, 0o600, self._owner())

    async def remove(self, daemon: Daemon) -> None:
        """Renames first, so that half-deleted data never counts as a daemon."""
        data = self.data_of(daemon)
        old = data.with_name(f".old-{daemon.id}")
        await asyncio.to_thread(_delete, old)
        with contextlib.suppress(FileNotFoundError):
            data.rename(old)
        await asyncio.to_thread(_delete, old)

    async def purge(self, *, logs: bool, crashes: bool) -> None:
        paths = [self._root / each for each in (*KEYRINGS.values(), LOCATION_HOOK)]
        if logs:
            paths += self._root.glob("var/log/ceph/*.log*")
        if crashes:
            paths += [*self._lib.glob("crash/[0-9]*"), *self._lib.glob("crash/posted/*")]
        for path in (*paths, self.conf):
            await asyncio.to_thread(_delete, path)

    def _configure(self, conf: str, keyrings: Mapping[str, str], bucket: str) -> None:
        if _fsid_in(present := text_of(self.conf)) != _fsid_in(conf):
            self._take_over(present)
        location = shlex.quote(f"root=default host={bucket}")
        write(self._root / LOCATION_HOOK, f"#!/bin/sh\necho {location}\n", 0o755)  # first, because ceph.conf names it
        write(self.conf, conf)
        for name, keyring in keyrings.items():
            path = self._root / KEYRINGS[name]
            self._make_directory(path.parent)
            write(path, keyring, 0o600, self._owner() if name == "client.crash" else None)
        if "client.crash" in keyrings:
            self._make_directory(posted := self._lib / "crash/posted")
            os.chown(posted, *self._owner(), follow_symlinks=False)  # Debian gives it to root, but ceph-crash writes it

    def _take_over(self, present: str) -> None:
        if _fsid_in(present):
            raise Conflict(
                Message("{path} belongs to another Ceph cluster. Move it away if it is unused.", path=str(self.conf))
            )
        for path in (self.conf, *(self._root / each for each in KEYRINGS.values())):
            if text := text_of(path):
                write(path.with_name(f"{path.name}.before-quire"), text, 0o600)

    def _publish(self, draft: Path, data: Path) -> None:
        draft.chmod(0o750)
        for path in (*draft.rglob("*"), draft):
            os.chown(path, *self._owner(), follow_symlinks=False)
            durable.flush(path)
        durable.replace(draft, data)

    def _make_directory(self, path: Path) -> None:
        if not path.exists():
            self._make_directory(path.parent)
            durable.make_directory(path)
            path.chmod(0o755)
            if path.is_relative_to(self._lib):
                os.chown(path, *self._owner(), follow_symlinks=False)

    def _owner(self) -> tuple[int, int]:
        try:
            user = pwd.getpwnam(self._user)
        except KeyError:  # Ceph is not installed yet
            return os.geteuid(), os.getegid()
        return user.pw_uid, user.pw_gid


def write(path: Path, text: str, mode: int = 0o644, owner: tuple[int, int] | None = None) -> None:
    """Atomic and durable. Replaces a link with a file. Blocking."""
    is_current = not path.is_symlink() and path.exists() and text_of(path) == text
    if is_current and (owner is None or path.stat().st_uid == owner[0]):
        return
    for folder in reversed([each for each in path.parents if not each.exists()]):
        durable.make_directory(folder)
        folder.chmod(0o755)  # regardless of the daemon's umask
    descriptor, draft = tempfile.mkstemp(prefix=f".{path.name}.", dir=path.parent)
    try:
        with open(descriptor, "w", encoding="utf-8") as file:
            file.write(text)
            os.fchmod(descriptor, mode)
            os.fchown(descriptor, *owner or (-1, -1))
        durable.replace(Path(draft), path)
    finally:
        Path(draft).unlink(missing_ok=True)


def _fsid_in(conf: str) -> str:
    """A client's configuration often has monitors but no fsid."""
    sections = ceph_conf.parse(conf)
    fallback = "unknown" if ceph_conf.monitors_of(sections, "admin") else ""
    return ceph_conf.fsid_of(sections) or fallback


def _endpoints(address: str) -> str:
    host = f"[{address}]" if ":" in address else address
    return f"[v2:{host}:3300,v1:{host}:6789]"


def _delete(path: Path) -> None:
    if path.is_dir() and not path.is_symlink():
        shutil.rmtree(path)
    else:
        path.unlink(missing_ok=True)
