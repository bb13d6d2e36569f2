"""OpenID Connect: builds the authorization URL, and verifies the provider's response with joserfc.

Nothing is stored in between. The request travels as `state`, signed with the ticket key, so that any node can finish
the sign-in. The nonce and the code verifier are derived from it with a key that the browser does not have.
"""

from __future__ import annotations

import base64
import hashlib
import hmac
import json
import logging
import secrets
import urllib.error
import urllib.request
from collections.abc import Callable, Mapping
from typing import Any
from urllib.parse import quote, urlencode, urlsplit

from cluster.access.names import is_user
from cluster.errors import InvalidInput, NotFound, Unauthenticated, Unavailable
from cluster.formats.sections import Section, is_true
from cluster.message import Message
from cluster.node.access.directory import Directory
from cluster.node.access.passwords import BoundedPool
from cluster.node.access.tickets import TicketKeys
from cluster.node.access.webauthn import encoded
from cluster.tls_client import certificate_problem, client_context

AT_ONCE, TIMEOUT_S, RESPONSE_BYTES_MAX = 4, 5.0, 1 << 20
LEEWAY_S = 60
ALGORITHMS = ("RS256", "RS384", "RS512", "PS256", "PS384", "PS512", "ES256", "ES384", "ES512", "EdDSA")
CLAIMS = {"": "sub", "subject": "sub", "username": "preferred_username"}
SCOPES = "email profile"
REFUSED = Message("OpenID Connect sign-in failed. Try again, or ask an administrator.")
BOUND_TO = "openid"  # not a valid user name, so a state and a user's partial ticket cannot be interchanged
LOOPBACK = ("127.0.0.1", "localhost", "::1")

log = logging.getLogger(__name__)

Document = dict[str, Any]


class OpenId:
    """`secret` returns the CSRF key. The provider is contacted in a thread."""

    def __init__(
        self,
        directory: Directory,
        keys: Callable[[], TicketKeys],
        secret: Callable[[], bytes],
        now_s: Callable[[], float],
    ) -> None:
        self._directory, self._keys, self._secret, self._now_s = directory, keys, secret, now_s
        self._pool = BoundedPool(AT_ONCE)

    async def address(self, realm_name: str, redirect: str) -> str:
        """The authorization URL. Raises NotFound, InvalidInput, Unavailable."""
        realm = self._realm(realm_name)
        if urlsplit(redirect).scheme not in ("http", "https"):
            raise InvalidInput("Invalid redirect URL.", fields={"redirect-url": "must be an HTTP or HTTPS URL"})
        found = await self._pool.run(_discover, realm.properties)
        mark = secrets.token_urlsafe(16)
        signed = json.dumps({"realm": realm_name, "redirect": redirect, "mark": mark})
        state = self._keys().issue_challenge(BOUND_TO, signed, self._now_s())
        digest = hashlib.sha256(self._derived("verifier", mark).encode()).digest()
        query = {
            "response_type": "code",
            "client_id": realm.properties["client-id"],
            "redirect_uri": redirect,
            "scope": f"openid {realm.properties.get('scopes') or SCOPES}",
            "state": state,
            "nonce": self._derived("nonce", mark),
            "code_challenge": encoded(digest),
            "code_challenge_method": "S256",
        }
        query |= {
            key.replace("-", "_"): realm.properties[key]
            for key in ("prompt", "acr-values")
            if realm.properties.get(key)
        }
        where = str(found["authorization_endpoint"])
        return f"{where}{'&' if '?' in where else '?'}{urlencode(query, quote_via=quote)}"

    async def claims(self, state: str, code: str, redirect: str) -> tuple[str, Document]:
        """Returns the user and their claims. Raises Unauthenticated, Unavailable."""
        try:
            signed = json.loads(self._keys().verify_challenge(state, BOUND_TO, self._now_s()))
            realm = self._realm(signed["realm"])
            if not hmac.compare_digest(signed["redirect"].encode(), redirect.encode()):
                raise Unauthenticated(REFUSED)
            nonce, verifier = self._derived("nonce", signed["mark"]), self._derived("verifier", signed["mark"])
        except (ValueError, KeyError, TypeError, NotFound):
            raise Unauthenticated(REFUSED) from None
        now_s = int(self._now_s())
        user_claims = await self._pool.run(_claims, dict(realm.properties), code, redirect, nonce, verifier, now_s)
        chosen = realm.properties.get("username-claim", "")
        user = f"{user_claims.get(CLAIMS.get(chosen, chosen), '')}@{realm.name}"
        if not is_user(user):
            log.warning("The username claim is not a valid user name (realm %s)", realm.name)
            raise Unauthenticated(REFUSED)
        return user, user_claims

    def creates_users(self, user: str) -> bool:
        return self._realm(user.rpartition("@")[2]).is_on("autocreate")

    def _realm(self, name: str) -> Section:
        realm = self._directory.realms().get(name)
        if realm is None or realm.kind != "openid":
            raise NotFound(f"There is no OpenID Connect realm {name[:32]}.")
        return realm

    def _derived(self, what: str, mark: str) -> str:
        return encoded(hmac.digest(self._secret(), f"openid {what} {mark}".encode(), "sha256"))


