"""Changes to `storage.cfg` together with the storages' secrets, as one change of the store."""

from __future__ import annotations

from collections.abc import Collection, Mapping

from cluster.access.pools import forget_storage
from cluster.errors import wrong_field
from cluster.message import Message
from cluster.node.access.directory import Draft
from cluster.storage import edits, secrets
from cluster.storage.definition import PATH, Storage, storages

Settings = Mapping[str, str]


def added(data: bytes, kind: str, name: str, given: Settings, *, has_ceph_conf: bool) -> dict[str, bytes]:
    """The files to write for a new storage. Raises InvalidInput, Conflict."""
    files = secrets.files_of(kind, given)
    config = edits.added(data, kind, name, _public(given, files))
    if secrets.KEYRING in files and not given.get("monhost") and not has_ceph_conf:
        raise wrong_field("monhost", Message("is required"))
    _check_login(kind, given)
    return {PATH: config, **_secret_files(kind, name, given, given)}


def add(draft: Draft, kind: str, name: str, given: Settings) -> None:
    has_ceph_conf = draft.tree.read(secrets.CEPH_CONF) is not None
    for path, data in added(draft.tree.read(PATH) or b"", kind, name, given, has_ceph_conf=has_ceph_conf).items():
        draft.put(path, data)


def change(draft: Draft, storage: Storage, given: Settings, delete: Collection[str]) -> None:
    files, name = secrets.files_of(storage.kind, storage.properties), storage.name
    optional = [key for key in delete if key in files and storage.kind != "dir"]  # restic cannot do without its own
    config = edits.changed(
        draft.tree.read(PATH) or b"", name, _public(given, files), (each for each in delete if each not in optional)
    )
    after = next(each for each in storages(config) if each.name == name).properties
    if given.get(secrets.PASSWORD) or any(
        after.get(key) != storage.properties.get(key) for key in ("username", "domain")
    ):
        _check_login(storage.kind, {**after, secrets.PASSWORD: given.get(secrets.PASSWORD, "")})
    is_other_user = secrets.KEYRING in files and secrets.ceph_user(after) != secrets.ceph_user(storage.properties)
    if is_other_user and not given.get(secrets.KEYRING) and secrets.KEYRING not in optional:
        raise wrong_field(secrets.KEYRING, Message("is required for another user"))
    draft.put(PATH, config)
    for key in optional:
        draft.put(files[key].format(name), None)
    for path, data in _secret_files(storage.kind, name, given, after).items():
        draft.put(path, data)


def remove(draft: Draft, name: str) -> None:
    draft.put(PATH, edits.removed(draft.tree.read(PATH) or b"", name))
    forget_storage(draft.users, name)
    for path in secrets.ALL_FILES:
        draft.put(path.format(name), None)


def _public(given: Settings, files: Settings) -> dict[str, str]:
    """Every user can read `storage.cfg`."""
    return {key: value for key, value in given.items() if key not in files}


def _secret_files(kind: str, name: str, given: Settings, settings: Settings) -> dict[str, bytes]:
    return {
        path.format(name): secrets.stored_form(kind, key, given[key], settings)
        for key, path in secrets.files_of(kind, settings).items()
        if given.get(key)
    }


def _check_login(kind: str, settings: Settings) -> None:
    if kind == "cifs" and (settings.get(secrets.PASSWORD) or settings.get("domain")) and not settings.get("username"):
        raise wrong_field("username", Message("is required with a password or a domain"))
