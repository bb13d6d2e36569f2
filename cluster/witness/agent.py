"""The setup program for the witness's host: prepares corosync-qnetd and signs one cluster's certificate, without SSH.

Copy this file to a Debian host with the package corosync-qnetd, and run it as root. It needs nothing else of Quire. It
prints a line with its address, its certificate's fingerprint and a token, to paste into Set up QDevice. It exits when
the cluster is connected or the token expires; corosync-qnetd keeps running."""

from __future__ import annotations

import argparse
import base64
import contextlib
import hashlib
import hmac
import json
import os
import re
import secrets
import shutil
import signal
import socket
import ssl
import subprocess
import sys
import tempfile
import threading
import time
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path
from typing import Any

PREFIX = "quire-witness:"
PORT, QNETD_PORT = 5402, 5403
LASTS_S = 3600
BODY_BYTES_MAX = 64 << 10
CONNECTION_S, COMMAND_S, START_S = 10.0, 60.0, 20.0
CONNECTIONS_MAX = 8
CERTIFICATES = Path("/etc/corosync/qnetd/nssdb")
RUN = Path("/run/corosync-qnetd")
SYSTEMD = Path("/run/systemd/system")
PACKAGES = {
    "corosync-qnetd": "corosync-qnetd", "corosync-qnetd-certutil": "corosync-qnetd", "certutil": "libnss3-tools",
    "openssl": "openssl",
}  # fmt: skip
UNIT, USER = "corosync-qnetd.service", "coroqnetd"
CLUSTER = re.compile(r"[A-Za-z0-9](?:[A-Za-z0-9-]{0,13}[A-Za-z0-9])?")


class Refused(Exception):
    """An error response to the node."""

    def __init__(self, status: int, sentence: str) -> None:
        super().__init__(sentence)
        self.status, self.sentence = status, sentence


class Qnetd:
    def prepare(self) -> None:
        if not (CERTIFICATES / "cert9.db").exists():
            run(["corosync-qnetd-certutil", "-i"])
            self._let_qnetd_read()
        if answers(QNETD_PORT):
            return
        if SYSTEMD.is_dir():
            run(["systemctl", "enable", "--now", UNIT])
        else:
            self._start_process()
        deadline_s = time.monotonic() + START_S
        while not answers(QNETD_PORT):
            if time.monotonic() > deadline_s:
                raise Refused(500, f"corosync-qnetd does not listen on port {QNETD_PORT}.")
            time.sleep(0.1)

    def _let_qnetd_read(self) -> None:
        """Sets the ownership that Debian's package uses."""
        for path in (CERTIFICATES, *CERTIFICATES.iterdir()):
            shutil.chown(path, "root", USER)
            path.chmod(0o750 if path.is_dir() else 0o640)

    def _start_process(self) -> None:
        """Without systemd: uses the user and the directory that the unit would provide."""
        RUN.mkdir(mode=0o770, exist_ok=True)
        shutil.chown(RUN, USER, USER)
        subprocess.Popen(
            ["corosync-qnetd", "-f"], stdin=subprocess.DEVNULL, stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL,
            cwd="/", user=USER, group=USER, extra_groups=[], start_new_session=True,
        )  # fmt: skip

    def sign(self, cluster: str, request: bytes) -> dict[str, str]:
        """Returns the cluster's certificate and the CA certificate."""
        with tempfile.TemporaryDirectory(prefix="witness-") as folder:
            file = Path(folder, "request.crq")
            file.write_bytes(request)
            run(["corosync-qnetd-certutil", "-s", "-c", str(file), "-n", cluster])
        signed = CERTIFICATES / f"cluster-{cluster}.crt"
        return {
            "ca": base64.b64encode((CERTIFICATES / "qnetd-cacert.crt").read_bytes()).decode(),
            "certificate": base64.b64encode(signed.read_bytes()).decode(),
        }

    def forget(self, cluster: str) -> None:
        (CERTIFICATES / f"cluster-{cluster}.crt").unlink(missing_ok=True)


def run(command: list[str]) -> str:
    try:
        ran = subprocess.run(
            command, stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True,
            errors="replace", timeout=COMMAND_S, check=False,
        )  # fmt: skip
    except (OSError, subprocess.TimeoutExpired) as error:
        raise Refused(500, f"{command[0]} could not be run: {type(error).__name__}.") from None
    if ran.returncode != 0:
        raise Refused(500, f"{command[0]} failed: {ran.stdout.strip()[-300:]}")
    return ran.stdout