def _discover(settings: Mapping[str, str]) -> Document:
    issuer = settings["issuer-url"]
    found = _fetch(urllib.request.Request(f"{issuer.rstrip('/')}/.well-known/openid-configuration"))
    wanted = ("issuer", "authorization_endpoint", "token_endpoint", "jwks_uri")
    if any(not isinstance(found.get(key), str) for key in wanted) or found["issuer"].rstrip("/") != issuer.rstrip("/"):
        raise Unavailable(Message("The provider's discovery document is incomplete or does not match the issuer URL."))
    return found


def _claims(settings: Mapping[str, str], code: str, redirect: str, nonce: str, verifier: str, now_s: int) -> Document:
    """Exchanges the code for an ID token, and returns its verified claims."""
    from joserfc.errors import JoseError
    from joserfc.jwk import KeySet
    from joserfc.jwt import JWTClaimsRegistry, decode

    found = _discover(settings)
    tokens = _fetch(_token_request(settings, found, code, redirect, verifier))
    keys: Any = _fetch(urllib.request.Request(found["jwks_uri"]))
    registry = JWTClaimsRegistry(
        now=now_s,
        leeway=LEEWAY_S,
        iss={"essential": True, "value": found["issuer"]},
        aud={"essential": True, "value": settings["client-id"]},
        exp={"essential": True},
        nonce={"essential": True, "value": nonce},
    )
    try:
        claims: Document = decode(
            str(tokens["id_token"]), KeySet.import_key_set(keys), algorithms=list(ALGORITHMS)
        ).claims
        registry.validate(claims)
    except (JoseError, ValueError, KeyError, TypeError) as error:
        log.warning("The provider's ID token is invalid: %s", type(error).__name__)
        raise Unauthenticated(REFUSED) from None
    if claims.get("azp", settings["client-id"]) != settings["client-id"]:
        raise Unauthenticated(REFUSED)
    return {**_user_info(settings, found, tokens, claims), **claims}


def _user_info(settings: Mapping[str, str], found: Document, tokens: Document, claims: Document) -> Document:
    """UserInfo is not signed, so it only adds missing claims, and only for the ID token's subject."""
    place, token = found.get("userinfo_endpoint"), tokens.get("access_token")
    if not place or not token or not is_true(settings.get("query-userinfo", "1")):
        return {}
    try:
        user_claims = _fetch(urllib.request.Request(str(place), headers={"Authorization": f"Bearer {token}"}))
    except (Unauthenticated, Unavailable) as error:
        log.warning("The provider's UserInfo is unavailable: %s", error.message)
        return {}
    return user_claims if user_claims.get("sub") == claims.get("sub") else {}


def _token_request(
    settings: Mapping[str, str], found: Document, code: str, redirect: str, verifier: str
) -> urllib.request.Request:
    fields = {
        "grant_type": "authorization_code",
        "code": code,
        "redirect_uri": redirect,
        "code_verifier": verifier,
        "client_id": settings["client-id"],
    }
    headers, key = {"Accept": "application/json"}, settings.get("client-key", "")
    methods = found.get("token_endpoint_auth_methods_supported") or ["client_secret_basic"]
    if key and "client_secret_basic" in methods:
        pair = f"{quote(settings['client-id'], safe='')}:{quote(key, safe='')}".encode()
        headers["Authorization"] = f"Basic {base64.b64encode(pair).decode()}"
    elif key:
        fields["client_secret"] = key
    return urllib.request.Request(found["token_endpoint"], urlencode(fields).encode(), headers)


class _NoRedirects(urllib.request.HTTPRedirectHandler):
    """The client secret must only be sent to the advertised endpoint."""

    def redirect_request(self, *_what: Any) -> None:
        return None


def _fetch(request: urllib.request.Request) -> Document:
    """Raises Unauthenticated if the provider refuses, and Unavailable for any other failure."""
    parts = urlsplit(request.full_url)
    if parts.scheme != "https" and not (parts.scheme == "http" and parts.hostname in LOOPBACK):
        raise Unavailable(Message("The provider's URL must use HTTPS."))
    opener = urllib.request.build_opener(_NoRedirects, urllib.request.HTTPSHandler(context=client_context()))
    try:
        with opener.open(request, timeout=TIMEOUT_S) as answer:
            found = json.loads(answer.read(RESPONSE_BYTES_MAX))
    except urllib.error.HTTPError as error:
        error.close()
        if error.code in (400, 401, 403):
            raise Unauthenticated(REFUSED) from None
        raise Unavailable(Message("The provider returned an invalid response.")) from None
    except (OSError, ValueError, RecursionError) as error:
        problem = certificate_problem(error, str(parts.hostname))
        raise Unavailable(problem or Message("The provider cannot be reached, or did not return JSON.")) from None
    if not isinstance(found, dict):
        raise Unavailable(Message("The provider returned an invalid response."))
    return found
