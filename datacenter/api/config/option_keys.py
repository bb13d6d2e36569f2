"""The options of the data center, key by key: what each may be, and how it is read. Pure.

A plain option is a text that fits a pattern. A structured one is a property string, `type=secure,network=10.0.0.0/24`,
which clients read as an object. The file they are kept in, and who may change it, is `options.py`.
"""

from __future__ import annotations

import ipaddress
import re
from collections.abc import Callable
from dataclasses import dataclass
from typing import Any

from django.utils.translation import gettext_noop as _

from cluster.formats.key_values import before_comment, read_property_string

Check = Callable[[str], bool]
TEXT_CHARACTERS_MAX = 64 << 10
_TAG = r"[a-zA-Z0-9_][a-zA-Z0-9_.+-]{0,123}"
_LANGUAGES = (
    "ar bg ca cs da de en es eu fa fr gl he hr hu it ja ka ko nb nl nn pl pt_BR ro ru sl sv tr ukr uz zh_CN zh_TW"
)
_KEYBOARDS = "de de-ch da en-gb en-us es fi fr fr-be fr-ca fr-ch hu is it ja lt mk nl no pl pt pt-br sv sl tr"


def _fits(pattern: str) -> Check:
    return lambda text: re.fullmatch(pattern, text) is not None


class OneOf:
    """One of a few words; pages offer them."""

    def __init__(self, words: str) -> None:
        self.words = tuple(words.split())

    def __call__(self, text: str) -> bool:
        return text in self.words

    def spelled(self, text: str) -> str:
        """The word in its own letter case."""
        return next((word for word in self.words if word.lower() == text.lower()), text)


def _network(text: str) -> bool:
    try:
        return "/" in text and "%" not in text and bool(ipaddress.ip_network(text, strict=False))
    except ValueError:
        return False


def _between(low: float, high: float) -> Check:
    return lambda text: re.fullmatch(r"-?[0-9]{1,10}(\.[0-9]{1,9})?", text) is not None and low <= float(text) <= high


def _text(text: str) -> bool:
    return "\n" not in text and "\r" not in text and "\0" not in text


FLAG, NUMBER = OneOf("0 1"), _fits(r"[0-9]{1,10}")
URL = _fits(r"https?://[^\s,]{1,500}")
RATE = _fits(r"[0-9]{1,12}(\.[0-9]{1,3})?")
TAGS = _fits(rf"{_TAG}(;{_TAG})*")
COLORS = _fits(rf"{_TAG}:[0-9a-fA-F]{{6}}(:[0-9a-fA-F]{{6}})?(;{_TAG}:[0-9a-fA-F]{{6}}(:[0-9a-fA-F]{{6}})?)*")
TARGET = _fits(r"[A-Za-z0-9][A-Za-z0-9._-]{0,99}")
TRANSPORT: dict[str, Check] = {"type": OneOf("secure insecure"), "network": _network}


@dataclass(frozen=True, slots=True)
class Option:
    """`parts` are the keys of a structured option, `default_key` the one whose name may be left out; `lists` are those
    whose value is a list of tags. `as_text`: clients read the property string itself. `hint` completes "must be …"."""

    hint: str
    check: Check = _text
    parts: dict[str, Check] | None = None
    default_key: str = ""
    lists: tuple[str, ...] = ()
    as_text: bool = False
    may_be_empty: bool = False

    @property
    def is_deleted_if_empty(self) -> bool:
        """An empty property string or list means nothing."""
        return bool(self.may_be_empty or self.parts or self.lists)

    def accepts(self, text: str) -> bool:
        if len(text) > TEXT_CHARACTERS_MAX:
            return False
        if self.parts is None:
            return self.check(text)
        try:
            given = read_property_string(text, self.default_key)
        except ValueError:
            return False
        return _text(text) and all(key in self.parts and self.parts[key](value) for key, value in given.items())

    def value_of(self, text: str) -> Any:
        """As clients read it. What does not fit is a text."""
        text = self.meant(text)
        if self.parts is None:
            return text.split(";") if self.lists and self.accepts(text) else text
        return text if self.as_text else self.parts_of(text) or text

    def meant(self, text: str) -> str:
        """What somebody wrote into the file by hand: without a comment behind it, words in their own letter case.
        What does not fit even so stays as it is."""
        candidates = (self._spelled(each) for each in (text, before_comment(text)))
        return next(filter(self.accepts, candidates), text)

    def _spelled(self, text: str) -> str:
        if self.parts is None:
            return self.check.spelled(text) if isinstance(self.check, OneOf) else text
        try:
            given = read_property_string(text, self.default_key)
        except ValueError:
            return text
        checks = {key: self.parts.get(key) for key in given}
        spelled = {key: check.spelled(given[key]) if isinstance(check, OneOf) else given[key]
                   for key, check in checks.items()}  # fmt: skip
        return text if spelled == given else ",".join(f"{key}={value}" for key, value in spelled.items())

    def parts_of(self, text: str) -> dict[str, Any]:
        """The values of a structured option by key; none where the text does not fit."""
        if self.parts is None or not self.accepts(text):
            return {}
        found: dict[str, Any] = dict(read_property_string(text, self.default_key))
        for key in found:
            if key in self.lists:
                found[key] = found[key].split(";")
            elif self.parts[key] in (FLAG, NUMBER):
                found[key] = int(found[key])
        return found


