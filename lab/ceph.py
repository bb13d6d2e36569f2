"""A Ceph cluster of one monitor, one manager, one OSD and optionally a metadata server, on plain files.

It needs no systemd, LVM or /etc/ceph. Its daemons are children of the caller. Only for tests and benchmarks.
"""

from __future__ import annotations

import base64
import contextlib
import json
import os
import signal
import socket
import struct
import subprocess
import time
import uuid
from collections.abc import Callable, Iterator, Mapping
from pathlib import Path
from typing import Any

from cluster.storage.ceph.connection import binding

POOL, FILE_SYSTEM, USER = "vms", "cephfs", "quire"
START_S = 180.0
_ALL = dict.fromkeys(("mon", "osd", "mgr", "mds"), "allow *")
_CAPABILITIES = {
    "mon.": {"mon": "allow *"},
    "client.admin": _ALL,
    "client.quire": {"mon": "profile rbd", "osd": "profile rbd", "mgr": "profile rbd"},
    "client.files": {"mon": "allow r", "osd": "allow rw tag cephfs data=cephfs", "mds": "allow rw"},
    "mgr.x": _ALL | {"mon": "allow profile mgr"},
    "mds.a": _ALL | {"mon": "allow profile mds"},
    "osd.0": {},
}
_CONFIGURATION = """[global]
fsid = {fsid}
mon_host = {mon_host}
run_dir = {folder}
crash_dir = {folder}
admin_socket =
log_file = {folder}/$name.log
mon_cluster_log_file = {folder}/cluster.log
keyring = {folder}/keyring
mon_data = {folder}/$name
mgr_data = {folder}/$name
mds_data = {folder}/$name
osd_data = {folder}/$name
auth_allow_insecure_global_id_reclaim = false
osd_objectstore = {store}
memstore_device_bytes = {size}
bluestore_block_size = {size}
osd_memory_target = 939524096
osd_pool_default_size = 1
osd_pool_default_pg_autoscale_mode = off
osd_crush_chooseleaf_type = 0
mon_warn_on_pool_no_redundancy = false
mon_allow_pool_delete = true
mon_data_avail_warn = 1
mon_data_avail_crit = 0
paxos_propose_interval = 0.05
mgr_stats_period = 1
mgr_initial_modules =
mgr_module_path = {folder}/modules
mgr_tick_period = 1
[mon]
keyring = {folder}/$name/keyring
"""


