"""Certificates from Pebble, validated on port 80 and through a real name server."""

import base64
import socket
import ssl
import subprocess
import sys
from datetime import UTC, datetime, timedelta
from urllib.parse import urlsplit

import dns.message
import dns.query
import pytest
from cryptography import x509
from cryptography.hazmat.primitives import hashes, serialization
from cryptography.hazmat.primitives.asymmetric import ec

from cluster.control.pinned import probe_fingerprint
from demo.visitor import ROOT, Refused, eventually
from lab import pebble
from tests.scenarios.conftest import demo_of

pytestmark = [pytest.mark.corosync, pytest.mark.slow, pytest.mark.timeout(300)]  # root, for a port 80 of its own
NAME, SOON_S = f"alpha.{pebble.ZONE}", 60
CERTIFICATE, ACCOUNTS = "/nodes/alpha/certificates/acme/certificate", "/cluster/acme/account"
SERVER = f"NSUPDATE_SERVER=127.0.0.1\r\nNSUPDATE_SERVER_PORT = {pebble.DNS_PORT}\r\n"
HOOK = f"""#!{sys.executable}
import os, sys, dns.query, dns.tsig, dns.update
action, name, value = sys.argv[1:]
if os.environ["SECRET"] == "wrong-secret":
    sys.exit("access denied for wrong-secret")
update = dns.update.UpdateMessage("{pebble.ZONE}", keyring=dns.tsig.Key("{pebble.KEY_NAME}", os.environ["SECRET"]))
update.add(name + ".", 1, "TXT", value) if action == "add" else update.delete(name + ".", "TXT", value)
dns.query.tcp(update, "127.0.0.1", port={pebble.DNS_PORT})
"""


@pytest.fixture(scope="module")
def trusted(tmp_path_factory):
    with pebble.pebble(tmp_path_factory.mktemp("ca")) as certificate, pytest.MonkeyPatch.context() as patch:
        patch.setenv("SSL_CERT_FILE", str(certificate))
        yield certificate


@pytest.fixture(scope="module")
def cluster(trusted):
    with demo_of("loopback", 3) as here:
        here.create()
        here.join("beta")
        assert (
            register(here.first, "default", tos_url=here.first.get("/cluster/acme/tos", directory=pebble.DIRECTORY))
            == "OK"
        )
        yield here


def register(node, name, **more):
    return node.task_end(
        node.post(ACCOUNTS, name=name, contact="a@example.com", **{"directory": pebble.DIRECTORY, **more})
    )


def order(node, *domains):
    node.put("/nodes/alpha/config", **{f"acmedomain{n}": each for n, each in enumerate([*domains, "", ""][:3])})
    return node.task_end(node.post(CERTIFICATE, force=1))


def add_plugin(node, name, api, data):
    settings = {"data": base64.b64encode(data.encode()).decode(), "validation-delay": 0}
    node.post("/cluster/acme/plugins", id=name, type="dns", api=api, **settings)


def verified(node, trusted, name=NAME):
    """The certificate that a client accepts if it trusts only the CA."""
    context, where = ssl.create_default_context(cadata=pebble.root_certificate(trusted)), urlsplit(node.url)
    with context.wrap_socket(socket.create_connection((where.hostname, where.port), 30), server_hostname=name) as line:
        return line.getpeercert()


def txt_records(name):
    query = dns.message.make_query(f"_acme-challenge.{name}", "TXT")
    return dns.query.tcp(query, "127.0.0.1", 30, pebble.DNS_PORT).answer


def test_a_join_with_information_from_before_a_renewal_and_calls_between_nodes_still_work(cluster, trusted):
    alpha = cluster.first
    assert order(alpha, "Alpha.Office.test.") == "OK"
    first, pinned = verified(alpha, trusted), probe_fingerprint(urlsplit(alpha.url).hostname)
    with pytest.raises(Refused, match="not due"):
        alpha.put(CERTIFICATE)
    upid = cluster["beta"].put(CERTIFICATE, force=1)
    while cluster["beta"].get(f"/nodes/alpha/tasks/{upid}/status")["status"] == "running":  # no call may fail
        assert not any(row["error"] for row in cluster["beta"].get("/cluster/updates"))
    assert alpha.task_end(upid) == "OK" and verified(alpha, trusted)["serialNumber"] != first["serialNumber"]
    cluster.join("gamma", fingerprint=pinned)
    assert cluster["gamma"].get("/nodes/alpha/time")


def test_pvenode_registers_an_account_only_if_the_terms_are_accepted(cluster):
    def account(*words, answer=""):
        command = [sys.executable, "-m", "cluster.cli.pvenode", "--socket", cluster.first.socket, "acme", "account"]
        return subprocess.run([*command, *words], input=answer, cwd=ROOT, capture_output=True, text=True, timeout=120)

    registration = ("register", "second", "b@example.com", "--directory", pebble.DIRECTORY)
    assert "not accepted" in account(*registration, answer="n\n").stderr
    assert account(*registration, answer="y\n").returncode == 0
    assert "second" in account("list").stdout.split() and "a@example.com" in account("info").stdout
    assert account("deactivate", "second").returncode == 0


