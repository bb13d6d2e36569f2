"""Debian's InfluxDB and Graphite on loopback, with their data in a test's folder."""

import contextlib
import json
import socket
import ssl
import subprocess
from urllib.parse import urlencode
from urllib.request import HTTPSHandler, ProxyHandler, build_opener

from tests.datacenter.served import write_certificate
from tests.places import ADDRESS, own_port
from tests.waiting import wait_until

SERVERS, LOGIN = "/cluster/metrics/server", "admin:secret"


@contextlib.contextmanager
def _running(folder, port, *command):
    def is_listening():
        assert process.poll() is None, (folder / "log").read_text()
        with socket.socket() as probe:
            return probe.connect_ex((ADDRESS, port)) == 0

    with (folder / "log").open("w") as log, subprocess.Popen(command, stdout=log, stderr=log) as process:
        try:
            wait_until(is_listening)
            yield
        finally:
            process.kill()


class InfluxDb:
    """HTTP and HTTPS need `LOGIN`. UDP writes to the database `udp`."""

    def __init__(self, *, is_secure=False):
        self.port, self.udp_port, self._is_secure = own_port(), own_port(), is_secure
        self.certificate = None

    @contextlib.contextmanager
    def running(self, folder):
        write_certificate(folder, "localhost")
        self.certificate = folder / "cert.pem"
        (folder / "config").write_text(f"""
            reporting-enabled = false
            reporting-disabled = true
            bind-address = "{ADDRESS}:{own_port()}"
            [meta]
            dir = "{folder}/meta"
            [data]
            dir = "{folder}/data"
            wal-dir = "{folder}/wal"
            [monitor]
            store-enabled = false
            [http]
            bind-address = "{ADDRESS}:{self.port}"
            auth-enabled = true
            https-enabled = {json.dumps(self._is_secure)}
            https-certificate = "{self.certificate}"
            https-private-key = "{folder}/key.pem"
            [[udp]]
            enabled = true
            bind-address = "{ADDRESS}:{self.udp_port}"
            batch-timeout = "50ms"
        """)
        with _running(folder, self.port, "influxd", "-config", folder / "config"):
            self.rows("CREATE USER admin WITH PASSWORD 'secret' WITH ALL PRIVILEGES")
            self.rows("CREATE DATABASE proxmox")
            yield self

    def rows(self, query, database="proxmox"):
        """Without the fields that a row lacks."""
        form = urlencode({"q": query, "db": database, "epoch": "s"}).encode()
        url = f"{'https' if self._is_secure else 'http'}://{ADDRESS}:{self.port}/query?u=admin&p=secret"
        context = ssl.create_default_context(cafile=self.certificate)
        context.check_hostname = False
        with build_opener(ProxyHandler({}), HTTPSHandler(context=context)).open(url, form, timeout=30) as response:
            series = json.load(response)["results"][0].get("series", [])
        rows = (zip(each["columns"], row, strict=True) for each in series for row in each["values"])
        return [{key: value for key, value in row if value is not None} for row in rows]


class Graphite:
    """It listens on the same port for TCP and UDP."""

    def __init__(self):
        self.port, self._folder = own_port(), None

    @contextlib.contextmanager
    def running(self, folder):
        self._folder = folder
        (folder / "storage-schemas.conf").write_text("[all]\npattern = .*\nretentions = 10s:10m\n")
        settings = {
            **dict.fromkeys(("STORAGE_DIR", "LOCAL_DATA_DIR", "LOG_DIR", "PID_DIR", "CONF_DIR"), folder),
            **{f"{each}_INTERFACE": ADDRESS for each in ("LINE_RECEIVER", "UDP_RECEIVER", "CACHE_QUERY")},
            "LINE_RECEIVER_PORT": self.port, "UDP_RECEIVER_PORT": self.port, "CACHE_QUERY_PORT": own_port(),
            "PICKLE_RECEIVER_PORT": 0, "ENABLE_UDP_LISTENER": True, "ENABLE_TAGS": False,
            "MAX_CREATES_PER_MINUTE": "inf", "MAX_UPDATES_PER_SECOND": "inf",
        }  # fmt: skip
        (folder / "carbon.conf").write_text("[cache]\n" + "".join(f"{k} = {v}\n" for k, v in settings.items()))
        with _running(folder, self.port, "carbon-cache", f"--config={folder}/carbon.conf", "--debug", "start"):
            yield self

    def has(self, metric):
        return self._file(metric).exists()

    def values(self, metric):
        if not self.has(metric):
            return []
        result = subprocess.run(["whisper-fetch", "--json", self._file(metric)], capture_output=True, check=False)
        return [each for each in json.loads(result.stdout)["values"] if each] if result.returncode == 0 else []

    def _file(self, metric):
        return self._folder / f"{metric.replace('.', '/')}.wsp"