class Ceph:
    """`store` is the OSD's backend. The default keeps the data in memory, and starts fastest."""

    def __init__(self, folder: Path, address: str, *, store: str = "memstore", msgr1: bool = True) -> None:
        self._msgr1 = msgr1
        self.folder, self.address, self._store = folder, address, store
        self.keys = {name: _new_key() for name in _CAPABILITIES}
        self.conf = folder / "ceph.conf"
        self._daemons: dict[str, subprocess.Popen[bytes]] = {}
        self._admin: Any = None

    def __enter__(self) -> Ceph:
        try:
            self._start()
        except BaseException:
            self.__exit__()
            raise
        return self

    def __exit__(self, *_error: object) -> None:
        if self._admin is not None:
            self._admin.shutdown()
        for daemon in self._daemons.values():
            daemon.kill()
            daemon.wait()

    def keyring(self, user: str = USER) -> str:
        return f"[client.{user}]\n\tkey = {self.keys[f'client.{user}']}\n"

    def command(self, prefix: str, given: bytes = b"", **arguments: object) -> Any:
        request = json.dumps({"prefix": prefix, "format": "json", **arguments})
        status, output, text = self._admin.mon_command(request, given)
        if status:
            raise RuntimeError(f"{prefix}: {text}")
        return json.loads(output) if output.strip() else None

    def rbd(self, *arguments: str) -> bytes:
        """The output of Ceph's own tool."""
        return self._run("rbd", *arguments)

    def open_pool(self, name: str = POOL) -> Any:
        """A `rados.Ioctx`."""
        return self._admin.open_ioctx(name)

    def add_pool(self, name: str, application: str = "rbd") -> None:
        self.command("osd pool create", pool=name, pg_num=4)
        self.command("osd pool application enable", pool=name, app=application)
        self._admin.wait_for_latest_osdmap()
        with self.open_pool(name) as pool:  # waits until the pool is active
            pool.write_full("probe", b"x")
            pool.remove_object("probe")

    def add_file_system(self) -> None:
        self._spawn("mds.a")
        for name in ("cephfs_metadata", "cephfs_data"):
            self.command("osd pool create", pool=name, pg_num=4)
        self.command("fs new", fs_name=FILE_SYSTEM, metadata="cephfs_metadata", data="cephfs_data")
        self._wait(lambda: "up:active" in json.dumps(self.command("mds stat")), "CephFS is not active")

    @contextlib.contextmanager
    def silenced(self, *names: str) -> Iterator[None]:
        """Freeze these daemons, such as `mon.a`. Their ports still accept connections."""
        for name in names:
            self._daemons[name].send_signal(signal.SIGSTOP)
        try:
            yield
        finally:
            for name in names:
                self._daemons[name].send_signal(signal.SIGCONT)

    def _start(self) -> None:
        fsid, osd_id, folder = str(uuid.uuid4()), str(uuid.uuid4()), self.folder
        addresses = f"[v2:{self.address}:3300,v1:{self.address}:6789]" if self._msgr1 else f"[v2:{self.address}:3300]"
        for name in ("modules", "mgr.x", "mds.a", "osd.0"):
            (folder / name).mkdir(parents=True)
        values = {"fsid": fsid, "mon_host": addresses, "folder": folder, "store": self._store, "size": 8 << 30}
        self.conf.write_text(_CONFIGURATION.format(**values))
        (folder / "keyring").write_text(self._keyring(_CAPABILITIES))
        first = folder / "first.keyring"
        first.write_text(self._keyring({name: each for name, each in _CAPABILITIES.items() if each}))
        monmap = str(folder / "monmap")
        self._run("monmaptool", "--create", "--fsid", fsid, "--addv", "a", addresses, "--enable-all-features", monmap)
        self._run("ceph-mon", "--mkfs", "-i", "a", "--monmap", monmap, "--keyring", str(first))
        self._spawn("mon.a")
        self._run("ceph-osd", "--mkfs", "-i", "0", "--osd-uuid", osd_id, "--no-mon-config")
        self._wait(self._is_listening, "the monitor is not listening")  # a client would retry only after 3 s
        self._admin = binding("rados").Rados(conffile=str(self.conf), conf={"rados_osd_op_timeout": str(int(START_S))})
        self._admin.connect()
        self.command("osd new", json.dumps({"cephx_secret": self.keys["osd.0"]}).encode(), uuid=osd_id, id=0)
        self._spawn("osd.0")
        self._spawn("mgr.x")
        self._wait(lambda: self.command("osd stat")["num_up_osds"] == 1, "the OSD is not up")
        self.add_pool(POOL)
        self._wait(lambda: any(each["stats"]["max_avail"] for each in self.command("df")["pools"]), "no usage")
        self.command("health mute", code="MGR_MODULE_ERROR", sticky=True)  # it has none, so that it starts quickly

    def _is_listening(self) -> bool:
        with socket.socket() as probe:
            return probe.connect_ex((self.address, 3300)) == 0

    def _spawn(self, name: str) -> None:
        kind, _, number = name.partition(".")
        bind = [] if kind == "mon" else ["--public-addr", self.address, "--cluster-addr", self.address]
        with open(self.folder / f"{name}.out", "ab") as output:
            command = [f"ceph-{kind}", "-c", str(self.conf), "-f", "-i", number, *bind]
            self._daemons[name] = subprocess.Popen(command, stdin=subprocess.DEVNULL, stdout=output, stderr=output)

    def _run(self, program: str, *arguments: str) -> bytes:
        ran = subprocess.run([program, "-c", str(self.conf), *arguments], capture_output=True, timeout=START_S)
        if ran.returncode:
            raise RuntimeError(f"{program}: {ran.stderr.decode()[-600:]}")
        return ran.stdout

    def _wait(self, is_done: Callable[[], bool], problem: str) -> None:
        deadline = time.monotonic() + START_S
        while not is_done():
            if time.monotonic() > deadline or any(each.poll() is not None for each in self._daemons.values()):
                raise RuntimeError(f"Ceph did not start: {problem}. Its logs are in {self.folder}.")
            time.sleep(0.1)

    def _keyring(self, users: Mapping[str, Mapping[str, str]]) -> str:
        return "".join(
            f"[{name}]\nkey = {self.keys[name]}\n" + "".join(f'caps {kind} = "{text}"\n' for kind, text in each.items())
            for name, each in users.items()
        )


def _new_key() -> str:
    """Type 1 (AES), the time, and 16 bytes."""
    return base64.b64encode(struct.pack("<HIIH", 1, int(time.time()), 0, 16) + os.urandom(16)).decode()