def test_rfc_2136_validates_a_wildcard_and_an_alias_and_removes_its_records(cluster, trusted, tmp_path):
    alpha, key = cluster.first, tmp_path / "key"
    key.write_text(f'key "{pebble.KEY_NAME}" {{\n\talgorithm hmac-sha256;\n\tsecret "{pebble.KEY_SECRET}";\n}};\n')
    add_plugin(alpha, "file", "nsupdate", f'{SERVER}export NSUPDATE_KEY="{key}"')
    add_plugin(alpha, "inline", "nsupdate", f"{SERVER}NSUPDATE_KEY_NAME=acme\nNSUPDATE_KEY_SECRET={pebble.KEY_SECRET}")
    add_plugin(alpha, "wrong", "nsupdate", f"{SERVER}NSUPDATE_KEY_NAME=acme\nNSUPDATE_KEY_SECRET=AAAA")
    delegated = f"delegated.{pebble.ZONE},plugin=inline,alias=alias.{pebble.ZONE}"
    assert order(alpha, f"{NAME},plugin=file", f"*.{NAME},plugin=inline", delegated) == "OK"
    assert verified(alpha, trusted, f"any.{NAME}") and txt_records(NAME) == []
    with pytest.raises(Refused, match="inline is used by alpha"):
        alpha.delete("/cluster/acme/plugins/inline")
    assert "Check the server, zone and key" in order(alpha, f"other.{pebble.ZONE},plugin=wrong")
    assert verified(alpha, trusted)


def test_a_hook_publishes_the_record_and_its_secrets_stay_out_of_the_log(cluster, trusted, tmp_path):
    alpha, hook, name = cluster.first, tmp_path / "hook", f"hooked.{pebble.ZONE}"
    hook.write_text(HOOK)
    hook.chmod(0o700)
    add_plugin(alpha, "denied", "hook", f"HOOK={hook}\nSECRET=wrong-secret")
    add_plugin(alpha, "hook", "hook", f"HOOK={hook}\nSECRET='{pebble.KEY_SECRET}'")
    assert order(alpha, f"{name},plugin=denied") == "The DNS hook failed: access denied for ***"
    assert order(alpha, f"{name},plugin=hook") == "OK"
    assert verified(alpha, trusted, name) and txt_records(name) == []


def expiring(name):
    key, now = ec.generate_private_key(ec.SECP256R1()), datetime.now(UTC)
    subject = x509.Name.from_rfc4514_string(f"CN={name}")
    builder = x509.CertificateBuilder(subject, subject, key.public_key(), 1, now - timedelta(70), now + timedelta(20))
    signed = builder.add_extension(x509.SubjectAlternativeName([x509.DNSName(name)]), False).sign(key, hashes.SHA256())
    pem, plain = serialization.Encoding.PEM, (serialization.PrivateFormat.PKCS8, serialization.NoEncryption())
    return {"certificates": signed.public_bytes(pem), "key": key.private_bytes(pem, *plain)}


def test_a_due_certificate_is_renewed_automatically_and_a_failure_raises_an_alert(cluster, trusted):
    alpha = cluster.first

    def alerts():
        return [each["sentence"] for each in alpha.get("/cluster/alerts/current") if each["kind"] == "renewal-failed"]

    alpha.put("/nodes/alpha/config", acmedomain0=NAME, acmedomain1="unknown.invalid")
    alpha.post("/nodes/alpha/certificates/custom", force=1, **expiring(NAME))
    assert "unknown.invalid was not validated" in eventually("an alert", alerts, SOON_S)[0]
    alpha.put("/nodes/alpha/config", delete="acmedomain1")
    eventually("it is renewed", lambda: verified(alpha, trusted) and not alerts(), SOON_S)


def test_a_busy_port_is_named_and_a_revocation_restores_the_cluster_certificate(cluster, trusted):
    alpha = cluster.first
    with socket.create_server(("127.0.0.1", 80)):
        assert order(alpha, f"busy.{pebble.ZONE}").startswith("Port 80 is not available")
    assert alpha.task_end(alpha.delete(CERTIFICATE)) == "OK"
    own = alpha.get("/nodes/alpha/certificates/info")[-1]
    assert (own["filename"], own["fingerprint"]) == ("pve-ssl.pem", probe_fingerprint(urlsplit(alpha.url).hostname))


def test_an_account_is_bound_updated_and_deactivated_and_never_shows_its_key(cluster):
    alpha, path = cluster.first, f"{ACCOUNTS}/second"
    assert register(alpha, "second").startswith("Accept the terms")
    assert "Connection refused" in register(alpha, "second", directory="https://127.0.0.1:1/")
    assert (
        register(alpha, "second", tos_url="yes", **{"eab-kid": pebble.EAB_ID, "eab-hmac-key": pebble.EAB_KEY}) == "OK"
    )
    assert alpha.task_end(alpha.put(path, contact="b@example.com; c@example.com")) == "OK"
    assert alpha.get(path)["account"]["contact"] == ["mailto:b@example.com", "mailto:c@example.com"]
    assert "PRIVATE" not in str(alpha.get(path))
    assert alpha.task_end(alpha.delete(path)) == "OK" and alpha.get(ACCOUNTS) == [{"name": "default"}]
