"""Changes to `storage.cfg` together with the storages' secrets, as one change of the store."""

from __future__ import annotations

from collections.abc import Collection, Mapping

from cluster.access import stored_secrets
from cluster.access.pools import forget_storage
from cluster.errors import NotFound, wrong_field
from cluster.formats import ceph_conf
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


def add(draft: Draft, kind: str, name: str, given: Settings, user: str) -> None:
    has_ceph_conf = draft.tree.read(ceph_conf.PATH) is not None
    files = added(draft.tree.read(PATH) or b"", kind, name, given, has_ceph_conf=has_ceph_conf)
    _check_kept_secrets(draft, None, _find(files[PATH], name), files, user)
    for path, data in files.items():
        draft.put(path, data)


def change(draft: Draft, name: str, given: Settings, delete: Collection[str], user: str) -> None:
    storage = _find(draft.tree.read(PATH) or b"", name)
    files = secrets.files_of(storage.kind, storage.properties)
    optional = [key for key in delete if key in files and storage.kind != "dir"]  # restic cannot do without its own
    config = edits.changed(
        draft.tree.read(PATH) or b"", name, _public(given, files), (each for each in delete if each not in optional)
    )
    changed = _find(config, name)
    after = changed.properties
    if given.get(secrets.PASSWORD) or any(
        after.get(key) != storage.properties.get(key) for key in ("username", "domain")
    ):
        _check_login(storage.kind, {**after, secrets.PASSWORD: given.get(secrets.PASSWORD, "")})
    is_other_user = secrets.KEYRING in files and secrets.ceph_user(after) != secrets.ceph_user(storage.properties)
    if is_other_user and not given.get(secrets.KEYRING) and secrets.KEYRING not in optional:
        raise wrong_field(secrets.KEYRING, Message("is required for another user"))
    written: dict[str, bytes | None] = {files[key].format(name): None for key in optional}
    written |= _secret_files(storage.kind, name, given, after)
    _check_kept_secrets(draft, storage, changed, written, user)
    draft.put(PATH, config)
    for path, data in written.items():
        draft.put(path, data)


def remove(draft: Draft, name: str) -> None:
    draft.put(PATH, edits.removed(draft.tree.read(PATH) or b"", name))
    forget_storage(draft.users, name)
    for path in secrets.ALL_FILES:
        draft.put(path.format(name), None)


def _find(config: bytes, name: str) -> Storage:
    for each in storages(config):
        if each.name == name:
            return each
    raise NotFound(f"storage '{name[: edits.NAME_LENGTH_MAX]}' does not exist")


def _check_kept_secrets(
    draft: Draft, before: Storage | None, after: Storage, written: Collection[str], user: str
) -> None:
    """`written` are the paths that the change replaces or deletes."""
    paths = {key: path.format(after.name) for key, path in secrets.files_of(after.kind, after.properties).items()}
    kept = [key for key, path in paths.items() if path not in written and draft.tree.read(path)]
    stored_secrets.check_kept(kept, secrets.addresses(before) if before else None, secrets.addresses(after), user)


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
