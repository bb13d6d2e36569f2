"""Completes a restore for the accounts that it adds or removes. Runs last, because several files decide that."""

from __future__ import annotations

from collections.abc import Set
from dataclasses import dataclass

from cluster.access import credentials, domains, edits, hashes, sessions, tfa, user_cfg
from cluster.access.hashes import Hashes
from cluster.access.names import realm_of
from cluster.access.sessions import Sessions
from cluster.access.tfa import SecondFactors
from cluster.formats import sections
from cluster.message import Message, listed
from cluster.snapshots import schedules
from cluster.store_files import user_records
from cluster.store_files.restore.draft import Draft
from cluster.store_files.restore.returning_access import returning_access, returning_realms
from cluster.store_files.user_records import auth_ids

NAMES_SHOWN = 10


@dataclass(frozen=True, slots=True)
class _Credentials:
    shadow: Hashes
    tokens: Hashes
    factors: SecondFactors
    sessions: Sessions

    def rendered(self) -> dict[str, bytes]:
        return {
            hashes.SHADOW: hashes.render_shadow(self.shadow),
            hashes.TOKENS: hashes.render_tokens(self.tokens),
            tfa.PATH: tfa.render(self.factors),
            sessions.PATH: sessions.render(self.sessions),
        }


def settle(draft: Draft, issued_until_s: int) -> None:
    """No existing ticket has an issue time after `issued_until_s`."""
    if schedules.PATH in draft.contents:
        _check_schedule_owners(draft)
    if user_cfg.PATH in draft.contents or domains.PATH in draft.contents:
        _name_returning(draft)
    if user_cfg.PATH in draft.contents:
        _delete_removed(draft, issued_until_s)


def _name_returning(draft: Draft) -> None:
    readers = (draft.read, draft.result)
    current, users = (user_cfg.parse(read(user_cfg.PATH) or b"") for read in readers)
    current_realms, realms = (domains.parse(read(domains.PATH) or b"") for read in readers)
    # The users of a deleted realm stay in user.cfg, and regain all their access when it returns.
    returning = realms.keys() - current_realms.keys()
    for name in [each for each in current.users if realm_of(each) in returning]:
        edits.remove_user(current, name)
    passwords = {f"{name}@pve" for name in hashes.parse_shadow(draft.read(hashes.SHADOW) or b"").of}
    secrets = hashes.parse_tokens(draft.read(hashes.TOKENS) or b"").of.keys()
    without_password = {name for name in users.users if realm_of(name) == "pve"} - passwords
    without_secret = auth_ids(users) - users.users.keys() - secrets
    draft.returning += returning_access(current, users, without_password | without_secret)
    draft.returning += returning_realms(current_realms, realms)


def _delete_removed(draft: Draft, issued_until_s: int) -> None:
    current, users = (user_cfg.parse(read(user_cfg.PATH) or b"") for read in (draft.read, draft.result))
    # An account that returns is not a new one, so its records stay.
    for path, data in user_records.pruned(draft.tree, auth_ids(current) | auth_ids(users), users, draft.result).items():
        draft.put(path, data)
    if removed := auth_ids(current) - auth_ids(users):
        _revoke(draft, removed, issued_until_s)
        draft.removed_accounts = sorted(removed)
        draft.warnings.append(
            Message(
                "These users and API tokens are deleted, with their passwords, second factors, sessions and snapshot "
                "schedules: {names}.",
                names=listed(draft.removed_accounts, NAMES_SHOWN),
            )
        )


def _revoke(draft: Draft, removed: Set[str], issued_until_s: int) -> None:
    files = _Credentials(
        hashes.parse_shadow(draft.read(hashes.SHADOW) or b""),
        hashes.parse_tokens(draft.read(hashes.TOKENS) or b""),
        tfa.parse(draft.read(tfa.PATH) or b""),
        sessions.parse(draft.read(sessions.PATH) or b""),
    )
    before = files.rendered()
    for name in sorted(removed):
        if "!" in name:
            files.tokens.of.pop(name, None)
        else:
            credentials.revoke(files, name, issued_until_s)
    for path, data in files.rendered().items() - before.items():
        draft.put(path, data)


def _check_schedule_owners(draft: Draft) -> None:
    """A schedule acts with its owner's privileges, so it must not return to a later account with the same ID."""
    data, current = draft.result(schedules.PATH) or b"", schedules.read(draft.read(schedules.PATH)).sections
    owners = {
        name: owner
        for name, section in schedules.read(data).sections.items()
        if (owner := section.properties.get("owner"))
        and (name not in current or current[name].properties.get("owner") != owner)
    }
    if not owners:
        return
    present, remaining = (auth_ids(user_cfg.parse(read(user_cfg.PATH) or b"")) for read in (draft.read, draft.result))
    for version in draft.past.versions(user_cfg.PATH) if draft.past.versions else ():
        remaining -= present - auth_ids(user_cfg.parse(version))
    for name, owner in sorted(owners.items()):
        if owner not in remaining:
            data = sections.replaced(data, schedules.KIND, name, current.get(name))
            reason = Message("Schedule {name} is not restored: its owner {user} was deleted.", name=name, user=owner)
            draft.skip(schedules.PATH, reason)
            draft.put(schedules.PATH, data if data or draft.read(schedules.PATH) is not None else None)
