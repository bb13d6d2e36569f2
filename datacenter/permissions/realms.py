"""The table of realms: where passwords are checked. Which settings a kind of realm has is the API's to say.

Lines of the file that were passed over are named above the list, to whoever may read the file.
"""

from __future__ import annotations

from typing import Any

from django.utils.translation import gettext_noop as _

from cluster.control.store_requests import StoreRead
from cluster.errors import NotFound
from cluster.formats import sections
from datacenter import gateway
from datacenter.api import internal_call
from datacenter.permissions.sync_jobs import MAY_SYNC, OPTIONS, SCHEDULE, load_options, sync_parameters
from datacenter.sheets.actions import Action, ApiCall, Button, Dialog, Guard
from datacenter.sheets.fields import INLINE, Field, Values
from datacenter.sheets.privileges import Privileges
from datacenter.sheets.tables import Column, EmptyState, Notes, TableView

# What the realms that are always there are called until somebody writes another comment.
BUILT_IN = (_("Linux PAM standard authentication"), _("Quire authentication server"))

FILE = "domains.cfg"
DENIED = _("Requires Realm.Allocate on /access/realm.")
GUARD = Guard(lambda privs, row: privs.holds("Realm.Allocate", "/access/realm"), DENIED)
_MODES = (("ldap", _("Unencrypted")), ("ldaps", "TLS"), ("ldap+starttls", "STARTTLS"))
_ONE = "/access/domains/{realm}"

_COMMON = (
    Field("comment", _("Comment"), optional=True),
    Field("default", _("Default realm"), "check"),
)
_DEMAND = (
    Field(
        "tfa",
        _("Require TOTP"),
        "check",
        _("Users without TOTP cannot sign in, including administrators."),
    ),
)
_HAD_DEMAND = "had-tfa"
_DEMANDED = {"oath": _("TOTP required")}
_SERVER = (
    Field("server1", _("Server"), layout=INLINE),
    Field("server2", _("Fallback server"), optional=True, layout=INLINE),
    Field("port", _("Port"), "number", _("Default: 389, or 636 with TLS."), optional=True),
    Field("mode", _("Encryption"), "choice", choices=_MODES, value="ldaps"),
    Field("verify", _("Verify certificate"), "check", value=True),
    Field(
        "capath",
        _("CA certificate file"),
        hint=_("A path that exists on every node, such as one in /etc/pve. Default: the system's CAs."),
        optional=True,
    ),
)
_BIND = (
    Field("bind_dn", _("Bind DN"), hint=_("Default: anonymous bind."), optional=True),
    Field("password", _("Bind password"), "password", optional=True, autocomplete="new-password"),
)
_LDAP = (
    *_SERVER,
    Field("base_dn", _("Base DN"), hint=_("Example: dc=example,dc=org")),
    Field("user_attr", _("User name attribute"), value="uid"),
    Field("filter", _("User filter"), optional=True),
    *_BIND,
)
_AD = (*_SERVER, Field("domain", _("Domain")), *_BIND)
_OPENID = (
    Field("issuer-url", _("Issuer URL"), hint=_("Example: https://id.example.org")),
    Field("client-id", _("Client ID")),
    Field("client-key", _("Client secret"), "password", optional=True, autocomplete="new-password"),
    Field("username-claim", _("User name claim"), hint=_("Default: sub"), optional=True),
    Field("scopes", _("Scopes"), hint=_("Default: email profile"), optional=True),
    Field("autocreate", _("Create users at first sign-in"), "check"),
)
_FIELDS = {
    "ldap": (*_LDAP, *_DEMAND), "ad": (*_AD, *_DEMAND), "openid": _OPENID, "pam": _DEMAND, "pve": _DEMAND,
}  # fmt: skip
_WORDS = {"ldap": _("LDAP"), "ad": _("Active Directory"), "openid": _("OpenID Connect")}


async def realms(request: Any) -> list[dict[str, Any]]:
    found: list[dict[str, Any]] = await internal_call.ask(request, "GET", "/access/domains")
    return [{**row, "tfa": _DEMANDED.get(row.get("tfa", ""), row.get("tfa", ""))} for row in found]


async def _notes(request: Any, privs: Privileges) -> list[str]:
    if not privs.holds("Sys.Audit"):
        return []
    try:
        file = await gateway.call(StoreRead(FILE, user=request.quire_user.username))
    except NotFound:
        return []
    return [str(note) for note in sections.parse(file["data"]).notes]


