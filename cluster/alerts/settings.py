"""Parses and validates `alerts.cfg`: rules, targets, matchers and silences. Pure.

A target's secrets are in `priv/alerts.cfg`.
"""

from __future__ import annotations

import contextlib
import re
from collections.abc import Iterable
from dataclasses import dataclass
from urllib.parse import urlsplit

from cluster.access.stored_secrets import Addresses
from cluster.alerts import lists, matchers, templates
from cluster.alerts.condition import Condition
from cluster.alerts.conditions import CRITICAL, DURATIONS, KINDS, SEVERITIES, THRESHOLDS, USAGE_PERCENT
from cluster.errors import InvalidInput, wrong_field
from cluster.formats.addresses import EMAIL
from cluster.formats.sections import Section, parse, replaced
from cluster.message import Message

PATH, SECRETS = "alerts.cfg", "priv/alerts.cfg"
SECTIONS_MAX = 200
HEARTBEAT, MATCHER = "heartbeat", "matcher"
MAIL = ("smtp", "sendmail")
TARGETS = (*MAIL, "webhook", "ntfy", "gotify", HEARTBEAT)
NAMED_SECRETS = "named-secrets"
# Written by /cluster/notifications. `default-mode` records that the client left an SMTP target's mode out.
ENDPOINT_KEYS = ("to-user", "author", "default-mode", "method", "header", "body", "matchers-only")
SMTP_MODES = ("insecure", "starttls", "tls")
ROUTING = ("min-severity", "tag", "pool")
_TARGET = ("comment", "disable", "matchers-only", *ROUTING)
_MAIL = ("from", "to", "to-user", "author")
DURATION_MAX = 24 * 60
KEYS: dict[str, tuple[str, ...]] = {
    "rule": ("disable", "threshold", "duration", "severity"),
    "silence": ("about", "node", "vmid", "until", "comment"),
    "smtp": ("server", "port", "mode", "default-mode", "username", "local", *_MAIL, *_TARGET),
    "sendmail": (*_MAIL, *_TARGET),
    "webhook": ("url", "template", "method", "header", "body", "local", *_TARGET),
    "ntfy": ("url", "local", *_TARGET),
    "gotify": ("url", "local", *_TARGET),
    MATCHER: ("target", *matchers.RULES, "mode", "invert-match", "comment", "disable"),
    HEARTBEAT: ("url", "comment", "disable", "local"),
}
NEEDED = {
    "silence": ("until",),
    "smtp": ("server", "from", "to"),
    "sendmail": ("to",),
    "webhook": ("url",),
    "ntfy": ("url",),
    "gotify": ("url",),
    HEARTBEAT: ("url",),
}
# Proxmox VE has these from the start, and scripts change them. Here the matcher has no target, so they send nothing.
MAIL_TO_ROOT = Section("sendmail", "mail-to-root", {"to-user": "root@pam", "matchers-only": "1"})
BUILT_IN = (MAIL_TO_ROOT, Section(MATCHER, "default-matcher", {"mode": "all"}))
PAIR_FAULT = Message("must be name=NAME,value=BASE64")
_LONG = ("body", "header", *matchers.RULES)
_METHODS = ("post", "put", "get")
_HEADER = re.compile(r"(?!(?:host|content-length|transfer-encoding)$)[\w!#$%&'*+.^`|~-]+", re.ASCII | re.IGNORECASE)
_ACCOUNT = re.compile(r"\w[\w.+-]*", re.ASCII)
_NAMES = re.compile(r"[,; ]*\w[\w.+/,; -]*")
_NAME = re.compile(r"[A-Za-z0-9][A-Za-z0-9._-]{0,63}")
_HOST = re.compile(r"[A-Za-z0-9][A-Za-z0-9.:-]{0,252}")


@dataclass(frozen=True, slots=True)
class Settings:
    sections: tuple[Section, ...] = ()

    @property
    def targets(self) -> tuple[Section, ...]:
        """Those that receive notifications."""
        return tuple(one for one in self.sections if one.kind in TARGETS and one.kind != HEARTBEAT)

    def matchers_of(self, target: Section) -> list[Section]:
        """Those that name it, enabled or not."""
        return [one for one in self.sections if one.kind == MATCHER and target.name in one.listed("target")]

    def metadata(self, one: Condition, time_s: float) -> matchers.Metadata:
        rule = self.find("rule", one.kind)
        return matchers.metadata(one, self.severity(one.kind), not (rule and "severity" in rule.properties), time_s)

    @property
    def thresholds(self) -> dict[str, float]:
        return {**THRESHOLDS, **self._numbers("threshold")}

    @property
    def durations(self) -> dict[str, float]:
        """In minutes."""
        return {**DURATIONS, **self._numbers("duration")}

    def _numbers(self, key: str) -> dict[str, float]:
        rules = (one for one in self.sections if one.kind == "rule")
        return {one.name: float(one.properties[key]) for one in rules if _is_number(one.properties.get(key, ""))}

    def severity(self, kind: str) -> str:
        rule = self.find("rule", kind)
        given = rule.properties.get("severity", "") if rule else ""
        return given if given in SEVERITIES else "critical" if kind in CRITICAL else "warning"

    def find(self, kind: str, name: str) -> Section | None:
        return next((one for one in self.sections if (one.kind, one.name) == (kind, name)), None)

    def is_off(self, kind: str) -> bool:
        rule = self.find("rule", kind)
        return rule is not None and rule.is_on("disable")

    def is_silenced(self, one: Condition, now_s: float) -> bool:
        return any(
            silence.kind == "silence"
            and float(silence.properties.get("until", "0") or 0) > now_s
            and silence.properties.get("about", one.kind) == one.kind
            and silence.properties.get("node", one.node) == one.node
            and ("vmid" not in silence.properties or silence.properties["vmid"] == str(one.guest))
            for silence in self.sections
        )


