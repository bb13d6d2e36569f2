"""The migration CA and its certificates, as functions from PEM to PEM.

The relays, which face the network, have their node's key, so nothing but migration may trust this CA. Its
certificates are valid at any time, so that transfers work with any clock: trust ends when the CA is replaced.
"""

from __future__ import annotations

import uuid
from datetime import UTC, datetime, timedelta

import msgspec
from cryptography import x509
from cryptography.hazmat.primitives import hashes
from cryptography.hazmat.primitives.asymmetric import ec
from cryptography.x509.oid import ExtendedKeyUsageOID, NameOID
from msgspec.structs import replace

from cluster.control.migration_tls import Credentials
from cluster.errors import Unavailable
from cluster.node.certificates import certificate_authority as pki

PATH = "priv/migration-ca.json"
COMMON_NAME = "Quire migration CA"
LIFETIME = timedelta(days=365)  # until the CA is replaced
END = datetime(2999, 1, 1, tzinfo=UTC)
PREVIOUS_MAX = 3


class Authority(msgspec.Struct, frozen=True):
    """`nodes` are the IDs of the members when it was created, and `epoch` identifies the corosync key at that time.

    `previous` has the CAs that it replaced, newest first, for the streams that were offered under them.
    `created_s` is missing in the CA of an earlier release, whose validity depends on the clock."""

    certificate: str
    key: str
    nodes: tuple[int, ...]
    epoch: str
    previous: tuple[Authority, ...] = ()
    created_s: int | None = None

    def __repr__(self) -> str:
        return "Authority(***)"

    @property
    def fingerprint(self) -> str:
        return pki.fingerprint(self.certificate.encode())

    def find(self, fingerprint: str) -> Authority | None:
        return next((each for each in (self, *self.previous) if each.fingerprint == fingerprint), None)

    def is_current(self, nodes: tuple[int, ...], epoch: str, now: datetime) -> bool:
        """A removed node knows the key. It can read the store until the corosync key has been rotated, so both the
        removal and the rotation outdate the CA."""
        is_recent = self.created_s is not None and now.timestamp() < self.created_s + LIFETIME.total_seconds()
        return (self.nodes, self.epoch) == (nodes, epoch) and is_recent


def read(data: bytes | None) -> Authority | None:
    """None if the file is missing or damaged."""
    try:
        authority = msgspec.json.decode(data or b"", type=Authority)
        pairs = [(each.certificate.encode(), each.key.encode()) for each in (authority, *authority.previous)]
        return authority if all(pki.belongs_together(*pair) for pair in pairs) else None
    except (msgspec.MsgspecError, ValueError, Unavailable):
        return None


def create(nodes: tuple[int, ...], epoch: str, now: datetime, replaces: Authority | None = None) -> Authority:
    key = ec.generate_private_key(ec.SECP256R1())
    name = x509.Name(
        [
            x509.NameAttribute(NameOID.COMMON_NAME, COMMON_NAME),
            x509.NameAttribute(NameOID.ORGANIZATIONAL_UNIT_NAME, str(uuid.uuid4())),
        ]
    )
    certificate = (
        pki.builder(name, name, key.public_key(), pki.EPOCH, END)
        .add_extension(x509.BasicConstraints(ca=True, path_length=0), critical=True)
        .add_extension(pki.key_usage(is_ca=True), critical=True)
        .add_extension(x509.SubjectKeyIdentifier.from_public_key(key.public_key()), critical=False)
        .sign(key, hashes.SHA256())
    )
    previous = (replace(replaces, previous=()), *replaces.previous)[:PREVIOUS_MAX] if replaces else ()
    pems = pki.to_pem(certificate).decode(), pki.key_to_pem(key).decode()
    return Authority(*pems, nodes, epoch, previous, int(now.timestamp()))


def issue(authority: Authority, name: str) -> Credentials:
    """The certificate has no key usage extension, and is valid for a server and for a client."""
    issuer, issuer_key = pki.load(authority.certificate.encode()), pki.load_key(authority.key.encode())
    key = ec.generate_private_key(ec.SECP256R1())
    subject = x509.Name([x509.NameAttribute(NameOID.COMMON_NAME, name[:64])])
    purposes = x509.ExtendedKeyUsage([ExtendedKeyUsageOID.SERVER_AUTH, ExtendedKeyUsageOID.CLIENT_AUTH])
    certificate = (
        pki.builder(subject, issuer.subject, key.public_key(), issuer.not_valid_before_utc, issuer.not_valid_after_utc)
        .add_extension(x509.BasicConstraints(ca=False, path_length=None), critical=True)
        .add_extension(purposes, critical=False)
        .add_extension(x509.SubjectAlternativeName([x509.DNSName(name)]), critical=False)
        .add_extension(x509.AuthorityKeyIdentifier.from_issuer_public_key(issuer_key.public_key()), critical=False)
        .sign(issuer_key, hashes.SHA256())
    )
    return Credentials(authority.certificate, pki.to_pem(certificate).decode(), pki.key_to_pem(key).decode())
