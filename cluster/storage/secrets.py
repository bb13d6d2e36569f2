"""The passwords and keys of storages, which are API parameters but are stored under `priv/`. Pure."""

from __future__ import annotations

import base64
import binascii
import json
import re
from collections.abc import Callable, Mapping
from dataclasses import replace
from functools import lru_cache

from cluster.access.stored_secrets import Addresses
from cluster.errors import wrong_field
from cluster.formats import ceph_conf, ceph_monitors
from cluster.formats.text import read_text
from cluster.message import Message
from cluster.storage.definition import REPOSITORY, Storage

PASSWORD, KEYRING = "password", "keyring"
LENGTH_MAX = 16 << 10
_RESTIC = {PASSWORD: "priv/storage/{}.pw", "secret-key": "priv/storage/{}.key"}
_BY_KIND = {
    "cifs": {PASSWORD: "priv/storage/{}.pw"},
    "rbd": {KEYRING: "priv/ceph/{}.keyring"},
    "cephfs": {KEYRING: "priv/ceph/{}.secret"},
}
ALL_FILES = (  # including those of unsupported types
    *_RESTIC.values(),
    "priv/storage/{}.enc",
    "priv/storage/{}.master.pem",
    "priv/ceph/{}.keyring",
    "priv/ceph/{}.secret",
)
_CEPH_KEY_BYTES = 28  # type, time, length and a 128-bit key


def files_of(kind: str, settings: Mapping[str, str]) -> Mapping[str, str]:
    """The file of each secret parameter, with `{}` for the storage's name."""
    return _RESTIC if REPOSITORY in settings else _BY_KIND.get(kind, {})


def addresses(storage: Storage) -> Addresses:
    """Where the storage's secrets are used. All mount options count, because many select a server or a protocol."""
    settings = storage.properties
    connection = (settings.get("options", ""), settings.get("smbversion", "default"))
    if KEYRING in files_of(storage.kind, settings):
        servers = _monitors(settings.get("monhost", ""))
    else:
        servers = [settings.get(REPOSITORY) or settings.get("server", "")]
    return frozenset((each, *connection) for each in servers)


def _monitors(monhost: str) -> list[str]:
    try:
        return ceph_monitors.mon_host(monhost).split(",")
    except ValueError:  # also without `monhost`, which selects those in ceph.conf
        return [monhost]


def stored_form(kind: str, key: str, value: str, settings: Mapping[str, str]) -> bytes:
    """The file's content, as Proxmox VE writes it. Raises InvalidInput."""
    if len(value) > LENGTH_MAX:
        raise wrong_field(key, Message("must have at most {count} characters", count=LENGTH_MAX))
    if key == KEYRING:
        secret = checked_ceph_key(value, ceph_user(settings))
        text = f"[client.{ceph_user(settings)}]\n\tkey = {secret}" if kind == "rbd" else secret
    elif kind == "cifs":
        if not value.isprintable():
            raise wrong_field(key, Message("has a character that cannot be printed"))
        text = f"password={value}"
    else:
        text = value
    return f"{text}\n".encode()


def with_secrets(storage: Storage, read: Callable[[str], bytes | None], runtime: str) -> Storage:
    """Everything that a worker process needs to reach the storage. `read` returns a file of the store."""
    found = {}
    for key, path in files_of(storage.kind, storage.properties).items():
        data = read(path.format(storage.name)) or b""
        if key == KEYRING:
            text = _stored_key(data, ceph_user(storage.properties))
        else:
            text = data.decode("utf-8-sig", errors="replace").rstrip("\r\n")
        found[key] = text.removeprefix("password=") if storage.kind == "cifs" else text
    if KEYRING in found and not storage.properties.get("monhost"):
        files = read(ceph_conf.PATH) or b"", read(ceph_conf.DEPLOYMENT_PATH) or b"{}"
        found["monhost"] = _stored_monitors(*files, ceph_user(storage.properties))
    return replace(storage, properties={**storage.properties, **found}, runtime=runtime)


@lru_cache(maxsize=64)  # every poll of Ceph needs the key and the monitors
def _stored_key(keyring: bytes, user: str) -> str:
    return ceph_key(read_text(keyring).text, user)


@lru_cache(maxsize=64)
def _stored_monitors(conf: bytes, deployment: bytes, user: str) -> str:
    """Guests must not lose their storage because ceph.conf was damaged, or replaced with another cluster's."""
    sections = ceph_conf.parse(read_text(conf).text)
    monitors = ceph_conf.monitors_of(sections, user)
    try:
        deployed = json.loads(deployment)
        is_valid = monitors and ceph_conf.fsid_of(sections) == deployed["fsid"]
        return monitors if is_valid else str(deployed["mon_host"] or monitors)
    except (ValueError, LookupError, TypeError):
        return monitors


def ceph_user(settings: Mapping[str, str]) -> str:
    return (settings.get("username") or "admin").removeprefix("client.")


def ceph_key(text: str, user: str) -> str:
    """The user's key from a keyring, or the text itself if it is a bare key. Empty if there is none."""
    text = re.sub(r"\r\n?", "\n", text.lstrip("\ufeff"))
    bare = " ".join(ceph_conf.lines(text)).strip()
    # A keyring that was pasted into a single-line field has lost its line breaks.
    repaired = "\n".join(re.findall(r"""\[[^\[\]]*\]|\bkey\s*=\s*(?:"[^"]*"|'[^']*'|[A-Za-z0-9+/]+=*)""", bare))
    section = f"client.{user}" if "[" in bare else "global"
    named = (ceph_conf.parse(each).get(section, {}).get("key", "") for each in (text, repaired))
    return next(filter(_is_ceph_key, (*named, bare)), "")


def checked_ceph_key(text: str, user: str) -> str:
    """Raises InvalidInput."""
    if key := ceph_key(text, user):
        return key
    raise wrong_field(KEYRING, Message("must be the output of 'ceph auth get client.{user}', or its key", user=user))


def _is_ceph_key(text: str) -> bool:
    try:
        return len(base64.b64decode(text, validate=True)) >= _CEPH_KEY_BYTES
    except (binascii.Error, ValueError):
        return False
