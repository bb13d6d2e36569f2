"""An HTTPS server with a self-signed certificate that serves one answer file."""

import contextlib
import hashlib
import json
import ssl
import subprocess
import threading
from http.server import BaseHTTPRequestHandler, HTTPServer


class Handler(BaseHTTPRequestHandler):
    def do_POST(self):
        self.server.requests.append(json.loads(self.rfile.read(int(self.headers["Content-Length"]))))
        is_denied = self.headers["Authorization"] != self.server.authorization
        self.send_response(401 if is_denied else 302 if self.path.startswith("/moved") else 200)
        self.send_header("Content-Length", len(self.server.answer) + self.path.startswith("/truncated"))
        self.end_headers()
        self.wfile.write(self.server.answer)

    def log_message(self, *_):
        pass


@contextlib.contextmanager
def answer_server(folder, address, answer):
    key, certificate = folder / "server.key", folder / "server.pem"
    options = f"req -x509 -newkey ed25519 -nodes -subj /CN=answers -addext subjectAltName=IP:{address}".split()
    subprocess.run(["openssl", *options, "-keyout", key, "-out", certificate], check=True, timeout=60)
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    context.load_cert_chain(certificate, key)
    with HTTPServer((address, 0), Handler) as server:
        server.socket = context.wrap_socket(server.socket, server_side=True)
        server.answer, server.requests, server.certificate = answer, [], certificate
        server.authorization = None
        server.url = f"https://{address}:{server.server_port}"
        server.fingerprint = hashlib.sha256(ssl.PEM_cert_to_DER_cert(certificate.read_text())).digest().hex(":")
        thread = threading.Thread(target=server.serve_forever, args=(0.02,))
        thread.start()
        try:
            yield server
        finally:
            server.shutdown()
            thread.join()
