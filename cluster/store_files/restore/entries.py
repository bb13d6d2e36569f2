"""Restores the files whose entries are more than settings: they have a secret, disks, replicas or a power state."""

from __future__ import annotations

from collections.abc import Callable

from cluster.access import domains
from cluster.alerts import settings as alerts
from cluster.availability import fence_options, resources
from cluster.formats import sections
from cluster.formats.sections import Section
from cluster.message import Message, listed
from cluster.replication import jobs
from cluster.storage import definition
from cluster.storage import secrets as storage_secrets
from cluster.storage.ceph import lockout
from cluster.store_files.catalog import secrets_in
from cluster.store_files.restore.draft import Draft, changed_secret
from cluster.store_files.restore.guests import IDS_SHOWN, guests_using

Read = Callable[[str], bytes | None]
SecretsOf = Callable[[Read, str], dict[str, bytes]]  # an entry's part of each file that holds a secret of it

_OPTIONS = "datacenter.cfg"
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
    return with_own_secrets(draft, definition.PATH, data, secrets_of, usage)


def realms(draft: Draft, data: bytes) -> bytes:
    return with_own_secrets(draft, domains.PATH, data, lambda read, name: _existing(read, f"priv/realm/{name}.pw"))


def alert_settings(draft: Draft, data: bytes) -> bytes:
    def secrets_of(read: Read, name: str) -> dict[str, bytes]:
        found = _by_name(read(alerts.SECRETS)).get(name)
        return {alerts.SECRETS: sections.render(found)} if found else {}

    return with_own_secrets(draft, alerts.PATH, data, secrets_of)


def metric_servers(draft: Draft, data: bytes) -> bytes:
    return with_own_secrets(
        draft, "status.cfg", data, lambda read, name: _existing(read, f"priv/metricserver/{name}.pw")
    )


def fence_devices(draft: Draft, data: bytes) -> bytes:
    return with_own_secrets(draft, fence_options.PATH, data, is_secret=fence_options.is_secret)


def options(draft: Draft, data: bytes) -> bytes:
    """An option whose secret has changed stays as it is."""
    earlier, current = _by_key(data), _by_key(draft.read(_OPTIONS) or b"")
    for key in sorted(earlier.keys() | current.keys()):
        if secrets_in(_OPTIONS).differ(earlier.get(key, b""), now := current.get(key, b"")):
            draft.skip(_OPTIONS, changed_secret(key))
            data = b"".join(line + b"\n" for line in data.splitlines() if _key_of(line) != key) + now
    return data


def ha_resources(draft: Draft, data: bytes) -> bytes:
    """Starts and stops write the requested state, so rewinding it would start or stop a guest."""
    current = draft.read(resources.PATH) or b""
    stored = {sid: each for each in sections.parse(current).sections if (sid := resources.sid_of(each))}
    states = {sid: each.state for sid, each in resources.parse(current)[0].items()}
    for sid, resource in resources.parse(data)[0].items():
        is_running = resources.guest_of(sid) in draft.running
        has_no_effect = resource.state == "ignored" or (resource.state == "started") == is_running
        state = states.get(sid, resource.state if has_no_effect else "started" if is_running else "stopped")
        if state != resource.state:
            data = resources.changed(data, sid, {"state": state})
            draft.skip(resources.PATH, Message("The requested state of {sid} is not restored.", sid=sid))
    for sid, section in stored.items():
        if resources.guest_of(sid) in draft.later_guests:
            data = sections.replaced(data, section.kind, section.name, section)
    return data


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


def with_own_secrets(
    draft: Draft,
    path: str,
    data: bytes,
    secrets_of: SecretsOf = lambda _read, _name: {},
    usage: Callable[[str], str] = lambda _name: "",
    is_secret: Callable[[str], bool] = lambda _key: False,
) -> bytes:
    """A secret is never replaced, and never sent to an address that it was not entered for.

    So an entry whose secret was changed or deleted stays as it is, and a deleted entry returns with its secret.
    `is_secret` selects the secret keys of a file that has no masks."""

    def inline(entry: list[Section]) -> set[str]:
        by_key = {value for each in entry for key, value in each.properties.items() if is_secret(key)}
        return by_key | secrets_in(path).values(sections.render(entry))

    earlier, current = _by_name(data), _by_name(draft.read(path))
    for name in sorted(earlier.keys() | current.keys()):
        if earlier.get(name) == current.get(name):
            continue
        then, now = secrets_of(draft.past.read, name), secrets_of(draft.read, name)
        if name not in earlier:
            later = Message("{name} was created later, and stays, because it has a password or key.", name=name)
            reason = usage(name) or (later if now else "")
        elif name in current:
            reason = "" if (then, inline(earlier[name])) == (now, inline(current[name])) else changed_secret(name)
        else:
            reason = "" if now.items() <= then.items() else changed_secret(name)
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


def _by_key(data: bytes) -> dict[str, bytes]:
    found: dict[str, bytes] = {}
    for line in data.splitlines():
        found[_key_of(line)] = found.get(_key_of(line), b"") + line + b"\n"
    return found


def _key_of(line: bytes) -> str:
    return line.partition(b":")[0].decode(errors="replace").strip().lower()


def _existing(read: Read, *paths: str) -> dict[str, bytes]:
    return {path: data for path in paths if (data := read(path))}
