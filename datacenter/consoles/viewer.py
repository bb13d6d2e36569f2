"""Who looks at a machine by a socket: let in as by the API or as a page, and only as long as they may look."""

from __future__ import annotations

import asyncio

from django.http import parse_cookie

from cluster.errors import Forbidden, QuireError, Unauthenticated
from cluster.secret import Secret
from datacenter import gateway
from datacenter.access import cookie, tickets
from datacenter.access.sign_in import SignedIn
from datacenter.api.call import Call
from datacenter.api.permission import Permission, require
from datacenter.live import origin

RECHECK_S = 2.0

Headers = list[tuple[bytes, bytes]]


async def let_in(headers: Headers, needed: Permission, *, programs: bool) -> str:
    """The user's name; the daemon is asked in that name from here on. Raises QuireError."""
    user = (await _signed_in(headers, programs)).username
    await require(Call(user, ""), needed)
    return user


async def until_not_allowed(headers: Headers, needed: Permission, *, programs: bool) -> None:
    """Returns when the user has been signed out, or may no longer look. A daemon that is silent decides nothing."""
    while True:
        await asyncio.sleep(RECHECK_S)
        tickets.forget(gateway.shown_by.get() or Secret())
        try:
            await let_in(headers, needed, programs=programs)
        except (Forbidden, Unauthenticated):
            return
        except QuireError:
            continue


async def _signed_in(headers: Headers, programs: bool) -> SignedIn:
    """By a browser's own cookie, which counts only from a page of this site; else by what programs of the API send."""
    given = {name: value.decode("latin-1") for name, value in headers}
    cookies, authorization = parse_cookie(given.get(b"cookie", "")), given.get(b"authorization", "")
    token = tickets.read_token(authorization) if programs else None
    if token is not None:
        gateway.shown_by.set(token)
        return await tickets.by_token(token)
    ticket = await cookie.read(cookies)
    if ticket and not origin.is_own(headers):
        raise Forbidden("This socket was opened by a page of another site.")
    if not ticket and programs:
        ticket = tickets.read_ticket(cookies, authorization)
    gateway.shown_by.set(ticket)
    return await tickets.signed_in(ticket)
