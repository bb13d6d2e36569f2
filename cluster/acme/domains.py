"""The keys `acme` and `acmedomain0` to `acmedomain5` of a node's config. Pure."""

from __future__ import annotations

import re
from collections.abc import Mapping
from dataclasses import dataclass

from cluster.errors import wrong_field
from cluster.formats.key_values import before_comment, read_property_string
from cluster.message import Message

KEYS = tuple(f"acmedomain{number}" for number in range(6))
STANDALONE, DEFAULT_ACCOUNT = "standalone", "default"
NAME = re.compile(r"[A-Za-z][A-Za-z0-9_-]{0,63}")  # of an account or a plugin
_DOMAIN = re.compile(r"(\*\.)?([a-z0-9_]([a-z0-9_-]*[a-z0-9])?\.)*[a-z]([a-z0-9-]*[a-z0-9])?")


@dataclass(frozen=True, slots=True)
class Domain:
    """With an `alias`, the DNS challenge is published under that domain, to which a CNAME points."""

    name: str
    plugin: str = STANDALONE
    alias: str = ""

    def __str__(self) -> str:
        options = {"alias": self.alias, "plugin": "" if self.plugin == STANDALONE else self.plugin}
        return ",".join([self.name, *(f"{key}={value}" for key, value in options.items() if value)])


def read(config: Mapping[str, str]) -> tuple[str, list[Domain]]:
    """The account and the domains. Raises InvalidInput."""
    account, names = _account_line(config["acme"]) if config.get("acme") else (DEFAULT_ACCOUNT, [])
    found = {name: Domain(name) for name in names}
    for key in filter(config.get, KEYS):
        if (domain := parse(key, config[key])).name in found:
            raise wrong_field(key, Message("{name} is listed twice.", name=domain.name))
        found[domain.name] = domain
    return account, list(found.values())


def parse(key: str, text: str) -> Domain:
    values = _properties(key, text, ("domain", "plugin", "alias"), "node1.example.com[,plugin=NAME][,alias=DOMAIN]")
    alias = values.get("alias", "")
    domain = Domain(
        _name(key, values.get("domain", "")), values.get("plugin") or STANDALONE, alias and _name(key, alias)
    )
    if domain.plugin == STANDALONE and (alias or domain.name.startswith("*")):
        raise wrong_field(key, Message("Wildcards and aliases require a DNS plugin."))
    return domain


def canonical_account_line(text: str) -> str:
    account, names = _account_line(text)
    return f"account={account}" + (f",domains={';'.join(names)}" if names else "")


def _account_line(text: str) -> tuple[str, list[str]]:
    example = "account=default[,domains=a.example.com;b.example.com]"
    values = _properties("acme", text, ("account", "domains"), example)
    if not NAME.fullmatch(account := values.get("account") or DEFAULT_ACCOUNT):
        raise wrong_field("acme", Message("must be like {example}", example=example))
    return account, [parse("acme", each).name for each in re.findall(r"[^\s;]+", values.get("domains", ""))]


def _properties(key: str, text: str, known: tuple[str, ...], example: str) -> dict[str, str]:
    try:
        values = read_property_string(before_comment(text), known[0])
    except ValueError:
        values = {}
    if not values or values.keys() - known:
        raise wrong_field(key, Message("must be like {example}", example=example))
    return values


def _name(key: str, text: str) -> str:
    name = text.lower().removesuffix(".")
    if not name.isascii():
        raise wrong_field(key, Message("must be written in ASCII (xn--…)"))
    if len(name) > 253 or not _DOMAIN.fullmatch(name):
        raise wrong_field(key, Message("must be like {example}", example="node1.example.com"))
    return name