async def _settings(request: Any, row: Values) -> Values:
    """Truths are texts in the file; the digest sees to it that nobody else's change is lost."""
    found = await internal_call.ask(request, "GET", _ONE, {"realm": row["realm"]})
    shown = {key: "" if value in ("0", 0) else value for key, value in found.items()}
    shown.setdefault("mode", "ldaps" if found.get("secure") else "ldap")
    return {**shown, "tfa": "tfa" in found, _HAD_DEMAND: "1" if "tfa" in found else ""}


def _added(values: dict[str, Any]) -> dict[str, Any]:
    return _demand(values)[0]


def _demand(values: dict[str, Any]) -> tuple[dict[str, Any], list[str]]:
    """→ what to set, and what to take away. How the codes are of a realm that asks for them already stays as it is."""
    others = {key: value for key, value in values.items() if key not in ("tfa", _HAD_DEMAND)}
    asks, asked = values.get("tfa") == "1", bool(values.get(_HAD_DEMAND))
    return {**others, **({"tfa": "type=oath"} if asks and not asked else {})}, ["tfa"] if asked and not asks else []


def _changed(kind: str) -> Any:
    """What was emptied is taken away."""
    optional = [each.name for each in (*_FIELDS[kind], *_COMMON) if each.optional and each.kind != "password"]

    def given(values: dict[str, Any]) -> dict[str, Any]:
        kept, gone = _demand(values)
        gone += [name for name in optional if name not in values]
        return {**kept, **({"delete": ",".join(gone)} if gone else {})}

    return given


_SYNC = (*OPTIONS, Field("dry-run", _("Dry run (log changes only)"), "check"))
_ADD = {
    "ldap": _("Add LDAP realm"),
    "ad": _("Add Active Directory realm"),
    "openid": _("Add OpenID Connect realm"),
}


def _add(kind: str) -> Action:
    return Action(
        f"add-{kind}", _WORDS[kind],
        ApiCall("POST", "/access/domains", fixed={"type": kind}, convert=_added),
        (Field("realm", _("Name"), hint=_("Users sign in as user@name.")), *_FIELDS[kind], *_COMMON), title=_ADD[kind],
        button=Button(menu=_("Add realm")), dialog=Dialog(submit=_("Add")), guard=GUARD,
    )  # fmt: skip


def _edit(kind: str) -> Action:
    return Action(
        f"edit-{kind}", _("Edit"), ApiCall("PUT", _ONE, convert=_changed(kind)),
        (*_FIELDS[kind], *_COMMON, Field("digest", "", "hidden"), Field(_HAD_DEMAND, "", "hidden")), ("realm",),
        title=_("Edit realm"), dialog=Dialog(load=_settings),
        applies=lambda row: row["type"] == kind, guard=GUARD,
    )  # fmt: skip


REALMS = TableView(
    "realms", _("Realms"),
    (
        Column("realm", _("Realm"), "name"), Column("type", _("Type")), Column("default", _("Default"), "flag"),
        Column("tfa", _("Two-factor authentication"), "label"), Column("comment", _("Comment"), "label"),
    ),
    realms,
    EmptyState("folder", _("No realms"), _("The pam and pve realms are built in.")),
    actions=tuple(_add(kind) for kind in _WORDS),
    row_actions=(
        Action(
            "sync", _("Sync"), ApiCall("POST", f"{_ONE}/sync", convert=sync_parameters), _SYNC,
            ("realm",), title=_("Sync users and groups"), applies=lambda row: row["type"] in ("ldap", "ad"),
            guard=MAY_SYNC,
            dialog=Dialog(intro=_("The realm name is appended to synced group names."), load=load_options),
        ),
        *(_edit(kind) for kind in _FIELDS),
        SCHEDULE,
        Action(
            "remove", _("Remove"), ApiCall("DELETE", _ONE), keys=("realm",), title=_("Remove realm"), dangerous=True,
            guard=GUARD,
            applies=lambda row: row["type"] in _WORDS,
            dialog=Dialog(intro=_("The realm's users are kept but can no longer sign in.")),
        ),
    ),
    notes=Notes(_notes, _("domains.cfg contains invalid entries:")),
)  # fmt: skip
