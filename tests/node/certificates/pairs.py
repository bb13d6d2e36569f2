"""Certificates with their keys."""

from datetime import UTC, datetime, timedelta

from cryptography import x509
from cryptography.hazmat.primitives import hashes, serialization
from cryptography.hazmat.primitives.asymmetric import ec, ed25519, rsa

PLAIN = serialization.NoEncryption()


def pair(key: ec.EllipticCurvePrivateKey | rsa.RSAPrivateKey | ed25519.Ed25519PrivateKey, days: int = 90,
         sealed: serialization.KeySerializationEncryption = PLAIN) -> tuple[bytes, bytes]:  # fmt: skip
    """As a certificate authority of the office would give it."""
    name, now = x509.Name([x509.NameAttribute(x509.NameOID.COMMON_NAME, "alpha.example")]), datetime.now(UTC)
    made = x509.CertificateBuilder(
        name, name, key.public_key(), x509.random_serial_number(), now - timedelta(200), now + timedelta(days)
    ).sign(key, None if isinstance(key, ed25519.Ed25519PrivateKey) else hashes.SHA256())
    own = key.private_bytes(serialization.Encoding.PEM, serialization.PrivateFormat.PKCS8, sealed)
    return made.public_bytes(serialization.Encoding.PEM), own


CURVE = ec.generate_private_key(ec.SECP256R1())