OPTIONS = {
    "keyboard": Option(_("a keyboard layout"), OneOf(_KEYBOARDS)),
    "language": Option(_("a language code"), OneOf(_LANGUAGES)),
    "http_proxy": Option(_("a URL like http://proxy:3128"), _fits(r"http://[^\s,]{1,500}")),
    "template-server": Option(_("a URL like https://images.linuxcontainers.org"), URL),
    "console": Option(_("applet, vv, html5 or xtermjs"), OneOf("applet vv html5 xtermjs")),
    "email_from": Option(_("an e-mail address"), _fits(r"[^\s@,]{1,64}@[^\s@,]{1,190}"), may_be_empty=True),
    "consent-text": Option(_("text of at most 64 KiB")),
    "max_workers": Option(_("a whole number of at least 1"), _fits(r"[1-9][0-9]{0,5}")),
    "fencing": Option(_("watchdog, hardware or both"), OneOf("watchdog hardware both")),
    "mac_prefix": Option(_("a unicast MAC address prefix"), _fits(r"(?i)[0-9a-f][02468ace](:[0-9a-f]{2}){0,4}:?")),
    "migration": Option(_("like secure,network=10.1.2.0/24"), parts=TRANSPORT, default_key="type"),
    "replication": Option(_("like secure,network=10.1.2.0/24"), parts=TRANSPORT, default_key="type"),
    "ha": Option(_("a shutdown policy"), parts={"shutdown_policy": OneOf("freeze failover conditional migrate")}),
    "crs": Option(
        _("resource scheduling settings"),
        parts={
            "ha": OneOf("basic static dynamic"),
            "ha-rebalance-on-start": FLAG,
            "ha-auto-rebalance": FLAG,
            "ha-auto-rebalance-threshold": NUMBER,
            "ha-auto-rebalance-method": OneOf("bruteforce topsis"),
            "ha-auto-rebalance-hold-duration": NUMBER,
            "ha-auto-rebalance-margin": NUMBER,
        },
    ),
    "next-id": Option(
        _("a guest ID range with a lower bound and an exclusive upper bound"), parts={"lower": NUMBER, "upper": NUMBER}
    ),
    "bwlimit": Option(
        _("limits in KiB/s"),
        parts=dict.fromkeys(("default", "restore", "migration", "clone", "move"), RATE),
        as_text=True,
    ),
    "u2f": Option(_("an app ID and an origin"), parts={"appid": _text, "origin": URL}),
    "webauthn": Option(
        _("WebAuthn relying party settings"), parts={"rp": _text, "origin": URL, "id": _text, "allow-subdomains": FLAG}
    ),
    "tag-style": Option(
        _("tag style settings"),
        parts={
            "shape": OneOf("full circle dense none"),
            "color-map": COLORS,
            "ordering": OneOf("config alphabetical"),
            "case-sensitive": FLAG,
        },
    ),
    "user-tag-access": Option(
        _("user tag access settings"),
        parts={"user-allow": OneOf("none list existing free"), "user-allow-list": TAGS},
        lists=("user-allow-list",),
    ),
    "registered-tags": Option(_("tags separated by semicolons"), TAGS, lists=("",)),
    "location": Option(
        _("a name, a latitude and a longitude"),
        parts={"name": _text, "latitude": _between(-90, 90), "longitude": _between(-180, 180)},
        as_text=True,
    ),
    "notify": Option(
        _("notification settings"),
        parts={
            "package-updates": OneOf("auto always never"),
            "target-package-updates": TARGET,
            "fencing": OneOf("always never"),
            "target-fencing": TARGET,
            "replication": OneOf("always never"),
            "target-replication": TARGET,
        },
    ),
    "migration_unsecure": Option(_("0 or 1"), FLAG),
    "onboot-quorum-wait": Option(_("a number of seconds, or forever"), _fits(r"[0-9]{1,6}|(?i:forever)")),
    "partition-healing": Option(_("0 or 1"), FLAG),
    "detailed-status-codes": Option(_("0 or 1"), FLAG),
    "setup-checklist": Option(_("0 or 1"), FLAG),
}
FOR_EVERYBODY = ("console", "tag-style")