def read(data: bytes | None) -> Settings:
    stored = Settings(tuple(one for one in parse(data or b"").sections if one.kind in KEYS)[:SECTIONS_MAX])
    if stored.matchers_of(MAIL_TO_ROOT) and all(one.name != MAIL_TO_ROOT.name for one in stored.targets):
        return Settings((*stored.sections, MAIL_TO_ROOT))
    return stored


def with_disabled_heartbeats(data: bytes) -> bytes:
    """For a node that has left. Its calls would hide an outage of its former cluster."""
    for section in parse(data).sections:
        if section.kind == HEARTBEAT:
            section.properties["disable"] = "1"
            data = replaced(data, HEARTBEAT, section.name, section)
    return data


def without_guest(data: bytes, guest_id: int) -> bytes:
    """Deletes the silences of a deleted guest, because its ID may be used again."""
    for section in parse(data).sections:
        if section.kind == "silence" and section.properties.get("vmid") == str(guest_id):
            data = replaced(data, section.kind, section.name, None)
    return data


def needs_routing_release(section: Section) -> bool:
    """Whether a sender with Quire 0.3.0 would ignore a part of this setting."""
    variables = templates.expressions(section.properties.get("template", ""))
    return any(key in section.properties for key in (*ROUTING, "vmid")) or any(
        each in templates.ROUTING_VALUES for each in variables
    )


def needs_matcher_release(section: Section) -> bool:
    """Whether a sender with Quire 0.4.0 would ignore a part of this setting."""
    given = section.properties
    return (
        section.kind in (MATCHER, "sendmail")
        or any(key in given for key in ENDPOINT_KEYS)
        or any(each not in templates.OWN_VALUES for each in templates.expressions(given.get("template", "")))
        or (section.kind == "webhook" and "{{" in given.get("url", ""))
    )


def check(section: Section) -> None:
    """Raises InvalidInput with a reason per key."""
    faults: dict[str, str] = {}
    if section.kind not in KEYS:
        raise wrong_field("type", _one_of(KEYS))
    if not _NAME.fullmatch(section.name):
        faults["id"] = Message("must be at most 64 letters, digits, dots, dashes and underscores")
    if section.kind == "rule" and section.name not in KINDS:
        faults["id"] = _one_of(KINDS)
    for key, value in section.properties.items():
        if key not in KEYS[section.kind]:
            faults[key] = Message("is not a setting of the type {type}", type=section.kind)
        elif (reason := _fault(section.kind, key, value)) is not None:
            faults[key] = reason
    given = section.properties | ({"to": "users"} if section.listed("to-user") else {})
    faults |= {key: Message("is required") for key in NEEDED.get(section.kind, ()) if not given.get(key)}
    if faults := faults or _rule_faults(section):
        raise InvalidInput(Message("The alert setting is invalid."), fields=faults)


def _rule_faults(rule: Section) -> dict[str, str]:
    if "duration" in rule.properties and rule.name not in DURATIONS:
        return {"duration": Message("is not a setting of the type {type}", type=rule.name)}
    limits = {"threshold": 100, "duration": DURATION_MAX} if rule.name in USAGE_PERCENT else {}
    return {
        key: Message("must be a number from 1 to {limit}", limit=limit)
        for key, limit in limits.items()
        if not 1 <= int(rule.properties.get(key, 1)) <= limit
    }


