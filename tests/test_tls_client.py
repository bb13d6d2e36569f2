"""Every kind of outgoing connection reaches the same verdict on the certificates that administrators have."""

import asyncio
import contextlib
import http.server
import json
import shutil
import ssl
import subprocess
import threading
from dataclasses import dataclass, replace
from pathlib import Path
from unittest.mock import Mock
from urllib.request import Request

import ldap3
import pytest
from aiosmtpd.controller import Controller
from aiosmtpd.smtp import AuthResult
from channels_redis.utils import create_pool
from redis.asyncio import Redis
from redis.exceptions import ConnectionError as RedisConnectionError

from cluster.acme.authority import Authority
from cluster.errors import QuireError, Unavailable
from cluster.metric_servers.config import Server
from cluster.node.access import ldap, openid
from cluster.node.alerts.delivery import deliver
from cluster.node.metric_servers.client import Client
from cluster.node.outgoing.web_file import WebFiles
from cluster.node.storage.registries import Registries
from cluster.secret import Secret
from datacenter.settings import channel_layers
from installer import download
from tests.node.alerts.receivers import Mailbox, section
from tests.places import own_port
from tests.waiting import until

HOST = "127.0.0.1"
VALUES = {"title": "Alert", "text": "Disk full", "word": "raised"}
ADDRESS, IS_CA = f"subjectAltName=IP:{HOST}", "basicConstraints=critical,CA:TRUE"
UNKNOWN_CA = "update-ca-certificates"
# The chain that the server sends, the certificate that the host trusts, and a part of the error.
CASES = {
    "a CA without key usage": ("server", "root", ""),
    "a complete chain": ("deep intermediate", "root", ""),
    "a trusted intermediate": ("deep", "intermediate", ""),
    "a trusted self-signed certificate": ("self-signed", "self-signed", ""),
    "a self-signed certificate": ("self-signed", "root", UNKNOWN_CA),
    "an unknown CA": ("server root", "self-signed", UNKNOWN_CA),
    "a missing intermediate": ("deep", "root", "intermediate certificates"),
    "a sibling of the trusted intermediate": ("server root", "intermediate", UNKNOWN_CA),
    "an expired certificate": ("expired", "root", "Renew"),
    "another name": ("elsewhere", "root", "Use a name"),
    "an issuer that is not a CA": ("forged not-a-ca", "root", "Replace"),
    "a trusted issuer that is not a CA": ("forged", "not-a-ca", "Replace"),
}


@pytest.fixture(scope="module")
def folder(tmp_path_factory):
    folder = tmp_path_factory.mktemp("certificates")

    def openssl(arguments):
        subprocess.run(["openssl", *arguments.split()], cwd=folder, check=True, capture_output=True, timeout=60)

    def request(name, options):
        key = f"-newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -keyout {name}.key"
        openssl(f"req {key} -subj /CN={name} -out {name}.pem {options}")

    def issue(name, issuer, extension, days=2):
        request(name, f"-addext {extension}")
        signer = f"-CA {issuer}.pem -CAkey {issuer}.key -days {days}"
        openssl(f"x509 -req -in {name}.pem -copy_extensions copy {signer} -out {name}.pem")

    request("root", "-x509")
    request("self-signed", f"-x509 -addext {ADDRESS}")
    issue("server", "root", ADDRESS)
    issue("intermediate", "root", IS_CA)
    issue("deep", "intermediate", ADDRESS)
    issue("expired", "root", ADDRESS, days=0)
    issue("elsewhere", "root", "subjectAltName=DNS:elsewhere.test")
    issue("not-a-ca", "root", "basicConstraints=CA:FALSE")
    issue("forged", "not-a-ca", ADDRESS)
    return folder


@dataclass
class Case:
    context: ssl.SSLContext
    fix: str

    def check(self, error):
        if self.fix:
            assert f"The certificate of {HOST} is not trusted" in error and self.fix in error
        else:
            assert error == ""


def prepared(name: str, folder: Path, monkeypatch) -> Case:
    chain, trusted, fix = CASES[name]
    (folder / "chain").write_text("".join((folder / f"{each}.pem").read_text() for each in chain.split()))
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    context.load_cert_chain(folder / "chain", folder / f"{chain.split()[0]}.key")
    monkeypatch.setenv("SSL_CERT_FILE", str(folder / f"{trusted}.pem"))
    return Case(context, fix)


@pytest.fixture(params=CASES)
def case(request, folder, monkeypatch):
    return prepared(request.param, folder, monkeypatch)


class Handler(http.server.BaseHTTPRequestHandler):
    def do_GET(self):
        self.rfile.read(int(self.headers.get("Content-Length", 0)))
        body = json.dumps({"meta": {}}).encode()
        self.send_response_only(302 if self.path == "/moved" else 200)
        self.send_header("Location", f"https://localhost:{self.server.server_port}/")
        self.send_header("Content-Length", str(len(body)))
        self.end_headers()
        self.wfile.write(body)

    do_HEAD = do_POST = do_GET  # noqa: N815 - http.server's name


@contextlib.contextmanager
def web_server(context):
    with http.server.HTTPServer((HOST, 0), Handler) as server:
        server.socket = context.wrap_socket(server.socket, server_side=True)
        thread = threading.Thread(target=server.serve_forever, args=(0.01,))
        thread.start()
        try:
            yield server.server_port
        finally:
            server.shutdown()
            thread.join()


@contextlib.contextmanager
def mail_server(**options):
    mailbox = Mailbox()
    controller = Controller(mailbox, hostname=HOST, port=own_port(), server_hostname="mail.test", **options)
    controller.start()
    mailbox.port = str(controller.port)
    try:
        yield mailbox
    finally:
        controller.stop()


