"""`domains.cfg`: the authentication realms. `pam` and `pve` always exist. Keys are case-insensitive."""

from __future__ import annotations

from collections.abc import Collection, Mapping
from dataclasses import dataclass

from cluster.access import names, realm_sync, text, totp
from cluster.access.stored_secrets import Addresses
from cluster.errors import Conflict, InvalidInput, NotFound
from cluster.formats import sections
from cluster.formats.key_values import read_property_string
from cluster.formats.sections import Section, is_true
from cluster.message import Message

PATH = "domains.cfg"
BUILT_IN = {"pam": "Linux PAM standard authentication", "pve": "Quire authentication server"}
REQUIRED = {
    "ldap": ("base_dn", "server1", "user_attr"),
    "ad": ("domain", "server1"),
    "openid": ("client-id", "issuer-url"),
}
LDAP_MODES = ("ldap", "ldaps", "ldap+starttls")
TLS_VERSIONS = ("tlsv1", "tlsv1_1", "tlsv1_2", "tlsv1_3")
KINDS = ("pam", "pve", *REQUIRED)
FLAGS = ("default", "autocreate", "verify", "secure", "case-sensitive", "query-userinfo")
_COMMON = ("comment", "default")
_WITH_PASSWORDS = (*_COMMON, "tfa")
_LDAP = (
    "base_dn", "bind_dn", "capath", "case-sensitive", "cert", "certkey", "filter", "group_classes",
    "group_dn", "group_filter", "group_name_attr", "mode", "port", "secure", "server1", "server2", "sslversion",
    "sync-defaults-options", "sync_attributes", "user_attr", "user_classes", "verify",
)  # fmt: skip
KEYS = {
    "pam": _WITH_PASSWORDS,
    "pve": _WITH_PASSWORDS,
    "ldap": (*_WITH_PASSWORDS, *_LDAP),
    "ad": (*_WITH_PASSWORDS, *_LDAP, "domain"),
    "openid": (
        *_COMMON, "acr-values", "audiences", "autocreate", "client-id", "client-key", "groups-autocreate",
        "groups-claim", "groups-overwrite", "issuer-url", "prompt", "query-userinfo", "scopes", "username-claim",
    ),
}  # fmt: skip


@dataclass(frozen=True, slots=True)
class Demand:
    """The second factor that a realm requires of all its users. `oath` is TOTP."""

    kind: str
    step_s: int = totp.STEP_S
    digits: int = totp.DIGITS


def demand(realm: Section) -> Demand | None:
    """Reads `tfa type=oath,step=30,digits=6`. An unknown setting requires a factor that no user can have."""
    written = realm.properties.get("tfa")
    return None if written is None or realm.kind == "openid" else _demand(written)


def _demand(written: str) -> Demand:
    try:
        given = read_property_string(written.lower(), "type")
        found = Demand(given["type"], int(given.get("step", totp.STEP_S)), int(given.get("digits", totp.DIGITS)))
    except (ValueError, KeyError):
        return Demand("")
    return found if found.step_s > 0 and found.digits in totp.DIGITS_SHOWN else Demand("")


def ldap_mode(settings: Mapping[str, str]) -> str:
    mode = settings.get("mode", "").lower() or ("ldaps" if settings.get("secure", "0") != "0" else "ldap")
    return mode if mode in LDAP_MODES else "ldaps"


def ldap_port(settings: Mapping[str, str]) -> str:
    return settings.get("port") or ("636" if ldap_mode(settings) == "ldaps" else "389")


def requires_tls_1_3(settings: Mapping[str, str]) -> bool:
    """`sslversion` is a minimum. TLS 1.2 satisfies all its other values, and older versions are never used."""
    return settings.get("sslversion", "").lower() == "tlsv1_3"


def ldap_hosts(settings: Mapping[str, str]) -> list[str]:
    return [settings[key] for key in ("server1", "server2") if settings.get(key)]


def addresses(realm: Section) -> Addresses:
    """Where the realm's secret is sent. An issuer's path counts, because its document names the token endpoint."""
    settings = realm.properties
    if realm.kind == "openid":
        return frozenset({(settings.get("issuer-url", "").rstrip("/"),)})
    mode = ldap_mode(settings)
    is_verified = mode != "ldap" and settings.get("verify") != "0"
    trust = ("verified", settings.get("capath", "")) if is_verified else ()
    return frozenset((mode, host, ldap_port(settings), *trust) for host in ldap_hosts(settings))