def answers(port: int) -> bool:
    try:
        socket.create_connection(("127.0.0.1", port), 1.0).close()
    except OSError:
        return False
    return True


class Enrolment:
    """One token for one cluster. Repeating a request returns the same response, and a withdrawal frees the token."""

    def __init__(self, qnetd: Qnetd, token: str, ends_s: float) -> None:
        self.over = threading.Event()
        self._qnetd, self._token, self._ends_s = qnetd, token, ends_s
        self._lock = threading.Lock()
        self._given: tuple[str, bytes, dict[str, str]] | None = None

    def answer(self, path: str, params: dict[str, Any]) -> dict[str, str]:
        token = params.get("token")
        if not isinstance(token, str) or not hmac.compare_digest(token.encode(), self._token.encode()):
            raise Refused(403, "The token is invalid.")
        with self._lock:
            if time.monotonic() > self._ends_s or self.over.is_set():
                raise Refused(403, "The token has expired. Run the setup program on the witness again.")
            if path == "/enrol":
                return self._enrol(params)
            if path == "/withdraw":
                return self._withdraw()
            if path == "/done":
                self.over.set()
                return {}
        raise Refused(404, "Not found.")

    def _enrol(self, params: dict[str, Any]) -> dict[str, str]:
        cluster = params.get("cluster")
        if not isinstance(cluster, str) or not CLUSTER.fullmatch(cluster):
            raise Refused(400, "The cluster name is invalid.")
        try:
            request = base64.b64decode(str(params.get("request")), validate=True)
        except ValueError:
            raise Refused(400, "The certificate request is invalid.") from None
        if self._given is not None:
            if self._given[:2] == (cluster, request):
                return self._given[2]
            raise Refused(403, f"The token is used: the cluster {self._given[0]} enrolled with it.")
        self._qnetd.prepare()
        self._given = (cluster, request, self._qnetd.sign(cluster, request))
        say(f"Signed the certificate of the cluster {cluster}; waiting until its nodes are connected.")
        return self._given[2]

    def _withdraw(self) -> dict[str, str]:
        if self._given is not None:
            self._qnetd.forget(self._given[0])
            say(f"The cluster {self._given[0]} rolled back its setup; the token can be used again.")
        self._given = None
        return {}


class Server(ThreadingHTTPServer):
    daemon_threads = True
    request_queue_size = CONNECTIONS_MAX

    def __init__(self, where: tuple[str, int], context: ssl.SSLContext, enrolment: Enrolment) -> None:
        self.address_family = socket.AF_INET6 if ":" in where[0] else socket.AF_INET
        super().__init__(where, RequestHandler)
        self.context, self.enrolment = context, enrolment
        self.connections = threading.BoundedSemaphore(CONNECTIONS_MAX)

    def process_request_thread(self, request: Any, client_address: Any) -> None:
        """Does the TLS handshake in the connection's own thread, under its timeout. Excess connections are closed."""
        if not self.connections.acquire(blocking=False):
            self.shutdown_request(request)
            return
        try:
            request.settimeout(CONNECTION_S)
            line = self.context.wrap_socket(request, server_side=True)
            super().process_request_thread(line, client_address)
        except OSError:
            self.shutdown_request(request)
        finally:
            self.connections.release()


class RequestHandler(BaseHTTPRequestHandler):
    server: Server
    timeout = CONNECTION_S
    server_version, sys_version = "witness", ""

    def do_POST(self) -> None:
        try:
            self._send(200, {"data": self.server.enrolment.answer(self.path, self._read_params())})
        except Refused as refused:
            self._send(refused.status, {"data": None, "message": refused.sentence})

    def _read_params(self) -> dict[str, Any]:
        length = self.headers.get("Content-Length", "")
        if not length.isdecimal() or int(length) > BODY_BYTES_MAX:
            raise Refused(413, "The request is too large or has no Content-Length.")
        try:
            params = json.loads(self.rfile.read(int(length)))
        except (ValueError, RecursionError):
            raise Refused(400, "The request is malformed.") from None
        if not isinstance(params, dict):
            raise Refused(400, "The request is malformed.")
        return params

    def _send(self, status: int, answer: dict[str, Any]) -> None:
        body = json.dumps(answer).encode()
        self.send_response(status)
        self.send_header("Content-Type", "application/json")
        self.send_header("Content-Length", str(len(body)))
        self.end_headers()
        self.wfile.write(body)

    def log_message(self, format: str, *arguments: Any) -> None:
        """Requests are not logged."""