def mail(mailbox, mode, password="", **more):
    given = {"server": HOST, "port": mailbox.port, "mode": mode, "from": "quire@a.test", "to": "ops@a.test"}
    return deliver(section("smtp", **given, **more), password, VALUES)


def notify(port):
    delivery = deliver(section("ntfy", url=f"https://{HOST}:{port}/topic"), "", VALUES)
    if not delivery.arrived:
        raise Unavailable(delivery.answer)


def query_download(port):
    WebFiles(local=True).look(f"https://{HOST}:{port}/a.iso")


def discover_provider(port):
    openid._fetch(Request(f"https://{HOST}:{port}/"))


def check_metric_server(port):
    server = Server("m", "influxdb", HOST, port, "https", 1500, 30, "", "o", "b", "", 1000, True, Secret(""))
    asyncio.run(Client(server).check())


def read_acme_directory(port):
    Authority({"directory": f"https://{HOST}:{port}/directory"}, print, print)


def error_of(connect, port):
    try:
        connect(port)
    except QuireError as error:
        return error.message
    return ""


@pytest.mark.parametrize(
    "connect", [notify, query_download, discover_provider, check_metric_server, read_acme_directory]
)
def test_https(case, connect):
    with web_server(case.context) as port:
        case.check(error_of(connect, port))


def test_the_installer(case):
    with web_server(case.context) as port:
        error = error_of(lambda port: download.fetch(f"https://{HOST}:{port}/", "", {}), port)
    assert "is not trusted" in error if case.fix else error == ""


def test_ldap(case):
    """Only the handshake. `test_ldap_server.py` signs in to a directory server."""
    with web_server(case.context) as port:
        (server,) = ldap.servers({"server1": HOST, "port": str(port), "mode": "ldaps"}, None)
        connection = ldap3.Connection(server)
        with contextlib.suppress(ldap3.core.exceptions.LDAPSocketOpenError):
            connection.open(read_server_info=False)
        assert connection.closed == bool(case.fix)
        connection.strategy.close()
    replace(case, fix=case.fix.replace(UNKNOWN_CA, "capath")).check(ldap.tls_problem(server))


def test_a_download_names_the_server_to_which_it_was_redirected(folder, monkeypatch):
    context = prepared("a CA without key usage", folder, monkeypatch).context
    with web_server(context) as port, pytest.raises(Unavailable, match="The certificate of localhost is not trusted"):
        WebFiles(local=True).look(f"https://{HOST}:{port}/moved")


@pytest.mark.slow
@pytest.mark.skipif(not shutil.which("skopeo"), reason="needs skopeo")
@pytest.mark.parametrize("name", ["a trusted intermediate", "an unknown CA", "an expired certificate", "another name"])
async def test_a_registry(folder, monkeypatch, tmp_path, name):
    case = prepared(name, folder, monkeypatch)
    registries = Registries(Mock(place=lambda: tmp_path / "image.tar"), Mock(), Mock(environment=dict))
    with web_server(case.context) as port, pytest.raises(QuireError) as failed:  # it has no images
        await registries.pull(Mock(), "local", f"{HOST}:{port}/nginx", "nginx.tar")
    is_rejected = f"The certificate of {HOST}:{port} is not trusted" in failed.value.message
    assert is_rejected == bool(case.fix) and case.fix in failed.value.message


@pytest.mark.redis
@pytest.mark.parametrize("name", ["a CA without key usage", "a trusted intermediate", "an unknown CA", "another name"])
async def test_redis(folder, monkeypatch, tmp_path, name):
    case, port, socket = prepared(name, folder, monkeypatch), own_port(), tmp_path / "redis.sock"
    key = folder / f"{CASES[name][0].split()[0]}.key"
    options = f"--port 0 --bind {HOST} --tls-port {port} --tls-auth-clients no --unixsocket {socket}"
    command = ["redis-server", *options.split(), "--tls-cert-file", folder / "chain", "--tls-key-file", key]
    (server,) = channel_layers(f"rediss://{HOST}:{port}")["default"]["CONFIG"]["hosts"]
    rejected = pytest.raises(RedisConnectionError, match="certificate verify failed")
    process = await asyncio.create_subprocess_exec(*command, cwd=tmp_path, stdout=subprocess.DEVNULL)
    try:
        await until(socket.exists)
        async with Redis.from_pool(create_pool(server)) as client:
            with rejected if case.fix else contextlib.nullcontext():
                assert await client.ping()
    finally:
        process.kill()
        await process.wait()


@pytest.mark.parametrize(("mode", "option"), [("tls", "ssl_context"), ("starttls", "tls_context")])
def test_mail(case, mode, option):
    with mail_server(**{option: case.context}) as mailbox:
        delivery = mail(mailbox, mode)
    case.check("" if delivery.arrived else delivery.answer)
    assert len(mailbox.mails) == (0 if case.fix else 1)


@pytest.mark.parametrize("excluded", ["LOGIN", "PLAIN"])
@pytest.mark.parametrize(("user", "password"), [("ops", "Paßwort§1"), ("jörg", "secret"), ("ops", "secret")])
def test_mail_credentials_are_sent_in_utf_8(folder, monkeypatch, excluded, user, password):
    def authenticate(_server, _session, _envelope, _mechanism, given):
        return AuthResult(success=(given.login, given.password) == (user.encode(), password.encode()), handled=False)

    context = prepared("a CA without key usage", folder, monkeypatch).context
    with mail_server(tls_context=context, authenticator=authenticate, auth_exclude_mechanism=[excluded]) as mailbox:
        assert mail(mailbox, "starttls", password, username=user).arrived
        refused = mail(mailbox, "starttls", "fälsch", username=user)
    assert len(mailbox.mails) == 1
    assert "535" in refused.answer and "ä" not in refused.answer and "xe4" not in refused.answer
