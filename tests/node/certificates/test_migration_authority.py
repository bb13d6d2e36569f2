"""The CA that only migration trusts."""

from datetime import UTC, datetime, timedelta

import msgspec
from cryptography import x509
from cryptography.x509.oid import ExtendedKeyUsageOID
from msgspec.structs import replace

from cluster.node.certificates.migration_authority import create, issue, read

NOW = datetime(2027, 1, 1, tzinfo=UTC)
FIRST = create((1, 2), "a", NOW)


def test_the_ca_is_outdated_by_other_members_another_key_or_a_year():
    assert FIRST.is_current((1, 2), "a", NOW + timedelta(days=365, seconds=-1))
    assert not FIRST.is_current((1, 2), "a", NOW + timedelta(days=365))
    assert not FIRST.is_current((1,), "a", NOW) and not FIRST.is_current((1, 2), "b", NOW)
    assert not replace(FIRST, created_s=None).is_current((1, 2), "a", NOW)


def test_the_three_last_cas_stay_known():
    chain = [FIRST]
    for epoch in "bcde":
        chain.append(create((1, 2), epoch, NOW, chain[-1]))
    stored = read(msgspec.json.encode(chain[-1]))
    assert [(each.epoch, each.previous) for each in stored.previous] == [("d", ()), ("c", ()), ("b", ())]
    assert [stored.find(each.fingerprint) is not None for each in chain] == [False, True, True, True, True]
    mismatched = replace(FIRST, key=stored.key)
    for damaged in (mismatched, replace(stored, previous=(mismatched,))):
        assert read(msgspec.json.encode(damaged)) is None


def test_a_certificate_serves_both_ends_with_any_clock_and_is_no_ca():
    pem = msgspec.structs.astuple(issue(FIRST, "alpha"))[1].encode()
    certificate = x509.load_pem_x509_certificate(pem)
    certificate.verify_directly_issued_by(x509.load_pem_x509_certificate(FIRST.certificate.encode()))
    values = {type(each.value): each.value for each in certificate.extensions}
    assert set(values[x509.ExtendedKeyUsage]) == {ExtendedKeyUsageOID.SERVER_AUTH, ExtendedKeyUsageOID.CLIENT_AUTH}
    assert not values[x509.BasicConstraints].ca and x509.KeyUsage not in values
    assert certificate.not_valid_before_utc.year <= 1970 and certificate.not_valid_after_utc.year > 2100
