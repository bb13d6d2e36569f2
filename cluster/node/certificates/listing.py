"""A node's certificates as the API lists them."""

from __future__ import annotations

import contextlib

from cryptography import x509
from cryptography.hazmat.primitives.asymmetric import ec, rsa

from cluster.control.host_requests import Certificate
from cluster.node.certificates.certificate_authority import fingerprint
from cluster.replica.tree import Tree


def list_certificates(tree: Tree, node: str) -> list[Certificate]:
    """Skips damaged files."""
    rows = []
    for path in ("pve-root-ca.pem", f"nodes/{node}/pve-ssl.pem", f"nodes/{node}/pveproxy-ssl.pem"):
        if (pem := tree.read(path)) is not None:
            with contextlib.suppress(ValueError):
                rows.append(certificate_row(path, pem))
    return rows


def certificate_row(path: str, pem: bytes) -> Certificate:
    """Raises ValueError."""
    certificate = x509.load_pem_x509_certificate(pem)
    kind, bits = _key(certificate)
    return {
        "filename": path.rpartition("/")[2],
        "subject": certificate.subject.rfc4514_string(),
        "issuer": certificate.issuer.rfc4514_string(),
        "fingerprint": fingerprint(pem),
        "notbefore": int(certificate.not_valid_before_utc.timestamp()),
        "notafter": int(certificate.not_valid_after_utc.timestamp()),
        "san": _names(certificate),
        "public-key-type": kind,
        "public-key-bits": bits,
        "pem": pem.decode("ascii", "replace"),
    }


def _key(certificate: x509.Certificate) -> tuple[str, int]:
    key = certificate.public_key()
    if isinstance(key, rsa.RSAPublicKey):
        return "rsaEncryption", key.key_size
    if isinstance(key, ec.EllipticCurvePublicKey):
        return "id-ecPublicKey", key.key_size
    return type(key).__name__, 0


def _names(certificate: x509.Certificate) -> list[str]:
    try:
        extension = certificate.extensions.get_extension_for_class(x509.SubjectAlternativeName)
    except x509.ExtensionNotFound:
        return []
    return [str(name.value) for name in extension.value]
