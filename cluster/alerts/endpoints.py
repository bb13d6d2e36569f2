"""Translates between the targets and matchers in `alerts.cfg` and the parameters of `/cluster/notifications`. Pure."""

from __future__ import annotations

import ipaddress
import re
from collections.abc import Collection, Mapping

from cluster.access.names import ROOT
from cluster.alerts import edits, lists, matchers, settings, templates
from cluster.alerts.settings import BUILT_IN, MATCHER, PATH, Settings
from cluster.errors import InvalidInput, NotFound, wrong_field
from cluster.formats.sections import Section, is_true
from cluster.message import Message

Values = dict[str, str | int | list[str]]


def _same(*keys: str) -> dict[str, str]:
    return {key: key for key in ("comment", "disable", *keys)}


_MAIL = {"mailto": "to", "mailto-user": "to-user", "from-address": "from", "author": "author"}
# For each type, the key of each parameter. Proxmox VE has no ntfy targets, so they are only listed.
_KEYS = {
    "sendmail": _same() | _MAIL,
    "smtp": _same("server", "port", "mode", "username") | _MAIL,
    "gotify": _same() | {"server": "url"},
    "webhook": _same("url", "method", "header", "body"),
    "ntfy": _same(),
    MATCHER: _same("target", *matchers.RULES, "mode", "invert-match"),
}
_SECRET = {"smtp": "password", "gotify": "token", "webhook": "secret"}
_FLAGS, _WORD_LISTS, _LISTS = ("disable", "invert-match"), ("to", "to-user", "target"), ("header", *matchers.RULES)
_SECRET_NAME = re.compile(r"\w[\w.-]{0,63}", re.ASCII)


def entries(current: Settings) -> list[Section]:
    stored = [each for each in current.sections if each.kind in _KEYS]
    return [*stored, *(each for each in BUILT_IN if all(each.name != other.name for other in stored))]


def origin(entry: Section) -> str:
    built_in = next((each for each in BUILT_IN if (each.kind, each.name) == (entry.kind, entry.name)), None)
    return "user-created" if built_in is None else "builtin" if built_in == entry else "modified-builtin"


def missing(kind: str, name: str) -> NotFound:
    if kind == MATCHER:
        return NotFound(Message("matcher '{name}' not found", name=name))
    return NotFound(Message("endpoint '{name}' not found", name=name))


def find(current: Settings, kind: str, name: str) -> Section:
    """Raises NotFound."""
    for each in entries(current):
        if (each.kind, each.name) == (kind, name):
            return each
    raise missing(kind, name)


def values_of(entry: Section, secret_names: Collection[str] = ()) -> Values:
    """Includes the defaults of Quire that differ from those of Proxmox VE."""
    given = dict(entry.properties)
    if entry.kind == "smtp":
        given["mode"] = settings.smtp_mode(entry)
        if given["mode"] == "tls" and entry.is_on("default-mode"):
            del given["mode"]
    if entry.kind == "webhook":
        given.setdefault("method", "post")
        given.setdefault("body", lists.encoded(templates.as_raw(given.get("template") or templates.DEFAULT)))
        if not given["body"]:
            del given["body"]
    values: Values = {name: _value(key, given[key]) for name, key in _KEYS[entry.kind].items() if key in given}
    if secret_names:
        values["secret"] = [f"name={name}" for name in secret_names]
    return {"name": entry.name, **values}


def _value(key: str, text: str) -> str | int | list[str]:
    if key in _FLAGS:
        return int(is_true(text))
    if key in _WORD_LISTS:
        return re.findall(r"[^,;\s]+", text)
    if key == "port":
        return int(text) if text.isdecimal() and len(text) <= 12 else 0
    return lists.unpacked(text) if key in _LISTS else text


def with_parameter_names(kind: str, error: InvalidInput) -> InvalidInput:
    names = {key: name for name, key in _KEYS[kind].items()} | {"secret": _SECRET.get(kind, ""), "id": "name"}
    return InvalidInput(error.message, fields={names.get(key, key): why for key, why in error.fields.items()})


def new(current: Settings, kind: str, name: str) -> Section:
    """An entry with Proxmox VE's defaults. Raises InvalidInput."""
    if any(each.name == name for each in entries(current)):
        raise InvalidInput(
            Message("Cannot create '{name}': a target or matcher with this name already exists.", name=name)
        )
    defaults = {"smtp": {"mode": "tls", "default-mode": "1"}, "webhook": {"body": ""}}.get(kind, {})
    return Section(kind, name, {} if kind == MATCHER else {"matchers-only": "1", **defaults})


def changed(current: Settings, before: Section, values: Values, delete: Collection[str], user: str) -> Section:
    """Keeps every key that the request does not name. Raises InvalidInput, NotFound."""
    kind, shown = before.kind, values_of(before)
    keys, given = _KEYS[kind], dict(before.properties)
    for name in delete:
        if name in keys and name != "method" and (kind, name) != ("smtp", "mode"):
            given.pop(keys[name], None)
        elif name != _SECRET.get(kind) or kind == "gotify":
            raise wrong_field("delete", Message("cannot include {name}", name=name))
    # A client may send back what it has read, which for a `template` is only an equivalent.
    updates = {name: value for name, value in values.items() if name in delete or value != shown.get(name)}
    for name, value in updates.items():
        given[keys[name]] = _text(keys[name], value)
        if not given[keys[name]] and (isinstance(value, list) or name == "from-address"):
            del given[keys[name]]
    if "body" in updates or "body" in delete:
        given.setdefault("body", "")
        given.pop("template", None)
    if "mode" in values:
        given.pop("default-mode", None)
    after = Section(kind, before.name, given)
    known = {each.name for each in entries(current) if each.kind != MATCHER}
    if "target" in values and (unknown := [each for each in after.listed("target") if each not in known]):
        raise missing("", unknown[0])
    if _host(after) != _host(before):  # this API has no parameter for `local`
        given.pop("local", None)
        if user == ROOT and _is_loopback(_host(after)):
            given["local"] = "1"
    return after


def _text(key: str, value: str | int | list[str]) -> str:
    if not isinstance(value, list):
        return str(value)
    items = [each for each in value if each]
    if key in _LISTS:
        return lists.packed(items) if items else ""
    if any(re.search(r"[,;\s]", each) for each in items):
        raise wrong_field(key, Message("must be given once for each entry"))
    return ",".join(items)


def _host(target: Section) -> str:
    return next((host for _, host, _ in settings.addresses(target)), "")


def _is_loopback(host: str) -> bool:
    try:
        return host == "localhost" or ipaddress.ip_address(host).is_loopback
    except ValueError:
        return False


def named_secrets(pairs: Collection[str]) -> Mapping[str, str | None]:
    """A name without a value keeps the stored one. Raises InvalidInput."""
    try:
        named = dict(map(lists.pair, pairs))
    except ValueError:
        raise wrong_field("secret", settings.PAIR_FAULT) from None
    if len(named) < len(pairs) or not all(map(_SECRET_NAME.fullmatch, named)):
        raise wrong_field(
            "secret", Message("must have different names of letters, digits, dots, dashes and underscores")
        )
    return named


def removed(read: edits.Read, kind: str, name: str) -> dict[str, bytes]:
    """The files to write. A built-in entry returns to its defaults. Raises NotFound, InvalidInput."""
    is_own = origin(find(settings.read(read(PATH)), kind, name)) == "user-created"
    return edits.removed(read, kind, name) if is_own else edits.without(read, kind, name)