def _fault(kind: str, key: str, value: str) -> str | None:
    limit = 16 << 10 if key in _LONG else 2000
    if not value.isprintable() or len(value) > limit:
        return Message("must be one line of at most {count} characters", count=limit)
    if key in matchers.RULES:
        return matchers.fault(key, value)
    if kind == "webhook" and key in ("url", "template", "method", "header", "body"):
        return _webhook_fault(key, value)
    if kind == "sendmail" and key in ("from", "to"):  # the host's mail server also knows local accounts
        if is_program_or_file(value):
            return Message("must not contain | or /")
        value = ",".join(f"{each}@localhost" if _ACCOUNT.fullmatch(each) else each for each in recipients(value))
    if (kind, key) == (MATCHER, "mode"):
        return None if value in ("all", "any") else _one_of(("all", "any"))
    if key in ("threshold", "until", "port", "duration", "vmid"):
        return None if _is_number(value) else Message("must be a number")
    if key == "about":
        return None if value in KINDS else _one_of(KINDS)
    if key in ("severity", "min-severity"):
        return None if value in SEVERITIES else _one_of(SEVERITIES)
    if key in ("tag", "pool"):
        return None if _NAMES.fullmatch(value) else Message("must be names separated by commas")
    if key == "mode":
        return None if value in SMTP_MODES else _one_of(SMTP_MODES)
    if key == "server":
        return None if _HOST.fullmatch(value) else Message("must be a host name or an IP address")
    if key == "from":
        return None if EMAIL.fullmatch(value) else Message("must be one email address")
    if key == "to":
        is_valid = all(map(EMAIL.fullmatch, recipients(value)))
        return None if is_valid else Message("must be email addresses separated by commas")
    if key == "url":
        return _url_fault(value)
    return None


def _one_of(choices: Iterable[str]) -> str:
    return Message("must be one of {choices}", choices=", ".join(choices))


def _private(target: Section, secrets: bytes | None) -> Section:
    stored = (one for one in parse(secrets or b"").sections if (one.kind, one.name) == (target.kind, target.name))
    return next(stored, Section(target.kind, target.name))


def secret_of(target: Section, secrets: bytes | None) -> str:
    """The password or token."""
    return _private(target, secrets).properties.get("secret", "")


def named_secrets_of(target: Section, secrets: bytes | None) -> dict[str, str]:
    """Those for a webhook's templates."""
    named = {}
    for each in lists.items(_private(target, secrets), NAMED_SECRETS):
        with contextlib.suppress(ValueError):  # in a hand-edited file
            name, value = lists.pair(each)
            named[name] = value or ""
    return named


def headers(target: Section) -> list[tuple[str, str]]:
    """Names and templates. Raises ValueError."""
    return [(name, value or "") for name, value in map(lists.pair, lists.items(target, "header"))]


def templates_of(target: Section) -> list[tuple[str, str]]:
    """Keys and their templates. The target must have passed `check`."""
    given = target.properties if target.kind == "webhook" else {}
    return [
        *((key, given[key]) for key in ("url", "template") if key in given),
        *(("header", text) for _, text in headers(target)),
        ("body", lists.decoded(given.get("body", ""))),
    ]


def smtp_mode(target: Section) -> str:
    return target.properties.get("mode", "starttls")


def smtp_port(target: Section) -> str:
    return target.properties.get("port", {"tls": "465", "starttls": "587"}.get(smtp_mode(target), "25"))


def addresses(target: Section) -> Addresses:
    """Where the target's secret is sent. A URL's path does not count, so that an ntfy topic can change."""
    if target.kind == "smtp":
        return frozenset({(smtp_mode(target), target.properties.get("server", "").lower(), smtp_port(target))})
    try:
        parts = urlsplit(target.properties.get("url", ""))
        port = parts.port or (443 if parts.scheme == "https" else 80)
    except ValueError:  # in a hand-edited file
        return frozenset()
    return frozenset({(parts.scheme, parts.hostname or "", str(port))})


def is_address(text: str) -> bool:
    return bool(EMAIL.fullmatch(text))


def is_program_or_file(address: str) -> bool:
    """Whether sendmail could run it or write to it, also after removing a route such as `localhost!`."""
    return "|" in address or "/" in address


def recipients(text: str) -> list[str]:
    """Of a mail target's `to`."""
    return [one.strip() for one in text.split(",")]


def _url_fault(value: str) -> str | None:
    try:
        parts = urlsplit(value)
        sound = parts.scheme in ("http", "https") and bool(parts.hostname) and "@" not in parts.netloc
        sound = sound and not parts.fragment and parts.port != 0 and "\\" not in value and " " not in value
    except ValueError:
        sound = False
    return None if sound else Message("must be an http:// or https:// URL without a user, password or #")


def _webhook_fault(key: str, value: str) -> str | None:
    if key == "template":
        return templates.fault(value)
    if key == "method":
        return None if value in _METHODS else _one_of(_METHODS)
    if key == "url":
        if "{" in re.split(r"(?<![:/])[/?]", value)[0]:  # or a stored secret could be sent to another server
            return Message("can have variables only after the host and the port")
        return templates.raw_fault(value) or _url_fault(value if "#" in value else templates.fill_raw(value, {}))
    try:
        if key == "body":
            return templates.raw_fault(lists.decoded(value))
        pairs = [lists.pair(each) for each in lists.unpacked(value)]
    except ValueError:
        return Message("must be UTF-8 text in base64") if key == "body" else PAIR_FAULT
    if any(text is None for _, text in pairs):
        return PAIR_FAULT
    if refused := [name for name, _ in pairs if not _HEADER.fullmatch(name)]:
        return Message("cannot set the header {name}", name=refused[0][:40])
    return next(filter(None, (templates.raw_fault(text or "") for _, text in pairs)), None)


def _is_number(value: str) -> bool:
    return value.isascii() and value.isdecimal() and len(value) <= 12
