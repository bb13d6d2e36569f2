"""Fetches the answer file over HTTPS. Errors name only the server, because the URL may contain a token."""

from __future__ import annotations

import hashlib
import http.client
import json
import re
import ssl
import threading
from collections.abc import Mapping
from concurrent.futures import Future
from urllib.parse import SplitResult, urlsplit

from cluster.errors import InvalidInput, Unavailable
from cluster.secret import Secret
from cluster.tls_client import client_context
from installer.answer import BYTES_MAX

TIMEOUT_S = 60.0
NO_TOKEN = Secret()
_HEADERS = {"Content-Type": "application/json", "Accept": "application/toml, application/json;q=0.5"}


def checked_url(url: str) -> SplitResult:
    try:
        parts = urlsplit(url)
        if re.fullmatch("https://[!-~]+", url) and parts.hostname and parts.port != 0 and "@" not in parts.netloc:
            return parts
    except ValueError:
        pass
    raise InvalidInput("The answer file contains secrets, so its URL must have the form https://HOST[:PORT]/PATH.")


def checked_fingerprint(text: str) -> str:
    digits = text.replace(":", "").strip().lower()
    if text and not re.fullmatch("[0-9a-f]{64}", digits):
        raise InvalidInput("The certificate fingerprint must be SHA-256: 32 hexadecimal pairs.")
    return digits


def checked_token(token: Secret) -> str:
    if not re.fullmatch("[ -~]*", token.reveal()):
        raise InvalidInput("The answer server's token must consist of printable ASCII characters.")
    return token.reveal()


def fetch(
    url: str, fingerprint: str, system: Mapping[str, object], timeout_s: float = TIMEOUT_S, token: Secret = NO_TOKEN
) -> bytes:
    """Without a fingerprint, a public CA must have signed the certificate. Raises InvalidInput and Unavailable."""
    parts, pinned, result = checked_url(url), checked_fingerprint(fingerprint), Future[bytes]()
    headers = _HEADERS | ({"Authorization": f"Bearer {checked_token(token)}"} if token else {})

    def request() -> None:
        try:
            result.set_result(_post(parts, pinned, headers, json.dumps(system), timeout_s))
        except Exception as error:
            result.set_exception(error)

    threading.Thread(target=request, daemon=True).start()  # the socket's timeout limits only each single read
    try:
        return result.result(timeout_s)
    except ssl.SSLCertVerificationError as error:
        advice = "Check this host's clock, or give the certificate's fingerprint."
        raise InvalidInput(
            f"The certificate of {parts.netloc} is not trusted: {error.verify_message}. {advice}"
        ) from None
    except TimeoutError:
        reason = "the request timed out"
    except OSError as error:
        reason = error.strerror or "the connection was closed"
    except (http.client.HTTPException, UnicodeError):
        reason = "the response is invalid or incomplete"
    raise Unavailable(f"Cannot fetch the answer file from {parts.netloc}: {reason}.")


def _post(url: SplitResult, pinned: str, headers: dict[str, str], body: str, timeout_s: float) -> bytes:
    context = client_context(verify=not pinned)
    connection = http.client.HTTPSConnection(url.netloc, timeout=timeout_s, context=context)
    try:
        connection.connect()
        if pinned and hashlib.sha256(connection.sock.getpeercert(True) or b"").hexdigest() != pinned:
            raise InvalidInput(f"The certificate of {url.netloc} does not match the fingerprint.")
        target = (url.path or "/") + (f"?{url.query}" if url.query else "")
        connection.request("POST", target, body, headers)
        with connection.getresponse() as response:
            if response.status not in (200, 201):
                reason = f"{url.netloc} returned HTTP status {response.status} instead of an answer file."
                advice = " Check prepare-iso --answer-auth-token." if response.status in (401, 403) else ""
                raise Unavailable(reason + advice)
            data = response.read(BYTES_MAX + 1)
            if response.length and len(data) <= BYTES_MAX:  # a truncated file can still be valid TOML
                raise http.client.IncompleteRead(b"")
            return data
    finally:
        connection.close()
