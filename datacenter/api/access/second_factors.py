"""/access/tfa: two-factor authentication."""

from __future__ import annotations

from typing import Literal

from msgspec import UNSET, UnsetType

from cluster.control import realm_requests
from cluster.control import session_requests as requests
from cluster.control.session_requests import FactorMade, FactorRow, FactorsRow
from datacenter import gateway
from datacenter.api.access.users import OWN_OR_OVER, OneUser
from datacenter.api.call import Call
from datacenter.api.endpoint import Endpoint, NoParameters, Row
from datacenter.api.pass_through import asks
from datacenter.api.permission import SIGNED_IN, Within
from datacenter.api.types import FactorId, Flag, LongText, Text, TicketOrPassword

OLD_NAMES = {"u2f": "u2f", "totp": "oath", "yubico": "yubico"}
MAY_SEE = Within(
    "The caller is the user, or has User.Modify or Sys.Audit on /access/groups or on one of the user's groups."
)
MAY_CHANGE = Within(OWN_OR_OVER.text + " API tokens are not allowed.")


class OneFactor(OneUser, kw_only=True):
    id: FactorId


class NewFactor(OneUser, kw_only=True):
    type: Literal["totp", "recovery", "webauthn"]
    description: Text = ""
    totp: Text | None = None
    value: LongText | None = None
    challenge: LongText | None = None
    password: TicketOrPassword | None = None


class ChangedFactor(OneFactor, kw_only=True):
    description: Text | None = None
    enable: bool | None = None
    password: TicketOrPassword | None = None


class RemovedFactor(OneFactor, kw_only=True):
    password: TicketOrPassword | None = None


class KindsParameters(OneUser, kw_only=True):
    multiple: bool = False


class KindsRow(Row, kw_only=True):
    """A user's second factor types. `user` is the legacy name of the first type or, with `multiple`, a list of all
    types. `types` always lists all types."""

    realm: str | UnsetType = UNSET
    user: str | list[str] | UnsetType = UNSET
    types: list[str]


async def one(call: Call, asked: OneFactor) -> FactorRow | None:
    entries = await gateway.call(requests.FactorsOf(call.user, asked.userid))
    return next((entry for entry in entries if entry["id"] == asked.id), None)


async def kinds(call: Call, asked: KindsParameters) -> KindsRow:
    entries = await gateway.call(requests.FactorsOf(call.user, asked.userid))
    types = list(dict.fromkeys(entry["type"] for entry in entries))
    realms = {row["realm"]: row.get("tfa") for row in await gateway.call(realm_requests.RealmList())}
    required = realms.get(asked.userid.rpartition("@")[2])
    first = next((old for kind, old in OLD_NAMES.items() if kind in types), None)
    user = types if asked.multiple else first
    return KindsRow(types=types, realm=required or UNSET, user=user or UNSET)


_ALL, _ONE = "/access/tfa/{userid}", "/access/tfa/{userid}/{id}"

ENDPOINTS: tuple[Endpoint, ...] = (
    Endpoint(
        "GET", "/access/tfa", "List the second factors of all users visible to the caller.", asks(requests.FactorsList),
        SIGNED_IN, NoParameters, list[FactorsRow],
    ),
    Endpoint(
        "GET", _ALL, "List the second factors of a user.", asks(requests.FactorsOf), MAY_SEE, OneUser, list[FactorRow],
    ),
    Endpoint(
        "POST", _ALL, "Add a second factor. `password` is the caller's password.", asks(requests.FactorAdd), MAY_CHANGE,
        NewFactor, FactorMade, secret=True,
    ),
    Endpoint("GET", _ONE, "Get a second factor.", one, MAY_SEE, OneFactor, FactorRow | None),
    Endpoint("PUT", _ONE, "Update a second factor.", asks(requests.FactorChange), MAY_CHANGE, ChangedFactor),
    Endpoint("DELETE", _ONE, "Delete a second factor.", asks(requests.FactorRemove), MAY_CHANGE, RemovedFactor),
    Endpoint(
        "GET", "/access/users/{userid}/tfa",
        "Get the types of a user's second factors and the type that the realm requires.", kinds, MAY_SEE,
        KindsParameters, KindsRow,
    ),
    Endpoint(
        "PUT", "/access/users/{userid}/unlock-tfa", "Unlock a user's second factors.",
        asks(requests.FactorsUnlock), OWN_OR_OVER, OneUser, Flag,
    ),
)  # fmt: skip
