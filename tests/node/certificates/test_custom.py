"""A certificate of one's own for the web port is served as soon as it is there, and never one that shuts the page."""

from __future__ import annotations

from collections.abc import AsyncIterator
from datetime import UTC, datetime
from pathlib import Path

import pytest
from cryptography.hazmat.primitives import serialization
from cryptography.hazmat.primitives.asymmetric import ec, ed25519, rsa

from cluster.control.host_requests import CustomCertificateRemove, CustomCertificateSet, NodeCertificates
from cluster.errors import Conflict, InvalidInput
from cluster.node.certificates import custom
from cluster.node.certificates.certificate_authority import fingerprint
from cluster.replica.operations import Remove, Write
from cluster.secret import Secret
from tests.node.alone import Alone, alone
from tests.node.certificates.pairs import CURVE, pair
from tests.waiting import until

PEM, KEY = custom.certificate_paths("alpha")


CERTIFICATE, CERTIFICATE_KEY = pair(CURVE)
OTHER, OTHER_KEY = pair(ec.generate_private_key(ec.SECP256R1()))


@pytest.mark.parametrize(
    "key", [CURVE, rsa.generate_private_key(65537, 2048), ed25519.Ed25519PrivateKey.generate()], ids=["ec", "rsa", "ed"]
)
def test_keys_of_every_usual_kind_are_taken(key: ec.EllipticCurvePrivateKey) -> None:
    custom.check(*pair(key), datetime.now(UTC))


@pytest.mark.parametrize(
    ("certificates", "key", "field", "says"),
    [
        (b"", CERTIFICATE_KEY, "certificates", "must be a PEM certificate"),
        (CERTIFICATE, b"nonsense", "key", "must be a PEM private key"),
        (CERTIFICATE, OTHER_KEY, "key", "does not match"),
        (OTHER + CERTIFICATE, CERTIFICATE_KEY, "key", "first certificate of the chain"),
        (*pair(CURVE, sealed=serialization.BestAvailableEncryption(b"hush")), "key", "encrypted"),
        (*pair(CURVE, days=-1), "certificates", "expired on"),
        (*pair(rsa.generate_private_key(65537, 1024)), "certificates", "key too small"),
    ],
)
def test_a_pair_that_cannot_be_served_is_refused_with_the_field(
    certificates: bytes, key: bytes, field: str, says: str
) -> None:
    with pytest.raises(InvalidInput) as refused:
        custom.check(certificates, key, datetime.now(UTC))
    assert list(refused.value.fields) == [field] and says in refused.value.fields[field]


@pytest.fixture
async def node(tmp_path: Path) -> AsyncIterator[Alone]:
    async with alone(tmp_path / "alpha") as started:
        await serves(started, started.daemon.local_store.tree.read("nodes/alpha/pve-ssl.pem") or b"")
        yield started


async def serves(node: Alone, certificate: bytes) -> None:
    await until(lambda: node.daemon.served.fingerprint == fingerprint(certificate))


async def test_files_copied_into_the_tree_are_served_and_damaged_ones_leave_the_page_as_it_was(node: Alone) -> None:
    own = node.daemon.local_store.tree.read("nodes/alpha/pve-ssl.pem") or b""
    await node.change(Write(PEM, CERTIFICATE))
    await serves(node, own)  # half of it
    await node.change(Write(KEY, CERTIFICATE_KEY))
    await serves(node, CERTIFICATE)
    for damaged in (b"", b"-----BEGIN CERTIFICATE-----\nAAAA\n-----END CERTIFICATE-----\n", OTHER):
        await node.change(Write(PEM, damaged))
        await serves(node, CERTIFICATE)
    await node.change(Remove(PEM), Remove(KEY))
    await serves(node, own)


async def test_a_pair_is_put_in_place_replaced_and_taken_away_by_request(node: Alone) -> None:
    own = node.daemon.local_store.tree.read("nodes/alpha/pve-ssl.pem") or b""
    text = f"Subject: alpha\r\n{CERTIFICATE.decode()}\n"
    with pytest.raises(InvalidInput, match="key"):
        await node.ask(CustomCertificateSet("alpha", text))
    row = await node.ask(CustomCertificateSet("alpha", text, Secret(CERTIFICATE_KEY.decode())))
    await serves(node, CERTIFICATE)
    assert (row["filename"], row["fingerprint"]) == ("pveproxy-ssl.pem", fingerprint(CERTIFICATE))
    assert row in await node.ask(NodeCertificates())
    with pytest.raises(Conflict, match="force"):
        await node.ask(CustomCertificateSet("alpha", OTHER.decode(), Secret(OTHER_KEY.decode())))
    with pytest.raises(InvalidInput):
        await node.ask(CustomCertificateSet("alpha", OTHER.decode(), force=True))  # its key is still the first one's
    renewed, _ = pair(CURVE, days=300)
    await node.ask(CustomCertificateSet("alpha", renewed.decode(), force=True))
    await serves(node, renewed)
    await node.ask(CustomCertificateRemove("alpha"))
    await node.ask(CustomCertificateRemove("alpha"))
    await serves(node, own)
