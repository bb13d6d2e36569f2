"""The loopback engine's files: corosync.conf, authkey and the last ring sequence."""

from __future__ import annotations

import contextlib
import hmac
import os
from collections.abc import Mapping
from dataclasses import dataclass, field
from pathlib import Path

from cluster.corosync import conf
from cluster.engine.quorum_options import quorum_options
from cluster.errors import InvalidInput, Unavailable
from cluster.health.what_if.quorum import Options

AUTHKEY_BYTES_MAX = 4096  # corosync's own keys have 256


@dataclass(frozen=True, slots=True)
class Configuration:
    node_id: int
    version: int
    votes: Mapping[int, int]
    links: Mapping[int, Mapping[int, str]]
    options: Options
    key: bytes = field(repr=False)  # identifies the cluster without revealing the authkey


def read_configuration(conf_path: Path, authkey_path: Path, node: str | int) -> Configuration:
    """Raises `Unavailable` if a file is missing or invalid, or does not list this node."""
    try:
        authkey = _read(authkey_path, AUTHKEY_BYTES_MAX)
        document = conf.parse(_read(conf_path, conf.DOCUMENT_SIZE_MAX))
        nodes = document.nodes()
    except InvalidInput as error:
        raise Unavailable(f"The cluster's configuration cannot be used: {error.message}") from None
    if not authkey:
        raise Unavailable(f"The key of the cluster, {authkey_path}, is empty.")
    node_id = next((each.node_id for each in nodes if node in (each.name, each.node_id)), None)
    if node_id is None:
        raise Unavailable(f"corosync.conf does not know this node ({node}).")
    return Configuration(
        node_id,
        document.config_version,
        {each.node_id: each.votes for each in nodes},
        {each.node_id: {link.number: link.address for link in each.links} for each in nodes},
        quorum_options(document),
        hmac.digest(authkey, document.cluster_name.encode(), "sha256"),
    )


class RingFile:
    """Persists the highest ring sequence, so that it keeps increasing across restarts."""

    def __init__(self, path: Path) -> None:
        self._path = path
        self._highest = 0

    def read(self) -> int:
        """0 if the file is missing or corrupt."""
        with contextlib.suppress(OSError, ValueError):
            self._highest = max(self._highest, int(self._path.read_bytes()[:20]))
        return self._highest

    def save(self, sequence: int) -> None:
        """Best effort, as in corosync: safety must not depend on it."""
        if sequence <= self._highest:
            return
        self._highest = sequence
        new = self._path.with_name(self._path.name + ".new")
        with contextlib.suppress(OSError):
            new.write_text(f"{sequence}\n")
            os.replace(new, self._path)


def _read(path: Path, size_max: int) -> bytes:
    try:
        with path.open("rb") as file:
            data = file.read(size_max + 1)
    except OSError as error:
        raise Unavailable(f"{path} cannot be read: {error.strerror}.") from None
    if len(data) > size_max:
        raise Unavailable(f"{path} is larger than {size_max} bytes.")
    return data
