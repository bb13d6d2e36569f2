"""The client for the setup program on the witness (`cluster/witness/agent.py`), pinned to its certificate."""

from __future__ import annotations

import asyncio
import base64
import binascii
import json
from dataclasses import dataclass, field
from typing import Any

from cryptography import x509
from cryptography.hazmat.primitives import hashes, serialization
from cryptography.hazmat.primitives.asymmetric import rsa
from cryptography.hazmat.primitives.serialization import pkcs12

from cluster.control.pinned import Exchange, place
from cluster.errors import PeerError, PeerRefused

ENROL_S, SHORT_S, CONNECT_S = 80.0, 10.0, 5.0
KEY_BITS = 3072
NICKNAME = b"Cluster Cert"  # the name that corosync-qdevice looks for
SENTENCE_LENGTH_MAX = 400


@dataclass(frozen=True, slots=True)
class Agent:
    address: str
    port: int
    fingerprint: str
    token: str = field(repr=False)


async def enrol(agent: Agent, cluster: str) -> tuple[bytes, bytes]:
    """Generates a key, and returns the witness's CA certificate and the signed bundle. Raises PeerError."""
    key, request = await asyncio.to_thread(_key_and_request, cluster)
    response = await _post(
        agent, "/enrol", {"cluster": cluster, "request": base64.b64encode(request).decode()}, ENROL_S
    )
    try:
        ca = base64.b64decode(response["ca"], validate=True)
        certificate = x509.load_der_x509_certificate(base64.b64decode(response["certificate"], validate=True))
        x509.load_pem_x509_certificate(ca[ca.index(b"-----BEGIN") :])
    except (KeyError, TypeError, ValueError, binascii.Error):
        raise PeerError(f"{place(agent.address, agent.port)} returned an invalid certificate.") from None
    if certificate.public_key() != key.public_key():
        raise PeerError(f"{place(agent.address, agent.port)} signed a different key than the requested one.")
    return ca, pkcs12.serialize_key_and_certificates(NICKNAME, key, certificate, None, serialization.NoEncryption())


async def withdraw(agent: Agent) -> None:
    """Releases the token after a rollback."""
    await _post(agent, "/withdraw", {}, SHORT_S)


async def done(agent: Agent) -> None:
    await _post(agent, "/done", {}, SHORT_S)


def _key_and_request(cluster: str) -> tuple[rsa.RSAPrivateKey, bytes]:
    key = rsa.generate_private_key(public_exponent=65537, key_size=KEY_BITS)
    name = x509.Name([x509.NameAttribute(x509.NameOID.COMMON_NAME, cluster)])
    request = x509.CertificateSigningRequestBuilder().subject_name(name).sign(key, hashes.SHA256())
    return key, request.public_bytes(serialization.Encoding.DER)


async def _post(agent: Agent, path: str, params: dict[str, str], deadline_s: float) -> dict[str, Any]:
    exchange = Exchange(agent.address, agent.port, agent.fingerprint, deadline_s=deadline_s, connect_s=CONNECT_S)
    body = json.dumps({**params, "token": agent.token}).encode()
    try:
        answer = await asyncio.to_thread(exchange.run, "POST", path, {"Content-Type": "application/json"}, body)
    except asyncio.CancelledError:
        exchange.abort()
        raise
    where = place(agent.address, agent.port)
    try:
        envelope = json.loads(answer.body)
    except (ValueError, RecursionError):
        envelope = None
    if not isinstance(envelope, dict):
        raise PeerError(f"{where} is not the program of a witness.")
    if answer.status != 200 or not isinstance(envelope.get("data"), dict):
        reason = "".join(char if char.isprintable() else " " for char in str(envelope.get("message", "")))
        raise PeerRefused(f"The witness refused: {reason[:SENTENCE_LENGTH_MAX] or answer.status}")
    return dict(envelope["data"])
