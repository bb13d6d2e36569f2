"""Ceph's keys, keyrings and capabilities."""

from __future__ import annotations

import base64
import struct
from collections.abc import Callable, Mapping

_AES, _AES_BYTES = 1, 16
_INITIAL_CAPS = {
    "mon.": {"mon": "allow *"},
    "client.admin": dict.fromkeys(("mds", "mgr", "mon", "osd"), "allow *"),
    "client.bootstrap-osd": {"mon": "allow profile bootstrap-osd"},
    "client.crash": {"mgr": "profile crash", "mon": "profile crash"},
}
SERVICE_CAPS = {
    "mgr": ["mon", "allow profile mgr", "osd", "allow *", "mds", "allow *"],
    "mds": ["mon", "allow profile mds", "mgr", "allow profile mds", "osd", "allow rwx", "mds", "allow *"],
}


def keyring(entity: str, key: str, caps: Mapping[str, str]) -> str:
    return f"[{entity}]\n\tkey = {key}\n" + "".join(f'\tcaps {kind} = "{cap}"\n' for kind, cap in caps.items())


def initial_keyrings(random_bytes: Callable[[int], bytes], now_s: int) -> dict[str, str]:
    """By entity. The monitors' keyring has all keys, so the first quorum knows them without a further step."""
    header = struct.pack("<HIIH", _AES, now_s, 0, _AES_BYTES)
    keyrings = {
        entity: keyring(entity, base64.b64encode(header + random_bytes(_AES_BYTES)).decode(), caps)
        for entity, caps in _INITIAL_CAPS.items()
    }
    return keyrings | {"mon.": "".join(keyrings.values())}
