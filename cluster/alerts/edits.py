"""Changes one setting in `alerts.cfg`, together with its secrets in `priv/alerts.cfg`. Pure."""

from __future__ import annotations

from collections.abc import Callable, Mapping
from dataclasses import dataclass, field

from cluster.access import stored_secrets
from cluster.alerts import lists, settings, templates
from cluster.alerts.settings import NAMED_SECRETS, PATH, SECRETS, SECTIONS_MAX, TARGETS
from cluster.errors import InvalidInput, NotFound, wrong_field
from cluster.formats.sections import Section, parse, render
from cluster.message import Message

SECRET_LENGTH_MAX = 500
Read = Callable[[str], bytes | None]


@dataclass(frozen=True, slots=True)
class Edit:
    """A setting as it will be. A `secret` of None keeps the stored one, and "" deletes it.

    `named` lists all named secrets of a webhook. None keeps all of them, and a value of None keeps one."""

    section: Section
    secret: str | None = field(default=None, repr=False)
    named: Mapping[str, str | None] | None = field(default=None, repr=False)


def completed(read: Read, section: Section, secret: str | None) -> Edit:
    """For `/cluster/alerts`, which replaces a setting, but must not drop the keys that it has no parameter for."""
    before = settings.read(read(PATH)).find(section.kind, section.name)
    kept = {key: value for key, value in (before.properties if before else {}).items() if key in settings.ENDPOINT_KEYS}
    properties = kept | section.properties
    if "template" in section.properties:
        properties.pop("body", None)
    if properties.get("matchers-only") == "0":
        del properties["matchers-only"]
    return Edit(Section(section.kind, section.name, properties), secret)


def replaced(read: Read, edit: Edit, user: str) -> dict[str, bytes]:
    """The files to write. Raises InvalidInput."""
    section = edit.section
    before, others = _split(read(PATH), section.kind, section.name)
    if len(others) >= SECTIONS_MAX:
        raise InvalidInput(Message("The limit of {count} alert settings is reached.", count=SECTIONS_MAX))
    files = {PATH: render([*others, section])}
    if section.kind not in TARGETS:
        return files
    (after,) = parse(render([section])).sections
    secret, named = _secret(read, edit, before, after, user), _named(read, edit, before, after, user)
    if edit.secret is None and edit.named is None:
        return files
    pairs = [f"name={name},value={lists.encoded(value)}" for name, value in named.items()]
    private = ({"secret": secret} if secret else {}) | ({NAMED_SECRETS: lists.packed(pairs)} if pairs else {})
    own = [Section(section.kind, section.name, private)] if private else []
    return files | {SECRETS: render([*_split(read(SECRETS), section.kind, section.name)[1], *own])}


def _secret(read: Read, edit: Edit, before: Section | None, after: Section, user: str) -> str:
    if (secret := edit.secret) is None:
        secret, former = settings.secret_of(after, read(SECRETS)), settings.addresses(before) if before else None
        stored_secrets.check_kept(["secret"] if secret else [], former, settings.addresses(after), user)
    elif not secret.isprintable() or secret != secret.strip() or len(secret) > SECRET_LENGTH_MAX:
        raise wrong_field("secret", Message("must be one line of at most {count} characters", count=SECRET_LENGTH_MAX))
    return secret


def _named(read: Read, edit: Edit, before: Section | None, after: Section, user: str) -> dict[str, str]:
    stored = settings.named_secrets_of(after, read(SECRETS))
    wanted = dict.fromkeys(stored) if edit.named is None else edit.named
    kept = [name for name, value in wanted.items() if value is None]
    used = [(key, name) for key, text in settings.templates_of(after) for name in templates.secret_names(text)]
    missing = [*(("secret", name) for name in kept if name not in stored), *(u for u in used if u[1] not in wanted)]
    if missing:
        raise wrong_field(missing[0][0], Message("names the secret {name}, which has no value", name=missing[0][1]))
    named = {name: stored[name] if value is None else value for name, value in wanted.items()}
    former = _whole_url(before, stored) if before else None
    stored_secrets.check_kept(["secret"] if kept else [], former, _whole_url(after, named), user)
    return named


def _whole_url(target: Section, named: Mapping[str, str]) -> stored_secrets.Addresses:
    """A template can put a named secret into a message, and another path on the same server is another's channel."""
    url = target.properties.get("url", "")
    return frozenset({(url, *(named.get(name, "") for name in templates.secret_names(url)))})


def removed(read: Read, kind: str, name: str) -> dict[str, bytes]:
    """The files to write. Raises NotFound, InvalidInput."""
    current = settings.read(read(PATH))
    target = current.find(kind, name)
    if target and target in current.targets and (users := current.matchers_of(target)):
        names = ", ".join(each.name for each in users)
        raise InvalidInput(
            Message("Cannot delete {name}. Remove it from the matchers {names}.", name=name, names=names)
        )
    if _split(read(PATH), kind, name)[0] is None:
        raise NotFound(Message("There is no such alert setting."))
    return without(read, kind, name)


def without(read: Read, kind: str, name: str) -> dict[str, bytes]:
    """The files to write."""
    paths = (PATH, SECRETS) if kind in TARGETS else (PATH,)
    return {path: render(_split(read(path), kind, name)[1]) for path in paths}


def _split(data: bytes | None, kind: str, name: str) -> tuple[Section | None, list[Section]]:
    """This section, and all others."""
    sections = {(each.kind, each.name): each for each in parse(data or b"").sections}
    return sections.pop((kind, name), None), list(sections.values())
