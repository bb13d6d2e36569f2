"""An HTTP proxy that requires a login, and connects every request to its port on this machine."""

import base64
import contextlib
import http.server
import select
import socket
import threading
from urllib.parse import urlsplit

LOGIN = "joe:hu@sh"


class Handler(http.server.BaseHTTPRequestHandler):
    def do_GET(self):
        if self.headers["Proxy-Authorization"] != f"Basic {base64.b64encode(LOGIN.encode()).decode()}":
            self.send_error(407)
            return
        self.server.requests.append(f"{self.command} {self.path}")
        url = urlsplit(f"//{self.path}" if self.command == "CONNECT" else self.path)
        with contextlib.suppress(OSError), socket.create_connection(("127.0.0.1", url.port), 30) as upstream:
            if self.command == "CONNECT":
                self.wfile.write(b"HTTP/1.0 200 OK\r\n\r\n")
            else:
                upstream.sendall(f"{self.command} {url.path} HTTP/1.0\r\n{self.headers}".encode())
            other = {upstream: self.connection, self.connection: upstream}
            while (ready := select.select(other, [], [], 30)[0]) and (data := ready[0].recv(65536)):
                other[ready[0]].sendall(data)

    do_HEAD = do_CONNECT = do_GET


@contextlib.contextmanager
def proxy():
    """Yields its URL and the list of requests."""
    with http.server.ThreadingHTTPServer(("127.0.0.1", 0), Handler) as server:
        server.requests = []
        threading.Thread(target=server.serve_forever, args=(0.02,)).start()
        try:
            yield f"http://{LOGIN}@127.0.0.1:{server.server_port}", server.requests
        finally:
            server.shutdown()
