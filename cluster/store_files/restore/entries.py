"""Restores the section files whose entries depend on something outside the file: a secret, disks or replicas."""

from __future__ import annotations

from collections.abc import Callable

from cluster.access import domains
from cluster.alerts import settings as alerts
from cluster.formats import sections
from cluster.formats.sections import Section
from cluster.message import Message, listed
from cluster.replication import jobs
from cluster.storage import definition
from cluster.storage import secrets as storage_secrets
from cluster.storage.ceph import lockout
from cluster.store_files.restore.draft import Draft
from cluster.store_files.restore.guests import IDS_SHOWN, guests_using

Read = Callable[[str], bytes | None]
SecretsOf = Callable[[Read, str], dict[str, bytes]]  # an entry's part of each file that holds a secret of it

_PLACEMENT = ("target", "source", "remove_job")  # migrations and failovers change these


def storages(draft: Draft, data: bytes) -> bytes:
    def usage(name: str) -> str:
        users = guests_using(draft, f"{name}:", lambda volume: volume.startswith(f"{name}:"))
        if name == definition.LOCAL or not users:  # `local` exists without an entry
            return ""
        ids = listed([str(each) for each in users], IDS_SHOWN)
        return Message("Storage {name} stays, because guests use it: {ids}.", name=name, ids=ids)

    def secrets_of(read: Read, name: str) -> dict[str, bytes]:
        return _existing(read, *(each.format(name) for each in storage_secrets.ALL_FILES))

    # A former member may be unlocked only because it has removed the storages that return here.
    if (record := lockout.on_rewinding(draft.past.read, draft.read)) is not None:
        draft.put(lockout.PATH, record)
    return _with_own_secrets(draft, definition.PATH, data, secrets_of, usage)


def realms(draft: Draft, data: bytes) -> bytes:
    return _with_own_secrets(draft, domains.PATH, data, lambda read, name: _existing(read, f"priv/realm/{name}.pw"))


def alert_settings(draft: Draft, data: bytes) -> bytes:
    def secrets_of(read: Read, name: str) -> dict[str, bytes]:
        found = _by_name(read(alerts.SECRETS)).get(name)
        return {alerts.SECRETS: sections.render(found)} if found else {}

    return _with_own_secrets(draft, alerts.PATH, data, secrets_of)


def replication_jobs(draft: Draft, data: bytes) -> bytes:
    """Jobs are created and removed together with their replicas, so only their options return."""
    result = draft.read(jobs.PATH) or b""
    earlier, current = ({job.name: job for job in jobs.read_jobs(each)} for each in (data, result))
    for name in sorted(earlier.keys() | current.keys()):
        old, job = earlier.get(name), current.get(name)
        if old is None or job is None:
            draft.skip(jobs.PATH, Message("Replication job {name} is neither added nor removed.", name=name))
            continue
        properties = {key: value for key, value in old.properties.items() if key not in _PLACEMENT}
        properties |= {key: value for key, value in job.properties.items() if key in _PLACEMENT}
        if properties != job.properties:
            result = jobs.with_job(result, jobs.Job(name, job.guest_id, job.number, properties))
    return result


def _with_own_secrets(
    draft: Draft, path: str, data: bytes, secrets_of: SecretsOf, usage: Callable[[str], str] = lambda _name: ""
) -> bytes:
    """A secret is never replaced, and never sent to an address that it was not entered for.

    So an entry whose secret has changed stays as it is, and one whose secret was deleted gets it back."""
    earlier, current = _by_name(data), _by_name(draft.read(path))
    for name in sorted(earlier.keys() | current.keys()):
        if earlier.get(name) == current.get(name):
            continue
        then, now = secrets_of(draft.past.read, name), secrets_of(draft.read, name)
        reason = "" if name in earlier else usage(name)
        if not reason and not now.items() <= then.items():
            reason = Message("{name} stays as it is, because its password or key has changed.", name=name)
        if reason:
            draft.skip(path, reason)
            data = _replaced(data, earlier.get(name, []), current.get(name, []))
        elif name in earlier:
            for file in sorted(then.keys() - now.keys()):
                others = draft.contents.get(file, draft.read(file))
                draft.put(file, others + b"\n" + then[file] if others and isinstance(others, bytes) else then[file])
    return data


def _replaced(data: bytes, old: list[Section], new: list[Section]) -> bytes:
    for each in old:
        if not any(each.kind == other.kind for other in new):
            data = sections.replaced(data, each.kind, each.name, None)
    for each in new:
        data = sections.replaced(data, each.kind, each.name, each)
    return data


def _by_name(data: bytes | None) -> dict[str, list[Section]]:
    found: dict[str, list[Section]] = {}
    for each in sections.parse(data or b"").sections:
        found.setdefault(each.name, []).append(each)
    return found


def _existing(read: Read, *paths: str) -> dict[str, bytes]:
    return {path: data for path in paths if (data := read(path))}
