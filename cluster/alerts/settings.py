"""Parses and validates `alerts.cfg`: rules, targets and silences. Pure.

A target's secret is in `priv/alerts.cfg`. A webhook template only substitutes `{{ name }}`, with JSON escaping.
"""

from __future__ import annotations

import json
import re
from collections.abc import Iterable, Mapping
from dataclasses import dataclass
from urllib.parse import urlsplit

from cluster.access.stored_secrets import Addresses
from cluster.alerts.condition import Condition
from cluster.alerts.conditions import CRITICAL, DURATIONS, KINDS, SEVERITIES, THRESHOLDS, USAGE_PERCENT
from cluster.errors import InvalidInput, wrong_field
from cluster.formats.addresses import EMAIL
from cluster.formats.sections import Section, parse, replaced
from cluster.message import Message

PATH, SECRETS = "alerts.cfg", "priv/alerts.cfg"
SECTIONS_MAX = 200
HEARTBEAT = "heartbeat"
TARGETS = ("smtp", "webhook", "ntfy", "gotify", HEARTBEAT)
SMTP_MODES = ("insecure", "starttls", "tls")
ROUTING = ("min-severity", "tag", "pool")
DURATION_MAX = 24 * 60
KEYS: dict[str, tuple[str, ...]] = {
    "rule": ("disable", "threshold", "duration", "severity"),
    "silence": ("about", "node", "vmid", "until", "comment"),
    "smtp": ("server", "port", "mode", "username", "from", "to", "comment", "disable", "local", *ROUTING),
    "webhook": ("url", "template", "comment", "disable", "local", *ROUTING),
    "ntfy": ("url", "comment", "disable", "local", *ROUTING),
    "gotify": ("url", "comment", "disable", "local", *ROUTING),
    HEARTBEAT: ("url", "comment", "disable", "local"),
}
NEEDED = {
    "silence": ("until",),
    "smtp": ("server", "from", "to"),
    "webhook": ("url",),
    "ntfy": ("url",),
    "gotify": ("url",),
    HEARTBEAT: ("url",),
}
TEMPLATE = '{"title": "{{ title }}", "text": "{{ text }}", "kind": "{{ kind }}", "node": "{{ node }}"}'
_NEWER_VALUES = ("status", "severity", "vmid")
VALUES = ("title", "text", "kind", "node", "cluster", *_NEWER_VALUES, "word")  # `word` is the former `status`
_NAMES = re.compile(r"[,; ]*\w[\w.+/,; -]*")
_PLACE = re.compile(r"\{\{\s*([a-z]*)\s*\}\}")
_NAME = re.compile(r"[A-Za-z0-9][A-Za-z0-9._-]{0,63}")
_HOST = re.compile(r"[A-Za-z0-9][A-Za-z0-9.:-]{0,252}")


@dataclass(frozen=True, slots=True)
class Settings:
    sections: tuple[Section, ...] = ()

    @property
    def targets(self) -> tuple[Section, ...]:
        """Those that receive notifications."""
        return tuple(one for one in self.sections if one.kind in TARGETS and one.kind != HEARTBEAT)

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
    return Settings(tuple(one for one in parse(data or b"").sections if one.kind in KEYS)[:SECTIONS_MAX])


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
    variables = _PLACE.findall(section.properties.get("template", ""))
    return any(key in section.properties for key in (*ROUTING, "vmid")) or any(
        each in _NEWER_VALUES for each in variables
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
        elif (reason := _fault(key, value)) is not None:
            faults[key] = reason
    faults |= {key: Message("is required") for key in NEEDED.get(section.kind, ()) if not section.properties.get(key)}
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


def _fault(key: str, value: str) -> str | None:
    if "\n" in value or "\r" in value or not value.isprintable() or len(value) > 2000:
        return Message("must be one line of at most {count} characters", count=2000)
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
    if key == "template":
        return _template_fault(value)
    return None


def _one_of(choices: Iterable[str]) -> str:
    return Message("must be one of {choices}", choices=", ".join(choices))


def secret_of(target: Section, secrets: bytes | None) -> str:
    stored = (one for one in parse(secrets or b"").sections if (one.kind, one.name) == (target.kind, target.name))
    return next((one.properties.get("secret", "") for one in stored), "")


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


def _template_fault(value: str) -> str | None:
    unknown = [name for name in _PLACE.findall(value) if name not in VALUES]
    if unknown:
        return Message("has the unknown variable {name}; use one of {names}", name=unknown[0], names=", ".join(VALUES))
    try:
        json.loads(fill(value, dict.fromkeys(VALUES, 'a "quoted" word')))
    except ValueError:
        return Message("must be valid JSON after the variables are substituted")
    return None


def fill(template: str, values: Mapping[str, str]) -> str:
    return _PLACE.sub(lambda place: json.dumps(values.get(place[1], ""))[1:-1], template)


def _is_number(value: str) -> bool:
    return value.isascii() and value.isdecimal() and len(value) <= 12
