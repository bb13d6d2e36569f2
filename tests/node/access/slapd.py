"""OpenLDAP's slapd on loopback, with a few users and groups."""

from __future__ import annotations

import datetime
import ipaddress
import shutil
import socket
import subprocess
import time
from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import dataclass
from pathlib import Path

import pytest
from cryptography import x509
from cryptography.hazmat.primitives import hashes, serialization
from cryptography.hazmat.primitives.asymmetric import ec
from cryptography.x509.oid import NameOID

from tests.places import own_port

SLAPD, SLAPADD = shutil.which("slapd", path="/usr/sbin"), shutil.which("slapadd", path="/usr/sbin")
MARKS = [pytest.mark.slow, pytest.mark.skipif(SLAPD is None or SLAPADD is None, reason="slapd is not installed")]

ADDRESS, BASE, ROOT = "127.0.0.1", "dc=office,dc=test", "root@pam"
STARTS_S, STOPS_S = 10.0, 10.0
CONFIG = """\
include /etc/ldap/schema/core.schema
include /etc/ldap/schema/cosine.schema
include /etc/ldap/schema/inetorgperson.schema
modulepath /usr/lib/ldap
moduleload back_mdb
TLSCertificateFile {folder}/cert.pem
TLSCertificateKeyFile {folder}/key.pem
pidfile {folder}/slapd.pid
referral ldap://127.0.0.1:{referred}
database config
rootpw "reading"
database mdb
suffix "{base}"
rootdn "cn=reader,{base}"
rootpw "reading"
directory {folder}/data
access to attrs=userPassword by anonymous auth by * none
access to * by anonymous auth by users read
{more}"""
GROUP = """
dn: cn=staff,{base}
objectClass: groupOfNames
cn: staff
member: UID=alice,{base}
member: uid=gone,{base}
"""
# Valid names that are not in the form of RFC 4514, or that ldap3 cannot parse.
SPELLINGS = """
dn: ou=R=D,{base}
objectClass: organizationalUnit
ou: R=D

dn: cn=spelled,ou=R=D,{base}
objectClass: groupOfNames
objectClass: extensibleObject
cn: spelled
member: uid = alice, dc=office; dc=test
uniqueMember: uid="bob",{base}#'01'B
"""
ELSEWHERE = "127.0.0.3"  # of another server, at the same port
PERSON = """
dn: {dn},{base}
objectClass: inetOrgPerson
cn: {name}
sn: {name}
uid: {name}
employeeType: {kind}
userPassword: {password}
"""


@dataclass(frozen=True)
class Server:
    plain: int
    tls: int
    folder: Path
    referred: socket.socket  # where it sends those who ask for what it has not

    def settings(self, **more: str) -> dict[str, str]:
        return {
            "server1": ADDRESS, "port": str(self.plain), "mode": "ldap", "base_dn": BASE, "user_attr": "uid",
            "bind_dn": f"cn=reader,{BASE}", **more,
        }  # fmt: skip


@pytest.fixture(scope="module")
def server(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Server]:
    with socket.create_server((ADDRESS, 0)) as referred:
        made = Server(own_port(), own_port(), tmp_path_factory.mktemp("slapd"), referred)
        with running(made, made.folder, ADDRESS, ""):
            yield made


@contextmanager
def running(server: Server, folder: Path, address: str, more: str) -> Iterator[None]:
    """The same people in each."""
    (folder / "data").mkdir()
    write_certificates(folder)
    referred = server.referred.getsockname()[1]
    (folder / "slapd.conf").write_text(CONFIG.format(folder=folder, base=BASE, referred=referred, more=more))
    people = [("uid=alice", "alice", "staff", "correct horse"), ("uid=bob", "bob", "guest", "battery staple")]
    twins = [(f"cn=twin{number}", "twin", "staff", "same") for number in (1, 2)]
    ldif = f"dn: {BASE}\nobjectClass: dcObject\nobjectClass: organization\no: Office\ndc: office\n" + "".join(
        PERSON.format(dn=dn, base=BASE, name=name, kind=kind, password=password)
        for dn, name, kind, password in (*people, *twins)
    )
    ldif += GROUP.format(base=BASE) + SPELLINGS.format(base=BASE)
    assert SLAPD and SLAPADD
    config = ["-f", str(folder / "slapd.conf")]
    subprocess.run([SLAPADD, *config], input=ldif, text=True, check=True, capture_output=True, timeout=30)
    where = f"ldap://{address}:{server.plain} ldaps://{address}:{server.tls}"
    process = subprocess.Popen([SLAPD, "-d", "0", "-h", where, *config], stderr=subprocess.DEVNULL)
    try:
        await_port(address, server.plain)
        yield
    finally:
        process.terminate()
        process.wait(STOPS_S)


def write_certificates(folder: Path) -> None:
    """The server's, for its address, by an authority of its own; and another authority, which knows nothing of it."""
    authority, other, server = (ec.generate_private_key(ec.SECP256R1()) for _ in range(3))
    (folder / "ca.pem").write_bytes(pem(certificate("ca", authority, "ca", authority)))
    (folder / "other.pem").write_bytes(pem(certificate("other", other, "other", other)))
    (folder / "cert.pem").write_bytes(pem(certificate("directory", server, "ca", authority)))
    form = serialization.PrivateFormat.PKCS8
    (folder / "key.pem").write_bytes(
        server.private_bytes(serialization.Encoding.PEM, form, serialization.NoEncryption())
    )


def certificate(
    name: str, key: ec.EllipticCurvePrivateKey, by: str, by_key: ec.EllipticCurvePrivateKey
) -> x509.Certificate:
    subject, issuer = (x509.Name([x509.NameAttribute(NameOID.COMMON_NAME, one)]) for one in (name, by))
    now = datetime.datetime.now(datetime.UTC)
    names = x509.SubjectAlternativeName([x509.IPAddress(ipaddress.ip_address(ADDRESS))])
    builder = x509.CertificateBuilder().subject_name(subject).issuer_name(issuer).public_key(key.public_key())
    builder = builder.serial_number(x509.random_serial_number()).not_valid_before(now - datetime.timedelta(days=1))
    builder = builder.not_valid_after(now + datetime.timedelta(days=30)).add_extension(names, False)
    builder = builder.add_extension(x509.BasicConstraints(name == by, None), True)
    return builder.sign(by_key, hashes.SHA256())


def pem(made: x509.Certificate) -> bytes:
    return made.public_bytes(serialization.Encoding.PEM)


def await_port(address: str, port: int) -> None:
    deadline = time.monotonic() + STARTS_S
    while True:
        try:
            socket.create_connection((address, port), 1).close()
            return
        except OSError:
            assert time.monotonic() < deadline, "slapd does not listen"
            time.sleep(0.02)
