"""Reads a directory server's users and groups for a realm sync. It blocks, so run it in a thread."""

from __future__ import annotations

import logging
import re
import time
from collections.abc import Iterator
from dataclasses import dataclass, field
from typing import TYPE_CHECKING, Any

from cluster.access import names
from cluster.access.distinguished_names import Index, first_value
from cluster.access.realm_sync import NUMBERS, TEXTS, Entries
from cluster.errors import Unavailable
from cluster.message import joined
from cluster.node.access import ldap
from cluster.node.access.ldap import Settings

if TYPE_CHECKING:
    import ldap3

READING_S_MAX = 300.0
PAGE_ENTRIES = 500
USER_CLASSES = "inetorgperson, posixaccount, person, user"
GROUP_CLASSES = "groupOfNames, group, univentionGroup, ipausergroup"
MEMBERS = ("member", "uniqueMember")  # by distinguished name
MEMBERS_BY_NAME = "memberUid"

log = logging.getLogger(__name__)

Entry = tuple[str, dict[str, list[str]]]  # its distinguished name, and values by attribute in lower case


@dataclass
class Reader:
    """`skipped` collects the names that are not valid user or group names."""

    realm: str
    kind: str
    settings: Settings
    skipped: list[str] = field(default_factory=list)

    def read(self, secret: bytes, authorities: bytes | None) -> Entries:
        """Raises Unavailable if no server can be read completely."""
        from ldap3.core.exceptions import LDAPException

        servers = ldap.servers(self.settings, authorities)
        for server in servers:
            self.skipped.clear()
            try:
                with ldap.reading(server, self.settings, secret) as connection:
                    return self._read(connection)
            except LDAPException as error:
                log.warning("Directory server %s failed: %s", server.host, ldap.why(server, error))
        cause = joined(map(ldap.tls_problem, servers)) or "See the node's log for the cause."
        raise Unavailable(f"No directory server of this realm could be read. {cause}")

    def _read(self, connection: ldap3.Connection) -> Entries:
        until_s = time.monotonic() + READING_S_MAX
        base = self.settings.get("base_dn") or _first_context(connection)
        attribute = self.settings.get("user_attr") or ("sAMAccountName" if self.kind == "ad" else "uid")
        fields = {name: name for name in (*TEXTS, *NUMBERS)} | _mapped(self.settings.get("sync_attributes", ""))
        users: dict[str, dict[str, str]] = {}
        by_dn: dict[str, str] = {}
        query = _filter(self.settings.get("user_classes") or USER_CLASSES, self.settings.get("filter", ""))
        for dn, values in _entries(connection, base, query, [attribute, *fields.values()], until_s):
            name = f"{_first(values, attribute)}@{self.realm}"
            if not names.is_user(name):
                by_dn[dn] = ""  # or its groups could go to a user with a similar DN
                self.skipped.append(name)
                continue
            users[name] = {ours: _first(values, theirs) for ours, theirs in fields.items() if theirs.lower() in values}
            by_dn[dn] = name
        return Entries(users, self._groups(connection, base, Index(by_dn), until_s))

    def _groups(self, connection: ldap3.Connection, base: str, by_dn: Index, until_s: float) -> dict[str, set[str]]:
        name_attribute = self.settings.get("group_name_attr", "")
        query = _filter(self.settings.get("group_classes") or GROUP_CLASSES, self.settings.get("group_filter", ""))
        attributes = [*MEMBERS, MEMBERS_BY_NAME, *([name_attribute] if name_attribute else [])]
        groups: dict[str, set[str]] = {}
        for dn, values in _entries(connection, self.settings.get("group_dn") or base, query, attributes, until_s):
            name = f"{_first(values, name_attribute) or first_value(dn)}-{self.realm}"
            if not names.is_name(name):
                self.skipped.append(name)
                continue
            members = {by_dn.get(each) for key in MEMBERS for each in values.get(key.lower(), ())}
            members |= {f"{each}@{self.realm}" for each in values.get(MEMBERS_BY_NAME.lower(), ())}
            groups[name] = members - {""}
        return groups


def _entries(
    connection: ldap3.Connection, base: str, query: str, attributes: list[str], until_s: float
) -> Iterator[Entry]:
    """Uses paging, because servers limit the size of a result."""
    from ldap3.core.exceptions import LDAPReferralError

    found = connection.extend.standard.paged_search(
        base, query, attributes=attributes, paged_size=PAGE_ENTRIES, generator=True
    )
    for one in found:
        if time.monotonic() > until_s:
            raise Unavailable(f"Reading the directory took longer than {READING_S_MAX:g} s.")
        if one.get("type") == "searchResEntry":
            raw: dict[str, list[bytes]] = dict(one["raw_attributes"])
            yield str(one["dn"]), {key.lower(): [_text(each) for each in given] for key, given in raw.items() if given}
    if connection.result["result"] != 0:
        raise LDAPReferralError("the search failed")


def _first_context(connection: ldap3.Connection) -> str:
    """Active Directory's default naming context, or else the first one."""
    from ldap3 import BASE

    attributes = ["defaultNamingContext", "namingContexts"]
    connection.search("", "(objectClass=*)", BASE, attributes=attributes)
    root: Any = connection.response[0]["raw_attributes"] if connection.response else {}
    found = [_text(each) for key in attributes for each in root.get(key) or ()]
    if not found:
        raise Unavailable("The directory has no naming context. Set the realm's base_dn.")
    return found[0]


def _filter(classes: str, more: str) -> str:
    """Matches any of these object classes, and the realm's own filter."""
    listed = "".join(f"(objectClass={each})" for each in re.findall(r"[\w.-]+", classes))
    return f"(&(|{listed}){more if more.startswith('(') or not more else f'({more})'})"


def _mapped(text: str) -> dict[str, str]:
    """Parses `email=mail,firstname=givenName` into a map from our field to the directory's attribute."""
    pairs = (part.partition("=") for part in text.split(","))
    return {ours.strip(): theirs.strip() for ours, _, theirs in pairs if ours.strip() in (*TEXTS, *NUMBERS)}


def _first(values: dict[str, list[str]], attribute: str) -> str:
    return (values.get(attribute.lower()) or [""])[0]


def _text(value: bytes) -> str:
    return value.decode("utf-8", "replace")
