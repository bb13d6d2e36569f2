"""Changes one setting in `alerts.cfg`, together with its secret in `priv/alerts.cfg`. Pure."""

from __future__ import annotations

from collections.abc import Callable

from cluster.access import stored_secrets
from cluster.alerts import settings
from cluster.alerts.settings import PATH, SECRETS, SECTIONS_MAX, TARGETS
from cluster.errors import InvalidInput, NotFound, wrong_field
from cluster.formats.sections import Section, parse, render
from cluster.message import Message

SECRET_LENGTH_MAX = 500
Read = Callable[[str], bytes | None]


def replaced(read: Read, section: Section, secret: str | None, user: str) -> dict[str, bytes]:
    """The files to write. A `secret` of None keeps the stored one, and "" deletes it. Raises InvalidInput."""
    before, others = _split(read(PATH), section.kind, section.name)
    if len(others) >= SECTIONS_MAX:
        raise InvalidInput(Message("The limit of {count} alert settings is reached.", count=SECTIONS_MAX))
    files = {PATH: render([*others, section])}
    if section.kind not in TARGETS:
        return files
    if secret is None:
        kept = ["secret"] if settings.secret_of(section, read(SECRETS)) else []
        (after,) = parse(render([section])).sections
        former = settings.addresses(before) if before else None
        stored_secrets.check_kept(kept, former, settings.addresses(after), user)
        return files
    if not secret.isprintable() or secret != secret.strip() or len(secret) > SECRET_LENGTH_MAX:
        raise wrong_field("secret", Message("must be one line of at most {count} characters", count=SECRET_LENGTH_MAX))
    own = [Section(section.kind, section.name, {"secret": secret})] if secret else []
    return files | {SECRETS: render([*_split(read(SECRETS), section.kind, section.name)[1], *own])}


def removed(read: Read, kind: str, name: str) -> dict[str, bytes]:
    """The files to write. Raises NotFound."""
    before, others = _split(read(PATH), kind, name)
    if before is None:
        raise NotFound(Message("There is no such alert setting."))
    files = {PATH: render(others)}
    if kind in TARGETS:
        files[SECRETS] = render(_split(read(SECRETS), kind, name)[1])
    return files


def _split(data: bytes | None, kind: str, name: str) -> tuple[Section | None, list[Section]]:
    """This section, and all others."""
    sections = {(each.kind, each.name): each for each in parse(data or b"").sections}
    return sections.pop((kind, name), None), list(sections.values())