def served_certificate(folder: Path) -> tuple[ssl.SSLContext, str]:
    """Generates a temporary key and certificate, and returns the TLS context and the fingerprint."""
    key, certificate = folder / "key.pem", folder / "certificate.pem"
    run(["openssl", "req", "-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:prime256v1", "-nodes", "-days", "2",
         "-subj", "/CN=witness", "-keyout", str(key), "-out", str(certificate)])  # fmt: skip
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    context.minimum_version = ssl.TLSVersion.TLSv1_2
    context.load_cert_chain(certificate, key)
    der = ssl.PEM_cert_to_DER_cert(certificate.read_text(encoding="ascii"))
    digest = hashlib.sha256(der).hexdigest().upper()
    return context, ":".join(digest[place : place + 2] for place in range(0, 64, 2))


def line_to_paste(address: str, port: int, fingerprint: str, token: str) -> str:
    payload = {"address": address, "port": port, "fingerprint": fingerprint, "token": token}
    return PREFIX + base64.urlsafe_b64encode(json.dumps(payload, separators=(",", ":")).encode()).decode().rstrip("=")


def own_address() -> str:
    """The address of the default route, or "". No packet is sent."""
    for family, elsewhere in ((socket.AF_INET, "192.0.2.1"), (socket.AF_INET6, "2001:db8::1")):
        with contextlib.suppress(OSError), socket.socket(family, socket.SOCK_DGRAM) as probe:
            probe.connect((elsewhere, 9))
            return str(probe.getsockname()[0])
    return ""


def lacking(address: str) -> list[str]:
    """The missing prerequisites, as instructions."""
    packages = sorted({package for program, package in PACKAGES.items() if not shutil.which(program)})
    needs = {
        "Start this as root.": os.geteuid() != 0,
        f"Install the missing packages: apt install {' '.join(packages)}": bool(packages),
        "This host has no default address. Specify the address for the nodes with --address.": not address,
    }
    return [what for what, is_needed in needs.items() if is_needed]


def say(line: str) -> None:
    print(line, flush=True)


def main() -> int:
    parser = argparse.ArgumentParser(description="Set up this host as a cluster's witness (QDevice).")
    parser.add_argument("--address", default=own_address(), help="the address at which the nodes reach this host")
    parser.add_argument("--port", type=int, default=PORT, help=f"the port to listen on (default: {PORT}/tcp)")
    parser.add_argument("--lasts-s", type=int, default=LASTS_S, help="token lifetime in seconds (default: 3600)")
    given = parser.parse_args()
    missing = lacking(given.address)
    if missing:
        say("\n".join(["This host cannot be a witness yet:", *(f"- {what}" for what in missing)]))
        return 1
    token, qnetd = secrets.token_urlsafe(32), Qnetd()
    enrolment = Enrolment(qnetd, token, time.monotonic() + given.lasts_s)
    signal.signal(signal.SIGTERM, lambda *_: enrolment.over.set())
    try:
        qnetd.prepare()
        with tempfile.TemporaryDirectory(prefix="witness-") as folder:
            context, fingerprint = served_certificate(Path(folder))
        server = Server((given.address, given.port), context, enrolment)
    except (Refused, OSError) as error:
        say(str(error))
        return 1
    threading.Thread(target=server.serve_forever, daemon=True).start()
    say("Paste this into Datacenter → Cluster → Set up QDevice, or pass it to `pvecm qdevice setup`:")
    say(line_to_paste(given.address, given.port, fingerprint, token))
    try:
        enrolled = enrolment.over.wait(given.lasts_s)
    except KeyboardInterrupt:
        enrolled = False
    server.shutdown()
    say("The setup program has ended; corosync-qnetd keeps running." if enrolled else "The token has expired.")
    return 0


if __name__ == "__main__":
    sys.exit(main())
