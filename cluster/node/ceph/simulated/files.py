"""Stores the simulation: one file for each host, and one for each cluster, which its nodes share."""

from __future__ import annotations

import contextlib
import fcntl
import os
from collections.abc import Iterator
from pathlib import Path

import msgspec

from cluster import codec
from cluster.ceph.disks import LocalOsd
from cluster.errors import Unavailable
from cluster.message import Message
from cluster.node.ceph.simulated.state import State
from cluster.node.options import Options

NOT_RESPONDING = Message("Ceph is not responding. Check its monitors and OSDs.")


class HostState(msgspec.Struct):
    is_installed: bool = False
    fsid: str = ""
    osds: dict[str, LocalOsd] = {}


class Files:
    """A host is up while its daemon holds a lock, so killing a node also takes its OSDs down."""

    def __init__(self, options: Options) -> None:
        self._node, self._own = options.name, options.state_dir / "simulated-ceph.json"
        self._shared = (options.wire_path or options.password_hash_file or self._own).with_name("simulated-ceph")
        self._power = contextlib.ExitStack()

    def host(self) -> HostState:
        return msgspec.json.decode(self._own.read_bytes(), type=HostState) if self._own.exists() else HostState()

    @contextlib.contextmanager
    def changing_host(self) -> Iterator[HostState]:
        yield (state := self.host())
        _save(self._own, state)

    @contextlib.contextmanager
    def cluster(self) -> Iterator[State]:
        """Saves the changes at the end. Do not await inside it. Raises Unavailable."""
        if not (fsid := self.host().fsid):
            raise Unavailable(NOT_RESPONDING)
        path = self._shared / f"{fsid.encode().hex()[:72]}.json"
        with self._locked("cluster.lock", fcntl.LOCK_EX):
            before = path.read_bytes() if path.exists() else codec.to_json(State(fsid))
            state = msgspec.json.decode(before, type=State)
            state.live_hosts = sorted(filter(self._is_on, set(state.hosts.values())))
            yield state
            if codec.to_json(state) != before:
                state.epoch += 1
                _save(path, state)

    def power_on(self) -> None:
        self._power.enter_context(self._locked(f"{self._node}.power", fcntl.LOCK_SH))

    def power_off(self) -> None:
        self._power.close()

    def _is_on(self, host: str) -> bool:
        try:
            with self._locked(f"{host}.power", fcntl.LOCK_EX | fcntl.LOCK_NB):
                return False
        except BlockingIOError:
            return True

    @contextlib.contextmanager
    def _locked(self, name: str, mode: int) -> Iterator[None]:
        self._shared.mkdir(exist_ok=True)
        descriptor = os.open(self._shared / name, os.O_WRONLY | os.O_CREAT, 0o600)
        try:
            fcntl.flock(descriptor, mode)
            yield
        finally:
            fcntl.flock(descriptor, fcntl.LOCK_UN)  # a child that is just starting has the descriptor too
            os.close(descriptor)


def _save(path: Path, state: msgspec.Struct) -> None:
    new = path.with_suffix(".new")
    new.write_bytes(codec.to_json(state))
    new.replace(path)