def spelled(realms: Mapping[str, Section], users: Collection[str], typed: str) -> str:
    """Resolves a typed user name. In a realm with `case-sensitive 0`, a unique match in any case counts."""
    realm = realms.get(names.realm_of(typed))
    if typed in users or realm is None or is_true(realm.properties.get("case-sensitive", "1")):
        return typed
    matches = [user for user in users if user.casefold() == typed.casefold()]
    return matches[0] if len(matches) == 1 else typed


def parse(data: bytes) -> dict[str, Section]:
    found = {one.name: _read(one) for one in sections.parse(data).sections}
    for name, comment in BUILT_IN.items():
        found.setdefault(name, Section(name, name, {"comment": comment}))
    for other in [realm for realm in found.values() if realm.is_on("default")][1:]:
        del other.properties["default"]
    return found


def _read(section: Section) -> Section:
    kind = section.name if section.name in BUILT_IN else section.kind
    read = Section(kind, section.name)
    for key, value in section.properties.items():
        known = key.lower() if key.lower() in (*KEYS.get(kind, ()), "tfa") else key
        read.properties.setdefault(known, text.decode(value) if known == "comment" else value)
    return read


def render(realms: Mapping[str, Section]) -> bytes:
    return sections.render([_written(realm) for realm in realms.values()], REQUIRED)


def _written(realm: Section) -> Section:
    comment = realm.properties.get("comment")
    escaped = {} if comment is None else {"comment": text.encode(comment)}
    return Section(realm.kind, realm.name, {**realm.properties, **escaped})


def find(realms: Mapping[str, Section], name: str) -> Section:
    if name not in realms:
        raise NotFound(Message("domain '{realm}' does not exist", realm=name[: names.REALM_LENGTH_MAX]))
    return realms[name]


def add(realms: dict[str, Section], kind: str, name: str, given: Mapping[str, str]) -> None:
    if not names.is_realm(name):
        raise InvalidInput("Invalid realm name.", fields={"realm": "must be a realm name"})
    if name in realms:
        raise Conflict(Message("domain '{realm}' already exists", realm=name))
    if kind not in REQUIRED:
        raise InvalidInput("Unknown realm type.", fields={"type": f"must be one of {', '.join(REQUIRED)}"})
    realms[name] = Section(kind, name)
    change(realms, name, given, ())


def change(realms: dict[str, Section], name: str, given: Mapping[str, str], delete: tuple[str, ...]) -> None:
    section = find(realms, name)
    settings = KEYS.get(section.kind, ())
    unknown = [
        key for key in (*given, *(key for key in delete if key not in section.properties)) if key not in settings
    ]
    errors = dict.fromkeys(unknown, "is not a setting of this realm type")
    if _demand(given.get("tfa", "oath")).kind != "oath":
        errors["tfa"] = "must be type=oath, optionally with step and digits; other types are not supported"
    defaults = given.get("sync-defaults-options", "")
    if defaults != section.properties.get("sync-defaults-options") and not realm_sync.are_defaults(defaults):
        errors["sync-defaults-options"] = Message("must be like {example}", example="scope=both,remove-vanished=acl")
    version = given.get("sslversion", "")
    if version != section.properties.get("sslversion") and version.lower() not in ("", *TLS_VERSIONS):
        errors["sslversion"] = Message("must be one of {choices}", choices=", ".join(TLS_VERSIONS))
    errors.update({key: "has a line break" for key, value in given.items() if not value.isprintable()})
    kept = {key: value for key, value in section.properties.items() if key not in delete} | dict(given)
    errors.update({key: Message("is required") for key in REQUIRED.get(section.kind, ()) if not kept.get(key)})
    if errors:
        raise InvalidInput(Message("The realm's settings are invalid."), fields=errors)
    section.properties = {key: value for key, value in kept.items() if value or key not in given}
    if section.is_on("default"):
        for other in realms.values():
            if other is not section:
                other.properties.pop("default", None)


def remove(realms: dict[str, Section], name: str) -> None:
    if name in BUILT_IN:
        raise Conflict(Message("Realm {realm} is built in and cannot be deleted.", realm=name))
    find(realms, name)
    del realms[name]
